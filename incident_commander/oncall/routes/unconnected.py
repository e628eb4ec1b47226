"""Warns of the phone numbers and email addresses that are skipped, and of the calls and texts without a number."""

from collections.abc import Mapping, Sequence

from incident_commander.core.texts.wording import join_with_and

from ..channels.addresses import Method
from .directory import Directory, Recipient

NOT_CONNECTED: Mapping[Method, str] = {
    "sms": "Twilio is not connected",
    "call": "Twilio is not connected",
    "email": "no mail server is connected",
}
ADVICE = "An admin can connect what is missing on the On call page."
MAX_NAMED = 3
_MESSAGES: Mapping[Method, str] = {"sms": "texts", "call": "calls", "email": "emails"}


def check_unconnected_addresses(directory: Directory) -> str:
    """Return one warning about all skipped addresses, which contains none of them. It is empty if there are none."""
    affected = [each for each in directory.by_name.values() if each.unconnected]
    if not affected:
        return ""
    sentences = [_describe_skipped_messages(affected, reason) for reason in dict.fromkeys(NOT_CONNECTED.values())]
    if lost := [each.name for each in affected if not each.is_reachable]:
        sentences.append(f"{summarise_people(lost)} cannot be paged at all.")
    return " ".join((*filter(None, sentences), ADVICE))


def describe_missing_numbers(directory: Directory) -> str:
    """Return one warning about all calls and texts that have no phone number. It is empty if there are none."""
    names = [person.name for person in directory.by_name.values() if person.needs_number]
    if not names:
        return ""
    needs = "needs a phone number" if len(names) == 1 else "need phone numbers"
    return f"{summarise_people(names)} {needs}. Until then, their calls and texts are skipped."


def summarise_people(names: Sequence[str]) -> str:
    """Return a few names, such as `ana and ben`, or `ana, ben, cleo and 997 others`."""
    others = len(names) - MAX_NAMED
    return join_with_and(names) if others <= 1 else f"{', '.join(names[:MAX_NAMED])} and {others:,} others"


def _describe_skipped_messages(affected: Sequence[Recipient], reason: str) -> str:
    used = {method for each in affected for method in each.unconnected}
    methods = [method for method, own in NOT_CONNECTED.items() if own == reason and method in used]
    if not methods:
        return ""
    names = [each.name for each in affected if each.unconnected.intersection(methods)]
    messages = join_with_and([_MESSAGES[each] for each in methods])
    return f"{messages.capitalize()} to {summarise_people(names)} are skipped, because {reason}."
