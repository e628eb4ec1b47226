"""Formats domain values as text with units, for pages and messages."""

import math
import re
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from decimal import Decimal
from pathlib import Path

from ..ballot import Judgement
from ..base import Digest
from ..files.toml import read_toml
from ..incident import Incident
from ..plan import Action, Check, Plan, WatchedWorkload

ACTIONS_FILE = Path(__file__).parents[1] / "actions.toml"
"""All actions, with everything that is known of each; `actions/catalogue.py` reads the whole file."""
_ACTION_VERBS: dict[str, str] = {name: action["verb"] for name, action in read_toml(ACTIONS_FILE).items()}
_ACRONYM = re.compile(r"\b(?:cpu|db|dns|gc|http|io|iops|jvm|oom|rss|tcp|tls)\b")
AGENT_WORK = {
    "detection": "Finds abnormal metrics",
    "diagnosis": "Ranks root causes by evidence",
    "prediction": "Predicts what breaks next, and when",
    "resolution": "Proposes fixes from a catalogue of actions",
    "communication": "Notifies people and writes the postmortem",
    "verification": "Defines checks before an action and evaluates them after it",
}
_REVERSE_VERBS = {
    "forward": "Roll forward",
    "lift": "Unblock the sources at",
    "resume": "Resume the trigger of",
    "uncordon": "Uncordon a node of",
}
"""The verbs of actions that undo another, by their direction or mode."""


def words(identifier: str) -> str:
    """`connection_pool_exhaustion` as `connection pool exhaustion`."""
    return identifier.replace("_", " ")


def sentence(identifier: str) -> str:
    """`awaiting_approval` as `Awaiting approval`."""
    text = words(identifier)
    return text[:1].upper() + text[1:]


def signal_word(signal: str) -> str:
    """A kind of telemetry as people call it."""
    return "Kubernetes" if signal == "cluster" else signal


def as_sentence(clause: str) -> str:
    """A clause or a person's words with a capital and a full stop. A sentence and an empty text stay as they are."""
    return full_stop(clause[:1].upper() + clause[1:])


def full_stop(clause: str) -> str:
    """The text with one mark at its end, for a sentence that ends in an error message or a person's words."""
    return clause if not clause or clause.endswith((".", "?", "!", "…")) else f"{clause}."


def listed(names: Sequence[str]) -> str:
    """`checkout, cart and search`."""
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))


def number(value: float) -> str:
    """A number with three significant digits, or as an integer from 100 up, with commas between thousands."""
    if value == 0:
        return "0"
    if abs(value) >= 1000:
        return f"{value:,.0f}"
    decimals = max(0, 2 - math.floor(math.log10(abs(value))))
    text = f"{value:.{min(decimals, 6)}f}"
    return text.rstrip("0").rstrip(".") if "." in text else text


def quantity(value: float, unit: str) -> str:
    """A value with its unit: a ratio as a percentage, seconds as a duration, small USD amounts with cents."""
    match unit:
        case "ratio":
            return f"{number(value * 100)}%"
        case "percent" | "%":
            return f"{number(value)}%"
        case "per_second" | "/s":
            return f"{number(value)}/s"
        case "count" | "":
            return number(value)
        case "seconds":
            return duration(value)
        case "USD":
            return usd(value)
        case _:
            return f"{number(value)} {unit}"


def between(low: float, high: float | None, unit: str) -> str:
    """A range as `$120.00 to $340.00`, or as one quantity if both bounds read the same."""
    least, most = quantity(low, unit), quantity(low if high is None else high, unit)
    return most if least == most else f"{least.removesuffix(f' {unit}')} to {most}"


def usd(value: float | Decimal) -> str:
    """US dollars: cents below 1,000, whole dollars above."""
    amount = Decimal(str(value))
    sign = "-" if amount < 0 else ""
    amount = abs(amount)
    return f"{sign}${amount:,.0f}" if amount >= 1000 else f"{sign}${amount:,.2f}"


def whole_usd(low: float | Decimal, high: float | Decimal | None = None) -> str:
    """An amount or a range without cents, for headlines: `$912`, `$120 to $340`, `under $1`."""
    bounds = (low, low if high is None else high)
    if 0 < bounds[1] < 0.995 and low >= 0:
        return "under $1"
    return " to ".join(dict.fromkeys(f"{'-' if round(each) < 0 else ''}${abs(round(each)):,}" for each in bounds))


def exact_usd(value: Decimal) -> str:
    """US dollars for amounts that may be far below a cent: two significant digits, or cents."""
    if value == 0 or abs(value) >= Decimal("0.1"):
        return usd(value)
    return f"{'-' if value < 0 else ''}${Decimal(f'{abs(value):.2g}'):f}"


def counted(number: int, what: str) -> str:
    """`1 call`, `1,200 calls`."""
    return f"{number:,} {what}{'' if number == 1 else 's'}"


def status_words(incident: Incident) -> str:
    """An incident's status; `Needs you` if it waits for a person."""
    handed_over = incident.status == "escalated" and incident.ended_at is None
    return "Needs you" if handed_over else sentence(incident.status)


def duration(seconds: float) -> str:
    """`42 s`, `3 min 5 s`, `2 h 10 min`, `3 d 4 h`; milliseconds below one second."""
    if seconds < 0:
        return f"-{duration(-seconds)}"
    if 0 < seconds < 1:
        return f"{number(seconds * 1000)} ms"
    whole = round(seconds)
    for size, name, smaller_size, smaller in ((86400, "d", 3600, "h"), (3600, "h", 60, "min"), (60, "min", 1, "s")):
        if whole >= size:
            rest = whole % size // smaller_size
            return f"{whole // size} {name} {rest} {smaller}" if rest else f"{whole // size} {name}"
    return f"{number(seconds)} s" if seconds < 10 else f"{whole} s"


