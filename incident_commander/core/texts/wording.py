"""Formats domain values as text with units, for pages and messages."""

import logging
import math
import re
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from decimal import Decimal

from ..base import Digest
from ..fixes.action_classes import find_action_class
from ..fixes.ballot import Judgement
from ..fixes.plan import Action, Check, Plan, WatchedWorkload
from ..incident import Incident
from ..utilities.shortening import flatten_text, shorten_text

_log = logging.getLogger(__name__)
_ACRONYM = re.compile(r"\b(?:cpu|db|dns|gc|http|io|iops|jvm|oom|rss|tcp|tls)\b")
_MIN_EPOCH_SECONDS, _MAX_EPOCH_SECONDS = 1e9, 4e9
"""Seconds in this range are a Unix time between 2001 and 2096. As a duration, they would be more than 30 years."""
NO_ACTION_HELPS = "No available action would help."
AGENT_WORK = {
    "detection": "Finds abnormal metrics",
    "diagnosis": "Ranks root causes by evidence",
    "prediction": "Predicts what breaks next, and when",
    "resolution": "Proposes fixes from a catalogue of actions",
    "communication": "Notifies people and writes the postmortem",
    "verification": "Defines checks before an action and evaluates them after it",
}


def format_identifier(identifier: str) -> str:
    """Convert an identifier such as `connection_pool_exhaustion` to `connection pool exhaustion`."""
    return identifier.replace("_", " ")


def format_as_label(identifier: str) -> str:
    """Convert an identifier such as `awaiting_approval` to `Awaiting approval`."""
    return capitalise_first_letter(format_identifier(identifier))


def capitalise_first_letter(text: str) -> str:
    """Capitalise the first letter of a text, and leave the rest as it is."""
    return text[:1].upper() + text[1:]


def format_signal_name(signal: str) -> str:
    """Return the display name of a kind of telemetry."""
    return {"cluster": "Kubernetes", "account": "AWS", "host": "hosts"}.get(signal, signal)


def format_clause_as_sentence(clause: str) -> str:
    """Capitalise a clause and end it with a full stop. A complete sentence or an empty string is returned unchanged."""
    return add_full_stop(capitalise_first_letter(clause))


def add_reason(action: str, reason: str) -> str:
    """Return what somebody did, followed by their reason if they gave one."""
    return f"{action}: {reason}" if reason else action


def add_full_stop(clause: str) -> str:
    """Add a full stop unless the text is empty or already ends a sentence.

    Use this after quoting an error message or a person's words.
    """
    return clause if not clause or clause.endswith((".", "?", "!", "…")) else f"{clause}."


def join_sentences(*sentences: str) -> str:
    """Join the sentences that are not empty."""
    return " ".join(filter(None, sentences))


def join_with_and(names: Sequence[str]) -> str:
    """Join names into a list such as `checkout, cart and search`."""
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))


def format_number(value: float) -> str:
    """Format a number with three significant digits.

    Numbers of 100 or more are formatted as integers with thousands separators.
    """
    if value == 0:
        return "0"
    if abs(value) >= 1000:
        return f"{value:,.0f}"
    decimals = max(0, 2 - math.floor(math.log10(abs(value))))
    text = f"{value:.{min(decimals, 6)}f}"
    return text.rstrip("0").rstrip(".") if "." in text else text


def format_quantity(value: float, unit: str) -> str:
    """Format a value with its unit.

    Ratios become percentages, seconds become durations or times, and small USD amounts include cents.
    """
    match unit:
        case "ratio":
            return f"{format_number(value * 100)}%"
        case "percent" | "%":
            return f"{format_number(value)}%"
        case "per_second" | "/s":
            return f"{format_number(value)}/s"
        case "bytes":
            return _size(value)
        case "bytes_per_second":
            return f"{_size(value)}/s"
        case "count" | "":
            return format_number(value)
        case "seconds" if _MIN_EPOCH_SECONDS <= value < _MAX_EPOCH_SECONDS:
            return f"{datetime.fromtimestamp(value, UTC):%d %b %Y %H:%M} UTC"
        case "seconds":
            return format_duration(value)
        case "USD":
            return format_usd(value)
        case _:
            return f"{format_number(value)} {unit}"


def _size(value: float) -> str:
    for unit, size in (("TB", 1e12), ("GB", 1e9), ("MB", 1e6), ("kB", 1e3)):
        if abs(value) >= size:
            return f"{format_number(value / size)} {unit}"
    return f"{format_number(value)} bytes"


