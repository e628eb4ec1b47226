"""Turns what a database reports about itself into leads and evidence: events, waits, SQL, locks and storage."""

from collections.abc import Collection, Iterator, Sequence

from ...domain.base import ServiceName
from ...domain.findings import Evidence, Hypothesis
from ...domain.provenance import Provenance
from ...domain.telemetry import DATABASE_FINDING, LogRecord, Observations
from ...domain.texts.wording import full_stop
from ..clues import Clue, Lead

_LOCKED, _CONCERN = 4.0, 0.8
_MOST_SHOWN = 8


def lock_leads(observations: Observations) -> Iterator[Lead]:
    """A lead to each database whose lock waits rose. It names no kind of fault: more capacity frees no lock."""
    for record in observations.logs:
        if record.level == "WARN" and (DATABASE_FINDING, "locks") in record.attributes:
            at = record.at.timestamp()
            yield Lead(record.service, "unknown", at, (Clue("logs", _text(record), _LOCKED, at),), _CONCERN)


def lock_question(hypothesis: Hypothesis | None, observations: Observations) -> str:
    """What to find out next if lock waits rose at the suspected service; otherwise empty."""
    locked = [lead for lead in lock_leads(observations) if hypothesis and lead.service == hypothesis.service]
    return (
        f"Check whether the transaction that holds the locks can be ended. {locked[0].clues[0].what}" if locked else ""
    )


def with_database_findings(
    hypotheses: Sequence[Hypothesis], observations: Observations, alerting: Collection[ServiceName]
) -> tuple[Hypothesis, ...]:
    """Add findings as evidence without weight: all of a suspected or alerting database, and warnings of called ones."""
    findings = [each for each in observations.logs if any(name == DATABASE_FINDING for name, _ in each.attributes)]
    findings.sort(key=lambda r: (r.level != "WARN", (DATABASE_FINDING, "event") in r.attributes, -r.at.timestamp()))

    def extended(hypothesis: Hypothesis) -> Hypothesis:
        own = {hypothesis.service, *(alerting if hypothesis.rank == 1 else ())}
        called = observations.topology.callees(hypothesis.service)
        added = [
            Evidence(
                signal="logs",
                what=_text(each),
                when=each.at,
                service=each.service,
                weight=0.0,
                provenance=Provenance(
                    kind=observations.provenance.kind, source=each.source or observations.provenance.source
                ),
            )
            for each in findings
            if each.service in own or (each.service in called and each.level == "WARN")
            if not any(_text(each) in known.what for known in hypothesis.evidence)
        ]
        return hypothesis.model_copy(update={"evidence": (*hypothesis.evidence, *added[:_MOST_SHOWN])})

    return tuple(map(extended, hypotheses))


def _text(record: LogRecord) -> str:
    detail = dict(record.attributes).get("detail")
    return full_stop(f"{record.message}: {detail}" if detail else record.message)
