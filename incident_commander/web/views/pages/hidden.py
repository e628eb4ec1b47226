"""Tells a viewer what is hidden from them in real incidents."""

from .address import PageAddress


def describe_hidden(address: PageAddress) -> str:
    """Return one sentence about what is hidden and how to see it, or an empty string if nothing is hidden."""
    if address.log_access is None:
        return ""
    if not address.is_signed_in:
        return "Sign in to see the log lines, diffs and model's text of real incidents."
    return "You need a role for all services to see other services' log lines and diffs, or text that the model wrote."