def format_quantity_range(low: float, high: float | None, unit: str) -> str:
    """Format a range such as `$120.00 to $340.00`, or a single quantity if both bounds are formatted identically."""
    least, most = format_quantity(low, unit), format_quantity(low if high is None else high, unit)
    return most if least == most else f"{least.removesuffix(f' {unit}')} to {most}"


def format_usd(value: float | Decimal) -> str:
    """Format an amount in US dollars. Cents are shown only for amounts below 1,000."""
    amount = Decimal(str(value))
    sign = "-" if amount < 0 else ""
    amount = abs(amount)
    return f"{sign}${amount:,.0f}" if amount >= 1000 else f"{sign}${amount:,.2f}"


def format_whole_usd(low: float | Decimal, high: float | Decimal | None = None) -> str:
    """Format an amount or a range in whole dollars for a headline, such as `$912`, `$120 to $340` or `under $1`."""
    bounds = (low, low if high is None else high)
    if 0 < bounds[1] < 0.995 and low >= 0:
        return "under $1"
    return " to ".join(dict.fromkeys(f"{'-' if round(each) < 0 else ''}${abs(round(each)):,}" for each in bounds))


def format_exact_usd(value: Decimal) -> str:
    """Format a US dollar amount, which can be a small fraction of a cent.

    Amounts below $0.10 are shown with two significant digits.
    """
    if value == 0 or abs(value) >= Decimal("0.1"):
        return format_usd(value)
    return f"{'-' if value < 0 else ''}${Decimal(f'{abs(value):.2g}'):f}"


def format_count(number: int, what: str) -> str:
    """Format a count with its noun, such as `1 call` or `1,200 calls`."""
    return f"{number:,} {what}{'' if number == 1 else 's'}"


def format_incident_status(incident: Incident) -> str:
    """Return the display name of an incident's status, which is `Needs you` if the incident is waiting for a person."""
    handed_over = incident.status == "escalated" and incident.ended_at is None
    return "Needs you" if handed_over else format_as_label(incident.status)


def format_duration(seconds: float) -> str:
    """Format a duration, such as `42 s`, `3 min 5 s`, `2 h 10 min` or `3 d 4 h`.

    Durations below one second are shown in milliseconds.
    """
    if seconds < 0:
        return f"-{format_duration(-seconds)}"
    if 0 < seconds < 1:
        return f"{format_number(seconds * 1000)} ms"
    whole = round(seconds)
    for size, name, smaller_size, smaller in ((86400, "d", 3600, "h"), (3600, "h", 60, "min"), (60, "min", 1, "s")):
        if whole >= size:
            rest = whole % size // smaller_size
            return f"{whole // size} {name} {rest} {smaller}" if rest else f"{whole // size} {name}"
    return f"{format_number(seconds)} s" if seconds < 10 else f"{whole} s"


def format_response_time(seconds: float) -> str:
    """Format a duration such as the time to detect, whose start is not known to the millisecond."""
    return "under 1 s" if 0 < seconds < 1 else format_duration(seconds)


def format_milliseconds(value: float) -> str:
    """Format a duration that is given in milliseconds, such as `8.4 ms`, `32 ms` or `1.25 s`."""
    if 10 <= value < 999.5:
        return f"{value:.0f} ms"
    return f"{format_number(value)} ms" if value < 10 else f"{format_number(value / 1000)} s"


def format_probability(value: float) -> str:
    """Format a probability from 0 to 1 as a percentage, without ever rounding it to 0% or 100%."""
    if 0 < value < 0.01:
        return "<1%"
    if 0.99 < value < 1:
        return ">99%"
    return f"{value * 100:.0f}%"


def format_utc_time(moment: datetime) -> str:
    """Format a UTC time as `14:03:22`."""
    return f"{moment:%H:%M:%S}"


def format_utc_date_time(moment: datetime) -> str:
    """Format a UTC date and time as `2026-11-23 14:03:22`."""
    return f"{moment:%Y-%m-%d %H:%M:%S}"


def describe_time_range(earliest: datetime, latest: datetime, format_time: Callable[[datetime], str]) -> str:
    """Say when something happened, as `at 14:42:10`, or as `between 14:40:37 and 14:42:10` if only that is known."""
    first, last = format_time(earliest), format_time(latest)
    return f"at {last}" if first == last else f"between {first} and {last}"


def describe_utc_time_range(earliest: datetime, latest: datetime) -> str:
    """Return the same as `describe_time_range`, with the times of day in UTC."""
    return f"{describe_time_range(earliest, latest, '{:%H:%M:%S}'.format)} UTC"


