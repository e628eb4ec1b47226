"""Puts the story's cause first in the picture, with the evidence of whoever found it."""

from collections.abc import Sequence

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import StoryCause
from incident_commander.core.telemetry import MetricTrace
from incident_commander.core.texts import wording as text

from ..incident.findings import HypothesisRow
from ..local_times import Verbatim
from ..recording.picture.causes import (
    MAX_OBSERVATIONS,
    build_cause_nodes,
    build_evidence_nodes,
    select_competing_causes,
)
from ..recording.picture.parts import CauseNode, EvidenceNode, PictureLine, PictureNode
from ..recording.picture.view import PictureView

MAX_CITATIONS = 3
"""The model's cited lines in the picture, which leaves room for the evidence of a competing cause."""
MAX_CITATION_CHARACTERS = 170
"""About three lines of a node."""
_CITATION_STRENGTH = 0.5
"""A model does not weigh its evidence, so all its lines have this medium width."""
_RANKING = {"tab": "evidence", "anchor": "hypotheses"}
_MODEL = {"tab": "model", "anchor": "why-model"}


class _CitationNode(EvidenceNode):
    """A line that a model quoted. It is shown unchanged, so its times stay in UTC."""

    title: Verbatim = ""


def build_cause_picture(
    diagnosed: IncidentRecord, cause: StoryCause, ranked: Sequence[HypothesisRow], traces: Sequence[MetricTrace]
) -> PictureView:
    """Return a picture that has only the evidence, the causes and the lines between them.

    Args:
        diagnosed: The events from which the story takes its cause.
        ranked: The causes that the part Evidence lists. The picture has no others of the checks, and the same scores.
    """
    diagnosis = diagnosed.diagnosis or Diagnosis(verdict="inconclusive")
    ranks = {row.rank for row in ranked if row.rank == 1 or row.probability_text}  # The others name no fault.
    diagnosis = diagnosis.updated({"hypotheses": tuple(known for known in diagnosis.hypotheses if known.rank in ranks)})
    if cause.certainty is None:
        unknown = PictureNode(id="inconclusive", title=cause.headline, tone="warn", **_RANKING)
        return _draw_checks(diagnosis, ranked, traces).updated({"inconclusive": unknown})
    told = {
        "label": cause.certainty.capitalize(),
        "title": text.format_clause_as_sentence(cause.title).removesuffix("."),
        "notes": (cause.basis,),
        "tone": "leading",
    }
    if cause.found_by in ("checks", "both") and diagnosis.hypotheses:
        view = _draw_checks(diagnosis, ranked, traces)
        return view.updated({"causes": (view.causes[0].updated(told), *view.causes[1:])})
    node = CauseNode(id="story", letter="A", **_RANKING).updated(told)
    opinion = diagnosed.model_opinion if cause.found_by == "model" else None
    view = _draw_model(node, opinion) if opinion else PictureView(causes=(node,))
    if diagnosis.cause is None or not (cause.disagreement or cause.found_by == "person"):
        return view  # Neither a guess nor the same problem in other words competes with the model's cause.
    return _add_rival(view, _draw_checks(diagnosis.updated({"hypotheses": (diagnosis.cause,)}), ranked, traces))


def _draw_checks(diagnosis: Diagnosis, ranked: Sequence[HypothesisRow], traces: Sequence[MetricTrace]) -> PictureView:
    evidence, lines = build_evidence_nodes(diagnosis, traces)
    rows = {row.rank: row for row in ranked}
    causes = []
    for hypothesis, node in zip(select_competing_causes(diagnosis), build_cause_nodes(diagnosis), strict=True):
        row = rows[hypothesis.rank]
        score = {"probability": row.probability, "probability_text": row.probability_text}
        causes.append(node.updated({**score, **_RANKING, "label": "", "notes": (), "tone": ""}))
    return PictureView(evidence=tuple(node.updated(_RANKING) for node in evidence), causes=tuple(causes), lines=lines)


def _draw_model(cause: CauseNode, opinion: ModelOpinion) -> PictureView:
    """Draw the lines that the model cited. If the reader may not see them, the model's explanation says so."""
    finding = opinion.suggested or opinion.conclusion
    cited = dict.fromkeys(
        text.format_as_one_line(citation.line, MAX_CITATION_CHARACTERS) for citation in finding.citations
    )
    quotations = [f"“{line}”" for line in cited][:MAX_CITATIONS]
    explanation = text.format_as_one_line(finding.explanation, MAX_CITATION_CHARACTERS)
    evidence = tuple(
        _CitationNode(
            id=f"citation-{place}",
            label="Cited by the model" if quotations else "The model",
            title=quotation,
            supports=cause.letter,
            effects=f"Supports: {cause.title}.",
            **_MODEL,
        )
        for place, quotation in enumerate(filter(None, quotations or [explanation]))
    )
    lines = (
        PictureLine(source=node.id, target=cause.id, kind="supports", strength=_CITATION_STRENGTH) for node in evidence
    )
    return PictureView(evidence=evidence, causes=(cause.updated(_MODEL),), lines=tuple(lines))


def _add_rival(view: PictureView, checks: PictureView) -> PictureView:
    """Add the one cause of the built-in checks as the second cause."""
    rival = checks.causes[0].updated({"letter": "B", "label": "Found by the built-in checks"})
    evidence = tuple(
        node.updated(
            {effect: rival.letter for effect in ("supports", "contradicts", "lowers") if getattr(node, effect)}
        )
        for node in checks.evidence[: MAX_OBSERVATIONS - len(view.evidence)]
    )
    shown = {node.id for node in evidence}
    lines = (line for line in checks.lines if line.source in shown)
    return PictureView(evidence=(*view.evidence, *evidence), causes=(*view.causes, rival), lines=(*view.lines, *lines))
