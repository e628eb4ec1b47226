"""Defines what a host's policy file allows."""

from pydantic import Field

from .fields import MAX_ITEMS, Name, Reported

PROBE_POLICY_FILE = "/etc/incident-commander/probe.ini"


class Permit(Reported):
    """Whether a host would run an action. It would if there is no `refusal`.

    Attributes:
        needs_setting: Whether only its policy file is in the way. The refusal then names the setting.
    """

    refusal: Name = ""
    needs_setting: bool = False


class HostSection(Reported):
    """The `[host]` section of a host's policy file."""

    allow: tuple[Name, ...] = Field(default=(), max_length=MAX_ITEMS)
    users: tuple[Name, ...] = Field(default=(), max_length=MAX_ITEMS)
    folders: tuple[Name, ...] = Field(default=(), max_length=MAX_ITEMS)
    move_to: Name = ""