def append_time_range(event: str, earliest: datetime, latest: datetime) -> str:
    """Add the range to the text of an event whose exact time is unknown, for a list that shows only one time."""
    return f"{event} ({describe_utc_time_range(earliest, latest)})" if earliest < latest else event


def format_incident_time(incident: Incident, moment: datetime) -> str:
    """Format a time on an incident's clock.

    Simulated times are shown without a date, because a demo run has its own calendar.
    """
    return (
        f"{format_utc_time(moment)} simulated time"
        if incident.clock == "simulated"
        else f"{format_utc_date_time(moment)} UTC"
    )


def format_time_between(start: datetime, end: datetime) -> str:
    """Format the duration between two times."""
    return format_duration((end - start) / timedelta(seconds=1))


def describe_action(action: Action | None) -> str:
    """Describe an action and its arguments. If `action` is None, the text says that no action is taken."""
    if action is None:
        return "Take no action and notify a person"
    try:
        return find_action_class(action.name, action.hosts).describe(action)
    except ImportError, LookupError:  # A page must go out even if the class is missing.
        _log.exception("action=<%s> | the class of an action cannot be loaded", action.name)
        return f"Run the action {action.name} on {action.target}"


def format_aws_setting_value(value: str) -> str:
    """Format the value of a setting of an AWS resource. An empty value means that the setting is not set."""
    return value or "unset"


def describe_plan(plan: Plan | None) -> str:
    """Describe a plan's steps. If `plan` is None, the text says that the plan is not among the candidates."""
    return describe_actions(plan.actions) if plan else "a plan that is not among the candidates"


def describe_actions(actions: Sequence[Action]) -> str:
    """Describe the steps of one fix, in order."""
    if len(actions) < 2:
        return describe_action(actions[0] if actions else None)
    steps = (f"({number}) {describe_action(action)}" for number, action in enumerate(actions, 1))
    return f"Run {len(actions)} steps: {'; '.join(steps)}"


def describe_plan_undo(plan: Plan) -> str:
    """Describe how a plan's steps are undone, as far as they can be. The text is empty if none can."""
    undos = [step.undo for step in reversed(plan.all_steps) if step.undo is not None]
    lasting = [str(number) for number, step in enumerate(plan.steps, 1) if step.undo is None]
    if not undos:
        return ""
    noun = "Step" if len(lasting) == 1 else "Steps"
    exception = f". {noun} {join_with_and(lasting)} cannot be undone" if lasting else ""
    return describe_actions(undos) + exception


def describe_vote_reason(judgement: Judgement) -> str:
    """Return the reason for a vote. If the agent rejects all proposed fixes, say how it rated the best of them."""
    fixes = [score for plan, score in judgement.scores.items() if plan != judgement.choice]
    if not fixes or judgement.reason != NO_ACTION_HELPS:
        return judgement.reason
    if max(fixes) < 0.01:
        return "The diagnosis suggested a fix, but this agent's own evidence does not support it."
    return (
        "This agent's own evidence gives the best proposed fix only a "
        f"{format_probability(max(fixes))} chance of working."
    )


def describe_model_influence(judgement: Judgement, plan_words: Callable[[Digest], str]) -> str:
    """Describe which language models influenced a judgement, and what the voter would have chosen without them.

    Return an empty string if no model influenced the judgement.
    """
    if not judgement.models:
        return ""
    without = judgement.choice_without_models
    chosen = "abstained" if without is None else plan_words(without)
    return (
        f"influenced by {' and '.join(judgement.models)}; without models: "
        f"{'the same plan' if without == judgement.choice else chosen}"
    )


def infer_metric_unit(metric: str) -> str:
    """Infer a metric's unit from its name. This is needed because the thresholds of checks have no unit."""
    for ending, unit in (
        ("_ms", "ms"),
        ("_seconds", "seconds"),
        ("_ratio", "ratio"),
        ("_utilization", "percent"),
        ("_percent", "percent"),
        ("_rate", "per_second"),
    ):
        if metric.endswith(ending):
            return unit
    return "count"


def format_metric_name(metric: str) -> str:
    """Convert a metric name such as `latency_p99_ms` to `latency p99`."""
    for ending in ("_ms", "_seconds", "_percent"):
        metric = metric.removesuffix(ending)
    return _ACRONYM.sub(lambda found: found[0].upper(), format_identifier(metric))


