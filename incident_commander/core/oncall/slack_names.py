"""Writes and reads the names under which the ledger records Slack users."""

import re

MAX_NAME_CHARACTERS = 40
_RECORDED = re.compile(r"(?P<name>.*) \(Slack (?P<id>\w+)\)|Slack (?P<only_id>\w+)")


def format_slack_name(username: str, user_id: str) -> str:
    """Return the name under which the ledger records a Slack user."""
    name = "".join(filter(str.isprintable, username))[:MAX_NAME_CHARACTERS]
    return f"{name} (Slack {user_id})" if name else f"Slack {user_id}"


def find_aliases(recorded: str) -> tuple[str, ...]:
    """Return the names that the routes may have for somebody in the ledger. A Slack user's ID comes first."""
    user = _RECORDED.fullmatch(recorded)
    return tuple(filter(None, user.group("id", "only_id", "name"))) if user else (recorded,)
