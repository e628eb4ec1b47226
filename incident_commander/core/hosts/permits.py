"""Defines what a host's policy file allows."""

from pydantic import Field

from .fields import MAX_ITEMS, Count, Name, Reported

PROBE_POLICY_FILE = "/etc/incident-commander/probe.ini"


class Permit(Reported):
    """Whether a host would run an action. It would if there is no `refusal`.

    Attributes:
        needs_setting: Whether only its policy file is in the way. The refusal then names the setting.
    """

    refusal: Name = ""
    needs_setting: bool = False


class CommandLimits(Reported):
    """How a host would run a written command for a service. If it can no longer do exactly this, nothing runs.

    Attributes:
        container: The container in which it runs, if any.
        root_reason: Why it amounts to root on the host, as a sentence. Empty if it does not.
        folders: Where it may write. None if the host cannot limit that.
        addresses: What it may connect to besides the host itself. None if the host cannot limit that.
        seconds: After this time it is killed.
    """

    user: Name
    container: Name = ""
    root_reason: Name = ""
    folders: tuple[Name, ...] | None = Field(default=None, max_length=MAX_ITEMS)
    addresses: tuple[Name, ...] | None = Field(default=None, max_length=MAX_ITEMS)
    seconds: Count


class HostSection(Reported):
    """The `[host]` section of a host's policy file."""

    allow: tuple[Name, ...] = Field(default=(), max_length=MAX_ITEMS)
    users: tuple[Name, ...] = Field(default=(), max_length=MAX_ITEMS)
    folders: tuple[Name, ...] = Field(default=(), max_length=MAX_ITEMS)
    move_to: Name = ""
