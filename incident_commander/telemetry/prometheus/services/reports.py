"""Loads `reports.toml`, the table of the metrics with which one target reports on several other programs."""

from collections.abc import Container, Iterator
from functools import cache, cached_property
from pathlib import Path
from typing import Any, Literal

from pydantic import model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.telemetry import ServiceKind

from ..naming import Label, Naming
from ..readings import MetricDefinition

HOST = Label(label="exported_host", otherwise=("host",))
"""The label with which an agent names the machine that it runs on."""


class Report(Value):
    """The metrics about one kind of program. `reports.toml` explains the fields."""

    reporter: str
    readings: tuple[MetricDefinition, ...]
    role: Literal["agent", "exporter", "platform"] = "agent"
    subject: Literal["program", "process", "machine"] = "program"
    kind: ServiceKind = "unknown"
    named_by: tuple[Label, ...] = ()
    alternatives: tuple[Label, ...] = ()
    program: str = ""
    address: tuple[str, ...] = ()

    @model_validator(mode="before")
    @classmethod
    def _name_exporter(cls, fields: dict[str, Any]) -> dict[str, Any]:
        readings = [{"exporter": fields.get("reporter"), **each} for each in fields.get("readings", ())]
        return {**fields, "readings": readings}

    @cached_property
    def names(self) -> frozenset[str]:
        """The names of its metrics."""
        return frozenset(name for each in self.readings for name in each.names)


class _Reports(Value):
    reports: tuple[Report, ...]


@cache
def reports() -> tuple[Report, ...]:
    """Return the table."""
    return load_toml(Path(__file__).with_name("reports.toml"), _Reports).reports


def reported_metrics(stored: Container[str]) -> Iterator[str]:
    """Yield the stored metrics that show which programs are reported on."""
    return (name for each in reports() for name in sorted(each.names) if name in stored)


def reported_labels() -> list[str]:
    """Return the labels that tell the reported programs apart."""
    naming = Naming([HOST, *(label for each in reports() for label in (*each.named_by, *each.alternatives))])
    return list(dict.fromkeys((*naming.label_names, *(name for each in reports() for name in each.address))))
