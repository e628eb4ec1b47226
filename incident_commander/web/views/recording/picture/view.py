"""Assembles the picture from a recording's events."""

from collections.abc import Iterator

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.record import IncidentRecord
from incident_commander.demo.replay.recording import Recording
from incident_commander.web.views.vote.model import BallotRow
from incident_commander.web.views.vote.rounds import build_vote

from .causes import build_cause_nodes, build_evidence_nodes, build_inconclusive_node, select_competing_causes
from .model import build_model_node
from .parts import AlertNode, CauseNode, EvidenceNode, PictureLine, PictureNode
from .response import build_alert_node, build_fix_node, build_result_node, build_vote_node


class PictureView(Value):
    """The nodes of each step, and the lines between them. Everything is empty if no alert fired."""

    alert: AlertNode = AlertNode()
    evidence: tuple[EvidenceNode, ...] = ()
    inconclusive: PictureNode = PictureNode()
    causes: tuple[CauseNode, ...] = ()
    model: PictureNode = PictureNode()
    vote: PictureNode = PictureNode()
    voters: tuple[BallotRow, ...] = ()
    fix: PictureNode = PictureNode()
    result: PictureNode = PictureNode()
    lines: tuple[PictureLine, ...] = ()


def build_picture_view(recording: Recording) -> PictureView:
    """Return the picture of how the agents got from the alert to the result."""
    record = recording.shown_record
    if record is None:
        return PictureView()
    diagnosis = record.diagnosis or Diagnosis(verdict="inconclusive")
    evidence, weighed = build_evidence_nodes(diagnosis, recording.traces)
    vote, fix = build_vote(record), build_fix_node(record)
    view = PictureView(
        alert=build_alert_node(record),
        evidence=evidence,
        inconclusive=build_inconclusive_node(diagnosis),
        causes=build_cause_nodes(diagnosis),
        model=build_model_node(record),
        vote=build_vote_node(vote, fix.title),
        voters=vote.summarise().ballots,
        fix=fix,
        result=build_result_node(record),
    )
    return view.updated({"lines": (*list_step_lines(view), *weighed, *_to_model(view, record, diagnosis))})


def list_step_lines(view: PictureView) -> Iterator[PictureLine]:
    """Yield the arrows that lead from each step to the next."""
    conclusion = view.inconclusive if view.inconclusive.id else view.causes[0]
    yield from (PictureLine(source=view.alert.id, target=each.id) for each in view.evidence or (conclusion,))
    yield PictureLine(source=conclusion.id, target=view.vote.id)
    yield PictureLine(source=view.vote.id, target=view.fix.id)
    yield PictureLine(source=view.fix.id, target=view.result.id)


def _to_model(view: PictureView, record: IncidentRecord, diagnosis: Diagnosis) -> Iterator[PictureLine]:
    """Yield the line to the model from the cause that it named too, if the picture has that cause."""
    opinion = record.model_opinion
    if opinion is None or (named := opinion.suggested) is None:
        return
    for hypothesis, node in zip(select_competing_causes(diagnosis), view.causes, strict=True):
        if (hypothesis.service, hypothesis.fault) == (named.service, named.fault):
            yield PictureLine(source=node.id, target=view.model.id, kind="model")
