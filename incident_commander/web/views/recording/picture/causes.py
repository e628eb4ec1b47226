"""Chooses the competing causes and the few observations that decided between them."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

from incident_commander.core.diagnosis.findings import Diagnosis, Evidence, Hypothesis
from incident_commander.core.marks import has_kind
from incident_commander.core.telemetry import MetricTrace
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.missing_data import describe_missing_data, is_missing_data
from incident_commander.core.texts.titles import format_capitalised_title
from incident_commander.core.utilities.grouping import deduplicate_by_key
from incident_commander.web.views.incident.sparklines import draw_sparkline

from ..cause_names import blames_same_change, format_cause_heading
from .parts import CauseNode, EvidenceNode, PictureLine, PictureNode

LETTERS = "ABC"
"""One letter for each cause that is shown."""
MAX_OBSERVATIONS = 5
"""As many as can be read at a glance, and fit on the first screen of a laptop."""
MIN_WEIGHT = 0.5
"""Weaker evidence changes the odds of a cause by less than two thirds, and gets no line."""
FULL_WEIGHT = 6.0
"""The weight of the widest line. The strongest rules give about this much."""

_NO_DIFF = ": It has no diff. "
_TIME = re.compile(r" (?:at|since) \d\d:\d\d(?::\d\d)? UTC")
_SENTENCE = re.compile(r'(?:"[^"]*"|.)+?(?:\.(?= [A-Z\d])|$)', re.DOTALL)
"""A sentence does not end inside a quoted log line."""


@dataclass(frozen=True, slots=True)
class _Effect:
    """The weight of an observation for one cause."""

    cause: CauseNode
    weight: float


def select_competing_causes(diagnosis: Diagnosis) -> tuple[Hypothesis, ...]:
    """Return the most likely causes. One that blames the leading cause's change does not compete with it."""
    return tuple(each for each in diagnosis.hypotheses if not blames_same_change(each, diagnosis))[: len(LETTERS)]


def build_cause_nodes(diagnosis: Diagnosis) -> tuple[CauseNode, ...]:
    """Return a node for each competing cause, most likely first."""
    return tuple(
        _cause(each, letter, diagnosis)
        for each, letter in zip(select_competing_causes(diagnosis), LETTERS, strict=False)
    )


def build_inconclusive_node(diagnosis: Diagnosis) -> PictureNode:
    """Return the node that says why no cause was accepted. It is empty if one was."""
    if diagnosis.cause:
        return PictureNode()
    doubt = "The evidence was too weak for any cause."
    if place := diagnosis.place:
        doubt = f"The fault is in this service, with a score of {text.format_probability(place.probability)}."
    return PictureNode(
        id="inconclusive",
        label="Inconclusive",
        title=format_capitalised_title(diagnosis),
        notes=(describe_missing_data(diagnosis) or doubt,),
        tone="warn",
        tab="confidence",
        anchor="causes",
    )


def build_evidence_nodes(
    diagnosis: Diagnosis, traces: Sequence[MetricTrace]
) -> tuple[tuple[EvidenceNode, ...], tuple[PictureLine, ...]]:
    """Return the decisive observations, and their lines to the causes that they support or contradict."""
    ranked = select_competing_causes(diagnosis)
    causes = tuple(zip(ranked, build_cause_nodes(diagnosis), strict=True))
    nodes, lines = [], []
    for place, evidence in enumerate(_decisive(diagnosis)):
        weights = (_Effect(node, _weight(evidence, hypothesis)) for hypothesis, node in causes)
        effects = [each for each in weights if abs(each.weight) >= MIN_WEIGHT]
        node = _evidence(f"evidence-{place}", evidence, effects).updated({"plot": draw_sparkline(evidence, traces)})
        nodes.append(node)
        lines += [_line(node, evidence, each) for each in effects]
    return tuple(nodes), tuple(lines)


def _cause(hypothesis: Hypothesis, letter: str, diagnosis: Diagnosis) -> CauseNode:
    is_accepted = hypothesis == diagnosis.cause
    title = format_cause_heading(hypothesis, diagnosis)
    omits_change = hypothesis.change is not None and hypothesis.change not in title
    return CauseNode(
        id=f"cause-{hypothesis.rank}",
        label="Leading cause" if is_accepted else "",
        title=title,
        notes=(_attribution(hypothesis),) if is_accepted and omits_change else (),
        tone="leading" if is_accepted else "",
        tab="reasoning",
        anchor=f"claim-hypothesis.{hypothesis.rank}",
        letter=letter,
        probability=hypothesis.probability,
        probability_text=text.format_probability(hypothesis.probability),
    )