def milliseconds(value: float) -> str:
    """A duration measured in milliseconds: `8.4 ms`, `32 ms`, `1.25 s`."""
    if 10 <= value < 999.5:
        return f"{value:.0f} ms"
    return f"{number(value)} ms" if value < 10 else f"{number(value / 1000)} s"


def share(value: float) -> str:
    """A probability or confidence in [0, 1] as a percentage that never rounds to certainty."""
    if 0 < value < 0.01:
        return "<1%"
    if 0.99 < value < 1:
        return ">99%"
    return f"{value * 100:.0f}%"


def clock_time(moment: datetime) -> str:
    """`14:03:22`, in UTC."""
    return f"{moment:%H:%M:%S}"


def date_time(moment: datetime) -> str:
    """`2026-11-23 14:03:22`, in UTC."""
    return f"{moment:%Y-%m-%d %H:%M:%S}"


def moment_in(incident: Incident, moment: datetime) -> str:
    """A time on an incident's clock. A simulated one has no date, since the practice company has its own calendar."""
    return f"{clock_time(moment)} simulated time" if incident.clock == "simulated" else f"{date_time(moment)} UTC"


def time_between(start: datetime, end: datetime) -> str:
    """The duration from start to end."""
    return duration((end - start) / timedelta(seconds=1))


def action_text(action: Action | None) -> str:
    """An action with its arguments, as text; None is the plan to do nothing."""
    if action is None:
        return "Take no action and notify a person"
    arguments = dict(action.arguments)
    verb = _ACTION_VERBS[action.name]
    for name in ("direction", "mode"):
        verb = _REVERSE_VERBS.get(str(arguments.pop(name, "")), verb)
    given = ", ".join(_argument_text(name, value) for name, value in sorted(arguments.items()))
    return f"{verb} {action.target}" + (f" ({given})" if given else "")


def _argument_text(name: str, value: object) -> str:
    match name, value:
        case "reference", _:
            return f"deployment {value}"
        case "factor", int() | float() as factor:
            return f"by a factor of {factor:g}"
        case "admit", int() | float() as admitted:
            return f"accept {100 * admitted:g}% of requests"
        case "per_second", int() | float() as rate:
            return f"{rate:g} messages per second"
    return f"{words(name)} {value}"


def plan_text(plan: Plan | None) -> str:
    """A plan's action as text; None is a plan that is not among the candidates."""
    return action_text(plan.action) if plan else "a plan that is not among the candidates"


def heard_text(judgement: Judgement, plan_words: Callable[[Digest], str]) -> str:
    """The models that changed a judgement, and the choice without them; empty if none did."""
    if not judgement.models:
        return ""
    without = judgement.choice_without_models
    chosen = "abstained" if without is None else plan_words(without)
    return (
        f"influenced by {' and '.join(judgement.models)}; without models: "
        f"{'the same plan' if without == judgement.choice else chosen}"
    )


def metric_unit(metric: str) -> str:
    """The unit in a metric's name, for checks, which have a threshold but no unit."""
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


def metric_text(metric: str) -> str:
    """`latency_p99_ms` as `latency p99`."""
    for ending in ("_ms", "_seconds", "_percent"):
        metric = metric.removesuffix(ending)
    return _ACRONYM.sub(lambda found: found[0].upper(), words(metric))


def metric_of(metric: str, service: str) -> str:
    """`Latency p99 of checkout`, to begin a sentence."""
    return f"{sentence(metric_text(metric))} of {service}"


def mentions_metric(observation: str, metric: str, service: str) -> bool:
    """Whether the text of an observation is about a metric. Stored texts may have the unit in the metric's name."""
    names = (metric_of(metric, service), f"{words(metric)} of {service}")
    return any(f"{name.lower()} " in observation.lower() for name in names)


def check_unit(check: Check) -> str:
    """The unit of a check's threshold and values."""
    return check.unit if check.alert else metric_unit(check.metric)


def check_subject(check: Check) -> str:
    """What a check reads, to begin a sentence."""
    if check.workload:
        return check.workload.name
    return f"The signal of alert {check.metric}" if check.alert else metric_of(check.metric, check.service)


def check_text(check: Check) -> str:
    """A check as text: what must be reached by when or, for a guard, what must stay as it is."""
    if check.workload:
        return _workload_check_text(check, check.workload)
    unit = check_unit(check)
    if check.guard:
        return (
            f"{check.service} {metric_text(check.metric)} stays {check.direction} {quantity(check.threshold, unit)} "
            f"for at least {duration(check.deadline_seconds)}"
        )
    hold = f" and stays there for {duration(check.hold_seconds)}" if check.hold_seconds else ""
    subject = f"the signal of alert {check.metric}" if check.alert else f"{check.service} {metric_text(check.metric)}"
    return (
        f"{subject} is {check.direction} {quantity(check.threshold, unit)} "
        f"within {duration(check.deadline_seconds)}{hold}"
    )


def _workload_check_text(check: Check, workload: WatchedWorkload) -> str:
    deadline = duration(check.deadline_seconds)
    if check.guard and not check.threshold:
        return f"{workload.name} is still visible in the cluster after {deadline} (it has no healthy replicas to lose)"
    if check.guard:
        return f"{workload.name} keeps at least {counted(round(check.threshold), 'ready replica')} for {deadline}"
    gone = ", the defect is gone," if workload.fault else ","
    return (
        f"within {deadline}, all replicas of {workload.name} are ready and up to date{gone} and no container has "
        f"restarted for {duration(check.hold_seconds)}"
    )
