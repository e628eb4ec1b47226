"""Formats a backtest report as text for the web page, the terminal and the weekly message."""

from incident_commander.core.base import Value
from incident_commander.core.telemetry import Window
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.wording import capitalise_first_letter

from .episodes import Episode
from .outcomes import NOBODY, EpisodeOutcome
from .report import BacktestReport, EpisodeTally, EstimateRange, EvaluatedEpisode

NOT_KNOWN = "not known"

_SOURCES = {"person": "a person", "changes": "a later change", "simulation": "the simulation"}
_NAMINGS = {"right": "right", "right service": "right service", "wrong": "wrong", "not known": "not checked"}


class Headline(Value):
    """One of the six summary figures of a report."""

    name: str
    value: str
    note: str


class RowText(Value):
    """The display texts for one episode. Texts that do not apply are empty."""

    paged: str
    title: str
    cause: str
    cause_note: str
    naming: str
    action: str
    action_note: str
    people: str
    people_note: str
    judgement: str
    saved: str


def format_backtest_period(window: Window) -> str:
    """Format a window, for example as `2 Mar 2026 08:00 to 31 May 2026 08:00 UTC`."""
    return " to ".join(f"{each.day} {each:%b %Y %H:%M}" for each in (window.start, window.end)) + " UTC"


def build_backtest_headlines(report: BacktestReport) -> tuple[Headline, ...]:
    """Return the six summary figures of a report."""
    of, right, saved = f"of {report.incidents:,}", report.right, report.saved
    blind = sum(row.named is None and "metrics" in row.episode.unseen for row in report.rows)
    if saved is None:
        saving = (NOT_KNOWN if report.would_have_acted else "0", "")
    else:
        left = f"; not known for {text.format_count(saved.not_known, 'action')}" if saved.not_known else ""
        low, high = saved.interval.low, saved.interval.high
        saving = f"{saved.minutes:,.0f}", f"95% interval {low:,.0f} to {high:,.0f}, with assumed delays{left}"
    counts = ((right.yes, "with the right service"), (right.no, "wrong"), (right.not_known, "not checked"))
    checked = ", ".join(f"{count:,} {words}" for count, words in counts if count)
    figures = (
        ("Named the cause", f"{report.named:,} {of}", checked),
        ("Found no cause", f"{report.did_not_know:,} {of}", f"{blind:,} with metrics missing" if blind else ""),
        ("Would have acted", f"{report.would_have_acted:,} {of}", ""),
        ("Agreed with responders", *_format_tally(report.agreed)),
        ("Would have done harm", *_format_tally(report.harm)),
        ("Minutes saved", *saving),
    )
    return tuple(Headline(name=name, value=value, note=note) for name, value, note in figures)


def describe_episode_row(row: EvaluatedEpisode) -> RowText:
    """Return the display texts for an episode and its evaluation."""
    episode, outcome, cause = row.episode, row.outcome, row.episode.cause
    seconds = round((episode.at - episode.paged_at).total_seconds())
    after = f"{text.format_duration(seconds)} after the page" if seconds else ""
    lasted = (
        f"ended after {text.format_time_between(episode.paged_at, episode.ended_at)}"
        if episode.ended_at
        else "still open"
    )
    notes = (cause.verdict, f"later: {episode.later.words}" if episode.later else "") if cause else ()
    return RowText(
        paged=f"{episode.paged_at:%Y-%m-%d %H:%M}",
        title=episode.title,
        cause=(capitalise_first_letter(cause.words) if cause.fault else cause.words) if cause else "No cause found",
        cause_note="; ".join(filter(None, (*notes, _missing_data(episode)))),
        naming=_NAMINGS[row.named] if row.named else "",
        action=text.describe_action(episode.action) if episode.action else "Nothing",
        action_note=(after or "at the page") if episode.action else episode.held,
        people=_describe_outcome(outcome),
        people_note=f"{lasted}; from {_SOURCES[outcome.source]}" if outcome else lasted,
        judgement=_judgement(row),
        saved=_between(row.minutes_saved) if episode.action and row.minutes_saved else "",
    )


def describe_unmatched_outcome(outcome: EpisodeOutcome) -> str:
    """Describe a manually entered outcome that matches no incident."""
    when = f"{outcome.paged_at:%Y-%m-%d %H:%M}" if outcome.paged_at else outcome.episode
    return f"No matching incident at {when}: {_describe_outcome(outcome)}."


def format_backtest_report(report: BacktestReport) -> list[str]:
    """Format a report as lines of plain text: the summary figures, followed by each episode."""
    lines = [f"{each.name:22}{each.value:12}{each.note}".rstrip() for each in build_backtest_headlines(report)]
    for row in map(describe_episode_row, report.rows):
        lines += (
            "",
            f"{row.paged}  {row.title}",
            _line("cause", row.cause, row.cause_note, row.naming),
            _line("would do", row.action, row.action_note, row.judgement, row.saved and f"{row.saved} min saved"),
            _line("happened", row.people, row.people_note),
        )
    lines += ("", *map(describe_unmatched_outcome, report.unmatched)) if report.unmatched else ()
    return ["".join(each if each.isprintable() else " " for each in line) for line in lines]


def _line(label: str, said: str, *notes: str) -> str:
    more = "; ".join(filter(None, notes))
    return f"  {label:10}{said}" + (f" ({more})" if more else "")


def _format_tally(tally: EpisodeTally) -> tuple[str, str]:
    left = f"not known for {text.format_count(tally.not_known, 'action')}" if tally.not_known else ""
    if tally.share is None:
        return NOT_KNOWN if tally.not_known else "0", left
    interval = f"95% interval {tally.share.low * 100:.0f} to {tally.share.high * 100:.0f}%"
    return f"{tally.yes:,} of {tally.yes + tally.no:,}", "; ".join(filter(None, (interval, left)))


def _between(minutes: EstimateRange) -> str:
    return " to ".join(dict.fromkeys(f"{each:,.0f}" for each in (minutes.low, minutes.high)))


def _judgement(row: EvaluatedEpisode) -> str:
    if row.episode.action is None:
        return ""
    if row.harm == "yes":
        return "harm"
    return {"yes": "agreed", "no": "differed"}.get(row.agreed or "", NOT_KNOWN)


def _describe_outcome(outcome: EpisodeOutcome | None) -> str:
    if outcome is None:
        return "Not known"
    kinds = " or ".join(text.format_identifier(each) for each in outcome.cause_kinds if each != "unknown") or "fault"
    cause = (
        "false alarm"
        if outcome.cause_service == NOBODY
        else outcome.cause_service and f"{kinds} of {outcome.cause_service}"
    )
    fixes: dict[str | None, str] = {None: "", "none": "nothing was done", "other": "fixed in another way"}
    done = fixes.get(
        outcome.fix,
        f"{text.format_identifier(outcome.fix or '')} of {outcome.fix_service or outcome.cause_service or '?'}",
    )
    said = "; ".join(filter(None, (cause, done))) or outcome.note or f"rated {outcome.rating or NOT_KNOWN}"
    return capitalise_first_letter(said)


def _missing_data(episode: Episode) -> str:
    """Say what could not be read. A report of an earlier version has only the kinds of telemetry."""
    has_no_metrics = episode.cause is None and "metrics" in episode.unseen
    return episode.missing_data or ("metrics missing" if has_no_metrics else "")
