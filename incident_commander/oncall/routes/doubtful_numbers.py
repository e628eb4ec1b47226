"""Warns of the phone numbers that do not fit their country's numbering plan. They are paged all the same."""

from incident_commander.core.oncall.phone_numbers import is_doubtful_number

from .directory import Directory, Recipient
from .unconnected import summarise_people


def describe_doubtful_numbers(directory: Directory) -> str:
    """Return one warning about all doubtful numbers, which contains none of them. It is empty if there are none."""
    recipients = (*directory.by_name.values(), *directory.unlisted.values())
    names = [one.name for one in recipients if any(map(is_doubtful_number, _collect_numbers(directory, one)))]
    if not names:
        return ""
    if len(names) == 1:
        problem = f"A phone number of {names[0]} does not look valid for its country. It is still paged."
        return f"{problem} Check its digits, and send a test page."
    problem = f"Phone numbers of {summarise_people(names)} do not look valid for their countries. They are still paged."
    return f"{problem} Check their digits, and send test pages."


def _collect_numbers(directory: Directory, recipient: Recipient) -> set[str]:
    numbers = {paged.address.recipient for paged in recipient.addresses if paged.address.method != "email"}
    for name in recipient.channels:
        if line := directory.channels[name].twilio:
            numbers.update(number.removeprefix("whatsapp:") for number in line.numbers)
    return numbers
