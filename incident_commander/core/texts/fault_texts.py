"""Loads the texts about each kind of fault from `fault_texts.toml`, for use in status updates and postmortems."""

from pathlib import Path
from typing import Protocol

from pydantic import TypeAdapter

from ..base import Value
from ..diagnosis.findings import Defect, FaultKind
from ..files.toml import read_toml
from .title_limit import TitleTemplate


class FaultText(Value):
    """The texts about one kind of fault.

    `fault_texts.toml` explains each field, and a field is empty if it does not apply.
    """

    title: TitleTemplate
    cause: str
    next_step: str
    prevention: str = ""
    withheld: str = ""
    public: str = ""
    follow_ups: tuple[str, ...] = ()


_TEXTS = TypeAdapter(dict[FaultKind, FaultText]).validate_python(
    read_toml(Path(__file__).with_name("fault_texts.toml"))
)


def get_fault_text(fault: FaultKind) -> FaultText:
    return _TEXTS[fault]


def format_fault_title(fault: FaultKind, service: str) -> str:
    """State a kind of fault in a clause, such as `orders is leaking memory`."""
    return _TEXTS[fault].title.replace("SERVICE", service)


def format_fault_phrase(fault: FaultKind, service: str) -> str:
    """Describe a cause in a phrase for use in a sentence, such as `a memory leak in orders`."""
    return _TEXTS[fault].cause.replace("SERVICE", service)


class _Suspected(Protocol):
    @property
    def service(self) -> str: ...
    @property
    def fault(self) -> FaultKind: ...
    @property
    def defect(self) -> Defect | None: ...


def format_hypothesis_phrase(cause: _Suspected) -> str:
    """Describe a hypothesis as `format_fault_phrase` does.

    Use `titles.py` for the cause of a diagnosis, which may be known although its kind of fault is `unknown`.
    For a failed Kubernetes node, the phrase refers to the node instead of a service.
    """
    is_node = cause.fault == "node_failure" and cause.defect is not None
    return f"a failure of {cause.service}" if is_node else format_fault_phrase(cause.fault, cause.service)


def format_cause_label(hypothesis: _Suspected) -> str:
    """Describe a cause, for example `memory leak in orders` or `attack traffic against search`."""
    return format_hypothesis_phrase(hypothesis).removeprefix("a ").removeprefix("an ")
