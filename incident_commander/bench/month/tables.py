"""Formats a month's scores as text, next to the project's goals and promises."""

from collections.abc import Callable

from incident_commander.core.texts.wording import format_count, format_usd

from ..figures import format_text_table
from .problems import DAYS_BETWEEN_PROBLEMS
from .scores import Estimate, MonthScores

PROMISED_MTTR_SECONDS = 150.0

LEGEND = """\
Simulated, with the assumed times and prices of demo/simulator/assumptions.toml. In brackets: the 95 % interval.
Outage: over 1 % of a minute's requests failed or were slow, or an intruder was at work. MTTR: from the first alert
until customers are served normally, over the faults that were outages with all three. Each problem starts in a
quiet company and is followed for 90 minutes after its alert, so the month with nobody looks better than it would
be."""


def format_month_scores(scores: MonthScores) -> str:
    """Format tables of the three responders, the goals, the promises, and the breakdown of the time to repair."""
    heading = (
        f"Seed {scores.seed}: {format_count(scores.days, 'day')} of {scores.services} services with "
        f"{format_count(len(scores.problems), 'problem')} (assumed: one for each service in {DAYS_BETWEEN_PROBLEMS} "
        "days)."
    )
    return "\n\n".join((heading, _responders(scores), _goals(scores), _promises(scores), _repairs(scores), LEGEND))


def _responders(scores: MonthScores) -> str:
    three = (scores.commander, scores.engineer, scores.nobody)
    return format_text_table(
        ("", "commander", "engineer", "nobody"),
        [
            ("outages", *(str(each.outages) for each in three)),
            (f"median MTTR of {scores.paired_outages}", *(_shown(r.median_mttr_seconds, _minutes) for r in three)),
            ("availability", *(_shown(each.availability, "{:.3%}".format) for each in three)),
            ("cost", *(_shown(each.cost_usd, format_usd) for each in three)),
            ("cost avoided", _shown(scores.cost_avoided_usd, format_usd), "", ""),
            ("outages prevented", _shown(scores.prevented, "{:.0f}".format), "", ""),
            ("outages caused", str(scores.caused), "", ""),
        ],
    )


def _goals(scores: MonthScores) -> str:
    ratio, false = scores.mttr_ratio, scores.false_action_share
    return format_text_table(
        ("goal", "measured", ""),
        [
            (
                "median MTTR at most 0.1 of the engineer's",
                _shown(ratio, "{:.3f}".format),
                _verdict(ratio, lambda value: value <= 0.1),
            ),
            (
                "no harmful action",
                f"{scores.harmful_actions} of {scores.actions}",
                "MISSED" if scores.harmful_actions else "met",
            ),
            (
                "false actions under 2%",
                f"{scores.false_actions} of {scores.actions}: {_shown(false, '{:.1%}'.format)}",
                _verdict(false, lambda value: value < 0.02),
            ),
        ],
    )


def _promises(scores: MonthScores) -> str:
    mttr, saved = scores.commander.median_mttr_seconds, scores.cost_avoided_per_incident_usd
    a_month = 30 / scores.days
    return format_text_table(
        ("promised", "measured", ""),
        [
            (
                "MTTR from 30 to 2.5 minutes",
                f"from {_shown(scores.engineer.median_mttr_seconds, _minutes)} to {_shown(mttr, _minutes)}",
                _verdict(mttr, lambda value: value <= PROMISED_MTTR_SECONDS),
            ),
            (
                "over $250,000 saved per incident",
                _shown(saved, format_usd),
                _verdict(saved, lambda value: value > 250_000),
            ),
            (
                "100 incidents prevented a month",
                _shown(scores.prevented, lambda value: f"{value * a_month:.0f}"),
                _verdict(scores.prevented, lambda value: value * a_month >= 100),
            ),
            (
                "consensus above 95%",
                _shown(scores.agreement, "{:.1%}".format),
                _verdict(scores.agreement, lambda value: value > 0.95),
            ),
            (
                "99.9% uptime of the tool",
                f"ready at {scores.ready_probes} of {scores.probes} probes during this run",
                "too short to tell",
            ),
        ],
    )


def _repairs(scores: MonthScores) -> str:
    rows = [
        (
            each.action,
            str(each.outages),
            f"{each.deciding_seconds:.0f} s",
            f"{each.assumed_seconds:.0f} s",
            "never" if each.mttr_seconds is None else f"{each.mttr_seconds:.0f} s",
        )
        for each in scores.repairs
    ]
    text = format_text_table(("action", "outages", "from alert to action", "assumed duration", "median MTTR"), rows)
    slow = [each for each in scores.repairs if each.deciding_seconds + each.assumed_seconds > PROMISED_MTTR_SECONDS]
    if not slow:
        return text
    return (
        f"{text}\nStill running after 2.5 minutes, by their assumed durations, in {sum(each.outages for each in slow)} "
        f"of {scores.paired_outages} outages: {', '.join(each.action for each in slow)}."
    )


def _shown(estimate: Estimate | None, form: Callable[[float], str]) -> str:
    if estimate is None:
        return "-"
    value, low, high = ("never" if v is None else form(v) for v in (estimate.value, estimate.low, estimate.high))
    return value if low == high else f"{value} ({low} to {high})"


def _verdict(estimate: Estimate | None, holds: Callable[[float], bool]) -> str:
    """Describe whether the measured value meets a condition, and whether that holds across its confidence interval."""
    if estimate is None:
        return "not measured"
    value, low, high = (v is not None and holds(v) for v in (estimate.value, estimate.low, estimate.high))
    return ("met" if value else "MISSED") + ("" if low == high else ", but not surely")


def _minutes(seconds: float) -> str:
    return f"{seconds / 60:.1f} min"