def format_service_metric(metric: str, service: str) -> str:
    """Return a phrase such as `Latency p99 of checkout`, capitalised for the start of a sentence."""
    subject = "scrape status (up)" if metric == "up" else format_metric_name(metric)
    return f"{format_as_label(subject)} of {service}"


def mentions_metric(observation: str, metric: str, service: str) -> bool:
    """Return whether the text of an observation mentions a service's metric.

    In stored texts, the metric's name may include its unit.
    """
    names = (format_service_metric(metric, service), f"{format_identifier(metric)} of {service}")
    return any(f"{name.lower()} " in observation.lower() for name in names)


def check_unit(check: Check) -> str:
    """Return the unit of a check's threshold and values."""
    return check.unit if check.alert or check.unit else infer_metric_unit(check.metric)


def check_subject(check: Check) -> str:
    """Return the metric, alert or workload that a check reads, as a phrase that can start a sentence."""
    if check.workload:
        return check.workload.name
    if check.goal:
        return f"The condition that {check.metric}"
    if check.units:
        return f"The state of {_units_text(check)}"
    return f"The signal of alert {check.metric}" if check.alert else format_service_metric(check.metric, check.service)


def describe_check_condition(check: Check) -> str:
    """Describe the condition that a check must meet by its deadline.

    For a guard, which checks that a metric does not get worse, describe the condition that must remain true.
    """
    if check.workload:
        return _workload_check_text(check, check.workload)
    if check.goal:
        return f"{check.metric} for {format_duration(check.hold_seconds)}"
    if check.units:
        return f"{_units_text(check)} stays up for {format_duration(check.hold_seconds)}"
    if check.risk == "defect":
        return f"within {format_duration(check.deadline_seconds)}, {check.service} no longer has the defect"
    if check.risk:
        what, ends = ("the disk", "fill") if check.resource == "disk" else ("the resource", "run out")
        hours = format_count(round(check.deadline_seconds / 3600), "hour")
        return f"within about {hours}, {what} is no longer forecast to {ends}"
    unit = check_unit(check)
    if check.guard and check.direction == "below" and format_quantity(check.threshold, unit) == "100%":
        return f"{check.service} {format_metric_name(check.metric)} does not get worse"  # Most requests already fail.
    if check.guard:
        return (
            f"{check.service} {format_metric_name(check.metric)} stays {describe_check_direction(check)} "
            f"{format_quantity(check.threshold, unit)} for at least {format_duration(check.deadline_seconds)}"
        )
    hold = f" and stays there for {format_duration(check.hold_seconds)}" if check.hold_seconds else ""
    subject = (
        f"the signal of alert {check.metric}" if check.alert else f"{check.service} {format_metric_name(check.metric)}"
    )
    return (
        f"{subject} is {describe_check_direction(check)} {format_quantity(check.threshold, unit)} "
        f"within {format_duration(check.deadline_seconds)}{hold}"
    )


def describe_check_direction(check: Check) -> str:
    """Return the healthy side of a check's threshold. The threshold is healthy too, which matters for a count."""
    can_be_equal = check.threshold == 0 or (bool(check.alert) and check.threshold % 1 == 0)
    return f"at or {check.direction}" if can_be_equal else check.direction


def _units_text(check: Check) -> str:
    return f"{check.service} on {join_with_and(list(dict.fromkeys(host for host, _ in check.units)))}"


def _workload_check_text(check: Check, workload: WatchedWorkload) -> str:
    deadline = format_duration(check.deadline_seconds)
    if check.guard and not check.threshold:
        return f"{workload.name} is still visible in the cluster after {deadline} (it has no healthy replicas to lose)"
    if check.guard:
        return f"{workload.name} keeps at least {format_count(round(check.threshold), 'ready replica')} for {deadline}"
    gone = ", the defect is gone," if workload.fault else ","
    return (
        f"within {deadline}, all replicas of {workload.name} are ready and up to date{gone} and no container has "
        f"restarted for {format_duration(check.hold_seconds)}"
    )


def format_as_one_line(words: str, longest: int = 200) -> str:
    """Return external text as one printable line of at most `longest` characters."""
    return shorten_text(flatten_text(words), longest, counts_mark=True)


def format_rough_duration(seconds: float) -> str:
    """Format a duration, for example as `45 s`, `12 min` or `3 h 5 min`."""
    whole = round(seconds)
    if whole < 120:
        return f"{whole} s"
    if whole < 7200:
        return f"{round(whole / 60)} min"
    return f"{whole // 3600} h {whole % 3600 // 60} min"
