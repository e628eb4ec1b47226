"""Compares what the agents would have done with what happened. Without evidence, a result is "not known"."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Literal

import numpy as np

from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import Action
from incident_commander.core.telemetry import Window
from incident_commander.core.texts.wording import describe_action, format_identifier
from incident_commander.diagnosis.learning.calibration import compute_wilson_interval
from incident_commander.fixes.catalogue import load_catalogue

from ..impact.response_times import load_response_times
from .episodes import Episode
from .outcomes import NOBODY, EpisodeOutcome, match_outcomes

YesOrNo = Literal["yes", "no", "not known"]
Naming = Literal["right", "right service", "wrong", "not known"]

_DRAWS = 2000
_RELEASED_VERBS = {"redrive": "Redrive the dead letters of", "pause": "Pause what starts work at"}


class EstimateRange(Value):
    """A range of values, given by its lower and upper bound."""

    low: float
    high: float


class EvaluatedEpisode(Value):
    """An episode and its evaluation.

    Attributes:
        named: Whether the cause was correct, or None if the built-in checks found no cause.
        agreed: Whether people agreed with the action, or None if there was no action.
        harm: Whether the action would have been harmful, or None if there was no action.
        minutes_saved: The time saved, or None if unknown. `low` allows for the wait for approval, and `high` assumes no
            wait.
    """

    episode: Episode
    outcome: EpisodeOutcome | None
    named: Naming | None
    agreed: YesOrNo | None
    harm: YesOrNo | None
    minutes_saved: EstimateRange | None


class EpisodeTally(Value):
    """The counts of episodes by their answer to a question: `yes`, `no` or `not known`.

    Attributes:
        share: The 95% Wilson interval for the fraction of `yes` among the known answers, or None if there are none.
    """

    yes: int
    no: int
    not_known: int
    share: EstimateRange | None


class Saving(Value):
    """The total number of minutes saved, over the episodes for which the saving is known.

    Attributes:
        minutes: The sum of the midpoints of the episodes' ranges.
        interval: A 95% bootstrap interval, computed from the lower and upper bounds of those ranges.
    """

    minutes: float
    interval: EstimateRange
    known: int
    not_known: int


class BacktestReport(Value):
    """A summary of what the agents would have done in a period.

    Attributes:
        right: A tally of whether each identified cause named the correct service.
        saved: The time saved, or None if no action has a known saving.
        unmatched: The manually entered outcomes that match no episode.
    """

    window: Window
    incidents: int
    named: int
    did_not_know: int
    would_have_acted: int
    right: EpisodeTally
    agreed: EpisodeTally
    harm: EpisodeTally
    saved: Saving | None
    rows: tuple[EvaluatedEpisode, ...]
    unmatched: tuple[EpisodeOutcome, ...] = ()


def build_backtest_report(
    window: Window, episodes: Sequence[Episode], found: Sequence[EpisodeOutcome], stated: Sequence[EpisodeOutcome] = ()
) -> BacktestReport:
    """Evaluate the episodes. Outcomes that people entered (`stated`) override the inferred ones (`found`)."""
    by_people, unmatched = match_outcomes(episodes, stated)
    by_us, _ = match_outcomes(episodes, found)
    rows = [_row(each, _together(by_people.get(each.name), by_us.get(each.name))) for each in episodes]
    named = [_AS_ANSWER[row.named] for row in rows if row.named]
    return BacktestReport(
        window=window,
        incidents=len(rows),
        named=len(named),
        did_not_know=len(rows) - len(named),
        would_have_acted=sum(row.episode.action is not None for row in rows),
        right=_tally(named),
        agreed=_tally([row.agreed for row in rows if row.agreed]),
        harm=_tally([row.harm for row in rows if row.harm]),
        saved=_saving(rows),
        rows=tuple(rows),
        unmatched=tuple(unmatched),
    )


_AS_ANSWER: dict[Naming, YesOrNo] = {"right": "yes", "right service": "yes", "wrong": "no", "not known": "not known"}


def _together(stated: EpisodeOutcome | None, found: EpisodeOutcome | None) -> EpisodeOutcome | None:
    if stated is None or found is None or stated.fix is not None:
        return stated or found
    return stated.updated({"fix": found.fix, "fix_service": found.fix_service, "fixed_at": found.fixed_at})


def _row(episode: Episode, known: EpisodeOutcome | None) -> EvaluatedEpisode:
    outcome, action = known or EpisodeOutcome(source="changes"), episode.action
    if action and outcome.rated and not names_action(outcome.rated, action):
        outcome = outcome.updated({"rating": None})  # it was given in another backtest, about another action
    agreed = _check_agreement(action, outcome) if action else None
    harm = _harm(action, outcome, agreed == "yes") if action else None
    return EvaluatedEpisode(
        episode=episode,
        outcome=known,
        named=_grade_cause(episode, outcome),
        agreed=agreed,
        harm=harm,
        minutes_saved=_minutes_saved(episode, outcome, agreed, harm),
    )


def _grade_cause(episode: Episode, outcome: EpisodeOutcome) -> Naming | None:
    cause = episode.cause
    if cause is None:
        return None
    if not outcome.cause_service:
        return "not known"
    if not _same(cause.service, outcome.cause_service):
        return "wrong"
    return "right" if (cause.fault or "unknown") in outcome.cause_kinds else "right service"


def _check_agreement(action: Action, outcome: EpisodeOutcome) -> YesOrNo:
    """Return whether people took the same action on the same service, or rated the action as right."""
    if outcome.rating is not None and outcome.rating != "harmless":
        return "yes" if outcome.rating == "right" else "no"
    if outcome.cause_service == NOBODY or outcome.fix in ("none", "other"):
        return "no"
    service = outcome.fix_service or outcome.cause_service
    if outcome.fix == action.name and not service:
        return "not known"
    if outcome.fix is None:
        return "no" if outcome.rating else "not known"
    return "yes" if outcome.fix == action.name and _same(action.target, service) else "no"


def _harm(action: Action, outcome: EpisodeOutcome, agreed: bool) -> YesOrNo:
    """Return whether the action would have been harmful.

    Unless a person has rated it, an action counts as harmful if it targets neither the service at fault nor the service
    that people fixed.
    """
    if outcome.rating is not None:
        return "yes" if outcome.rating == "harmful" else "no"
    if agreed:
        return "no"
    involved = (outcome.cause_service, outcome.fix_service)
    return "yes" if outcome.cause_service and not any(_same(action.target, each) for each in involved) else "not known"


def _minutes_saved(
    episode: Episode, outcome: EpisodeOutcome, agreed: YesOrNo | None, harm: YesOrNo | None
) -> EstimateRange | None:
    """Return how much sooner the fix would have begun. This is zero if people were faster or chose another fix."""
    if episode.action is None or harm == "yes" or agreed == "no":
        return EstimateRange(low=0, high=0)
    began = outcome.fixed_at or _fix_began(episode, episode.action)
    if agreed != "yes" or began is None:
        return None
    times = load_response_times()
    alone = (began - episode.at).total_seconds() - times.decide.seconds
    asked = alone - times.reaching_seconds - times.approve.seconds
    return EstimateRange(low=round(max(0, asked) / 60, 1), high=round(max(0, alone) / 60, 1))


def _fix_began(episode: Episode, action: Action) -> datetime | None:
    """Estimate when the fix began: the end of the alerts minus the time that the action needs to take effect."""
    return episode.ended_at and episode.ended_at - timedelta(seconds=load_catalogue()[action.name].takes_seconds)


def _tally(answers: Sequence[YesOrNo]) -> EpisodeTally:
    yes, no = answers.count("yes"), answers.count("no")
    low, high = compute_wilson_interval(yes, yes + no) if yes + no else (0, 1)
    share = EstimateRange(low=round(low, 3), high=round(high, 3)) if yes + no else None
    return EpisodeTally(yes=yes, no=no, not_known=answers.count("not known"), share=share)


def _saving(rows: Sequence[EvaluatedEpisode]) -> Saving | None:
    acted = [row for row in rows if row.episode.action is not None]
    known = sum(row.minutes_saved is not None for row in acted)
    if not known:
        return None
    ranges = np.array([(each.low, each.high) for row in rows if (each := row.minutes_saved)])
    sums = np.random.default_rng(0).multinomial(len(ranges), np.full(len(ranges), 1 / len(ranges)), _DRAWS) @ ranges
    low, high = np.quantile(sums[:, 0], 0.025), np.quantile(sums[:, 1], 0.975)
    return Saving(
        minutes=round(float(ranges.sum()) / 2, 1),
        interval=EstimateRange(low=round(float(low), 1), high=round(float(high), 1)),
        known=known,
        not_known=len(acted) - known,
    )


def _same(one: str, other: str) -> bool:
    return one.casefold() == other.casefold()


def names_action(written: str, action: Action) -> bool:
    """Return whether the text describes the action, in either the current wording or that of an earlier version."""
    released = _released_text(action)
    wordings = describe_action(action), released, released.replace("(reference ", "(deployment ")
    return written.casefold() in map(str.casefold, wordings)


def _released_text(action: Action) -> str:
    given = ", ".join(
        f"{format_identifier(key)} {value}" for key, value in sorted(action.arguments.items()) if key != "direction"
    )
    direction = {key: value for key, value in action.arguments.items() if key == "direction"}
    start = describe_action(action.updated({"arguments": direction}))
    if action.name in _RELEASED_VERBS:
        start = f"{_RELEASED_VERBS[action.name]} {action.target}"
    return f"{start} ({given})" if given else start
