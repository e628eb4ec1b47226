"""The ledger events of a model's investigations, and of the labels that people give."""

from decimal import Decimal

from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.event import NewEvent
from incident_commander.core.llm.investigation import Conclusion, ConversationStep, ModelInvestigation, SuggestedCause
from incident_commander.core.llm.usage import UNPRICED, Cost, Usage
from incident_commander.core.provenance import Provenance

from .ledgers import at, event

MODEL_TEXT = "words of the model"


def cause(service: str = "orders", fault: str = "bad_deploy", **more: object) -> SuggestedCause:
    return SuggestedCause(service=service, role="cause", fault=fault, explanation=MODEL_TEXT, **more)


def concluded(*causes: SuggestedCause, outcome: str = "cause", number: int = 1, began: float = 0) -> ModelInvestigation:
    said = Conclusion(outcome=outcome, confidence="high", explanation=MODEL_TEXT, title=MODEL_TEXT, summary=MODEL_TEXT)
    return ModelInvestigation(number=number, started_at=at(began), suggestions=causes, conclusion=said, ended="Done.")


def call(name: str, model: str = "big", usd: str | None = "0.25", error: str = "", number: int = 1) -> NewEvent:
    usage = Usage(
        task="investigate",
        agent="diagnosis",
        service="Anthropic API",
        provenance=Provenance(kind="live", source="models.example", available=not error, reason=error),
        model=model,
        at=at(0),
        latency_ms=1,
        cost=Cost(usd=Decimal(usd), price="listed") if usd and not error else UNPRICED,
        error=error,
    )
    step = ConversationStep(kind="call", title="A call", usage=(usage,))
    return event(name, "model.step", 0, {"number": number, "step": step.model_dump(mode="json")})


def investigated(
    name: str, done: ModelInvestigation, ended: float = 3, model: str = "big", usd: str | None = "0.25"
) -> list[NewEvent]:
    """An investigation with one call."""
    return [call(name, model, usd, number=done.number), event(name, "model.finished", ended, done)]


def labelled(name: str, service: str | None = "orders", *kinds: str, **more: object) -> NewEvent:
    label = CauseLabel(incident=name, title=name, service=service, kinds=kinds, by="Ada", at=at(9), **more)
    return event(name, "cause.labelled", 9, label)
