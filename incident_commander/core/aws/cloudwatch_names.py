"""Keeps a CloudWatch metric's own name in the help text of its series, which is also stored with a recorded case."""

import re

_HELP = re.compile(r"(.{1,255}?) of .{1,255}? in CloudWatch, ")


def build_cloudwatch_help(name: str, namespace: str, statistic: str) -> str:
    """Return the help text of a series. `statistic` is a phrase such as `on average`."""
    return f"{name} of {namespace} in CloudWatch, {statistic}."


def parse_cloudwatch_name(help: str) -> str:
    """Return the name of the CloudWatch metric that a help text describes, or an empty string for any other text."""
    match = _HELP.match(help)
    return match[1] if match else ""
