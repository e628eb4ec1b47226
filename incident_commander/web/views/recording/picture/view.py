"""Assembles the picture from a recording's events."""

from collections.abc import Iterator

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.record import IncidentRecord
from incident_commander.demo.replay.recording import Recording
from incident_commander.web.views.incident.decision import VoteRow, quorum_view

from ..rule import rule_of
from .causes import cause_nodes, competing, inconclusive_node, weighed_evidence
from .model import model_node
from .parts import CauseNode, EvidenceNode, Line, Node
from .response import alert_node, fix_node, result_node, vote_node


class PictureView(Value):
    """The nodes of each step, and the lines between them. Everything is empty if no alert fired."""

    alert: Node = Node()
    evidence: tuple[EvidenceNode, ...] = ()
    inconclusive: Node = Node()
    causes: tuple[CauseNode, ...] = ()
    model: Node = Node()
    vote: Node = Node()
    voters: tuple[VoteRow, ...] = ()
    fix: Node = Node()
    result: Node = Node()
    lines: tuple[Line, ...] = ()


def picture_view(recording: Recording) -> PictureView:
    """Return the picture of how the agents got from the alert to the result."""
    record = recording.shown_record
    if record is None:
        return PictureView()
    diagnosis = record.diagnosis or Diagnosis(verdict="inconclusive")
    evidence, weighed = weighed_evidence(diagnosis, recording.traces)
    quorum = quorum_view(record, rule_of(record))
    view = PictureView(
        alert=alert_node(record),
        evidence=evidence,
        inconclusive=inconclusive_node(diagnosis),
        causes=cause_nodes(diagnosis),
        model=model_node(record),
        vote=vote_node(quorum),
        voters=quorum.votes,
        fix=fix_node(record),
        result=result_node(record),
    )
    return view.updated({"lines": (*_sequence(view), *weighed, *_to_model(view, record, diagnosis))})


def _sequence(view: PictureView) -> Iterator[Line]:
    conclusion = view.inconclusive if view.inconclusive.id else view.causes[0]
    yield from (Line(source=view.alert.id, target=each.id) for each in view.evidence or (conclusion,))
    yield Line(source=conclusion.id, target=view.vote.id)
    yield Line(source=view.vote.id, target=view.fix.id)
    yield Line(source=view.fix.id, target=view.result.id)


def _to_model(view: PictureView, record: IncidentRecord, diagnosis: Diagnosis) -> Iterator[Line]:
    """Yield the line to the model from the cause that it named too, if the picture has that cause."""
    opinion = record.model_opinion
    if opinion is None or (named := opinion.suggested) is None:
        return
    for hypothesis, node in zip(competing(diagnosis), view.causes, strict=True):
        if (hypothesis.service, hypothesis.fault) == (named.service, named.fault):
            yield Line(source=node.id, target=view.model.id, kind="model")
