"""Formats the number, the tokens and the cost of calls to AI services, in the same words on every page."""

from collections.abc import Iterable
from decimal import Decimal

from incident_commander.core.llm.usage import Usage
from incident_commander.core.texts import wording as text
from incident_commander.incidents.impact.usage import CallFigures, Spent, sum_call_costs


def describe_token_usage(sent: int | None, received: int | None) -> str:
    """Describe the tokens of one or more calls. Return an empty string if none were counted."""
    return f"{sent or 0:,} tokens in, {received or 0:,} out" if sent or received else ""


def describe_ai_calls(*rows: CallFigures) -> str:
    """Describe how many calls there were, and how many of them failed, were a fallback or came from the cache."""
    counts = {
        "failed": sum(row.failed for row in rows),
        "as a fallback": sum(row.fell_back for row in rows),
        "from the cache": sum(row.cached for row in rows),
    }
    details = (f"{count} {words}" for words, count in counts.items() if count)
    return ", ".join((text.format_count(sum(row.calls for row in rows), "call"), *details))


def describe_total_cost(*spent: Spent) -> str:
    """Describe a total cost, keeping listed prices, assumed prices and calls without a price apart."""
    listed = sum((each.listed_usd for each in spent), Decimal(0))
    assumed = sum((each.assumed_usd for each in spent), Decimal(0))
    unpriced = sum(each.unpriced for each in spent)
    parts = [f"{text.format_exact_usd(listed)} listed"] if listed else []
    parts += [f"{text.format_exact_usd(assumed)} assumed"] if assumed else []
    parts += [f"{text.format_count(unpriced, 'call')} unpriced"] if unpriced else []
    return ", ".join(parts) or "nothing spent"


def describe_call_cost(calls: Iterable[Usage]) -> str:
    """Describe the cost of calls, even if their answers were unusable. It is empty if no request was sent."""
    sent = [each for each in calls if each.requests]
    return describe_total_cost(sum_call_costs(sent)) if sent else ""