def _attribution(cause: Hypothesis) -> str:
    # A diagnosis stores the kind of a change only in the text of its evidence.
    is_deployment = any(each.what.startswith(f"Deploy {cause.change}") for each in cause.evidence)
    return f"Caused by {'deployment' if is_deployment else 'change'} {cause.change}"


def _decisive(diagnosis: Diagnosis) -> list[Evidence]:
    """Return the observations to show, grouped by cause so that few lines cross."""
    limit = MAX_OBSERVATIONS if diagnosis.cause else MAX_OBSERVATIONS - 1  # the verdict has a node of its own
    chosen: dict[str, tuple[int, Evidence]] = {}
    for cause, evidence in _by_importance(diagnosis):
        if len(chosen) < limit:
            chosen.setdefault(evidence.what, (cause.rank, evidence))
    return [evidence for _, evidence in sorted(chosen.values(), key=lambda each: (each[0], -each[1].weight))]


def _by_importance(diagnosis: Diagnosis) -> Iterator[tuple[Hypothesis, Evidence]]:
    """Yield the leading cause's best evidence and its change, what speaks against each cause, and then the rest."""
    ranked = select_competing_causes(diagnosis)
    if not ranked:
        return
    leading = ranked[0]
    supporting = _strongest_per_signal(leading)
    blamed = [each for each in supporting if each.signal == "changes" and diagnosis.cause and leading.change]
    yield from ((leading, each) for each in (*supporting[:2], *blamed))
    for cause in ranked:
        telling = _strongest(cause.against) or _strongest_per_signal(cause)
        yield from ((cause, each) for each in telling[:1])
    yield from ((leading, each) for each in supporting[2:3])


def _strongest_per_signal(cause: Hypothesis) -> list[Evidence]:
    """Return the strongest support from each kind of telemetry. A repetition of the alert or the cause is left out."""
    support = (
        evidence
        for evidence in _strongest(cause.evidence)
        if evidence.signal != "alerts" and not has_kind(evidence.what, "restatement")
    )
    return deduplicate_by_key(support, lambda evidence: evidence.signal)


def _strongest(evidence: Sequence[Evidence]) -> list[Evidence]:
    return sorted((each for each in evidence if abs(each.weight) >= MIN_WEIGHT), key=lambda each: -abs(each.weight))


def _weight(evidence: Evidence, cause: Hypothesis) -> float:
    """Return the weight of an observation for a cause. Each cause stores its own copy, with the same text."""
    return sum(each.weight for each in (*cause.evidence, *cause.against) if each.what == evidence.what)


def _evidence(node_id: str, evidence: Evidence, effects: Sequence[_Effect]) -> EvidenceNode:
    supported = [each.cause for each in effects if each.weight > 0]
    weakened, is_missing = [each.cause for each in effects if each.weight < 0], is_missing_data(evidence)
    contradicted, lowered = ([], weakened) if is_missing else (weakened, [])
    return EvidenceNode(
        id=node_id,
        label="Missing data" if is_missing else text.format_as_label(text.format_signal_name(evidence.signal)),
        title=_briefly(evidence),
        tab="reasoning",
        anchor=effects[0].cause.anchor if effects else "step-diagnose",
        supports=_letters(supported),
        contradicts=_letters(contradicted),
        lowers=_letters(lowered),
        effects=text.join_sentences(
            *(f"Supports: {each.title}." for each in supported),
            *(f"Contradicts: {each.title}." for each in contradicted),
            *(f"Lowers the score of: {each.title}." for each in lowered),
        ),
    )


def _letters(causes: Sequence[CauseNode]) -> str:
    return text.join_with_and([each.letter for each in causes]) if causes else ""


def _briefly(evidence: Evidence) -> str:
    """Return the first sentence without its time. An objection stays whole, because its reason comes last."""
    change, no_diff, timing = evidence.what.partition(_NO_DIFF)
    # All that is known of a change without a diff is its timing, so that keeps its time.
    said = f"{_TIME.sub('', change)}: {timing}" if no_diff else _TIME.sub("", evidence.what)
    first = _SENTENCE.match(said)
    return first.group() if first and evidence.weight > 0 else said


def _line(node: EvidenceNode, evidence: Evidence, effect: _Effect) -> PictureLine:
    against: Literal["missing", "contradicts"] = "missing" if is_missing_data(evidence) else "contradicts"
    return PictureLine(
        source=node.id,
        target=effect.cause.id,
        kind="supports" if effect.weight > 0 else against,
        strength=min(1.0, abs(effect.weight) / FULL_WEIGHT),
    )
