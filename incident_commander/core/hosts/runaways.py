"""Defines the files and processes that use up a host's resources."""

from pydantic import Field

from ..base import UtcDatetime
from .fields import MAX_ITEMS, Amount, Count, Name, Port, Reported
from .permits import Permit


class RunawayFile(Reported):
    """A large, recent file on a nearly full disk. `move_to` is the folder that would receive it."""

    path: Name
    inode: Name
    mount: Name
    bytes: Count
    is_deleted: bool = False
    move_to: Name = ""
    move: Permit
    truncate: Permit


class RunawayProcess(Reported):
    """A running process that takes much of a resource, or took it in the last hour, together with its descendants.

    Attributes:
        id: Its ID with its start time, as the probe writes them.
        service: The service that it is part of. Empty for a cron job, a person's command and the like.
        group: The name under which the report's `services` list it.
        is_main: Whether it is the first process of its service.
        children: The programs of its descendants.
        resource: `disk`, `cpu`, `memory`, `connections` or `port`.
        subject, port: The file that it writes, the server that it connects to, or the service whose port it holds.
        amount: The bytes, the cores or the number of connections.
    """

    id: Name
    pid: Count
    started_at: UtcDatetime
    program: Name
    user: Name
    service: Name = ""
    group: Name = ""
    is_main: bool = False
    children: tuple[Name, ...] = Field(default=(), max_length=MAX_ITEMS)
    resource: Name
    subject: Name = ""
    port: Port = 0
    amount: Amount
    first_seen: UtcDatetime
    last_seen: UtcDatetime
    stop: Permit
