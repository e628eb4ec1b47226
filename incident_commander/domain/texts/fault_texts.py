"""Texts about each kind of fault, for updates and postmortems, read from `fault_texts.toml`."""

from pathlib import Path
from typing import Protocol

from pydantic import TypeAdapter

from ..base import Value
from ..files.toml import read_toml
from ..findings import Defect, FaultKind


class FaultText(Value):
    """The texts about a kind of fault; the file explains them. An empty one has nothing to say."""

    cause: str
    next_step: str
    prevention: str = ""
    withheld: str = ""
    public: str = ""
    follow_ups: tuple[str, ...] = ()


_TEXTS = TypeAdapter(dict[FaultKind, FaultText]).validate_python(
    read_toml(Path(__file__).with_name("fault_texts.toml"))
)


def fault_text(fault: FaultKind) -> FaultText:
    """The texts about a kind of fault."""
    return _TEXTS[fault]


def cause_phrase(fault: FaultKind, service: str) -> str:
    """A cause as part of a sentence, such as `a memory leak in orders`."""
    return _TEXTS[fault].cause.replace("SERVICE", service)


class _Suspected(Protocol):
    @property
    def service(self) -> str: ...
    @property
    def fault(self) -> FaultKind: ...
    @property
    def defect(self) -> Defect | None: ...


def hypothesis_phrase(cause: _Suspected) -> str:
    """The same as `cause_phrase`, also for a cause in a cluster, where a failed node takes the place of the service."""
    is_node = cause.fault == "node_failure" and cause.defect is not None
    return f"a failure of {cause.service}" if is_node else cause_phrase(cause.fault, cause.service)
