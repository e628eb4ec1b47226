"""Loads `reports.toml`, the table of the metrics with which one target reports on several other programs."""

from collections.abc import Container, Iterator
from functools import cache, cached_property
from pathlib import Path
from typing import Any, Literal

from pydantic import model_validator

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml
from incident_commander.core.telemetry import ServiceKind

from ..naming import Naming, ServiceLabel
from ..readings import PrometheusMetricDefinition

HOST = ServiceLabel(label="exported_host", otherwise=("host",))
"""The label with which an agent names the machine that it runs on."""


class ProgramReport(Value):
    """The metrics about one kind of program. `reports.toml` explains the fields."""

    reporter: str
    readings: tuple[PrometheusMetricDefinition, ...]
    role: Literal["agent", "exporter", "platform"] = "agent"
    subject: Literal["program", "process", "machine"] = "program"
    kind: ServiceKind = "unknown"
    named_by: tuple[ServiceLabel, ...] = ()
    alternatives: tuple[ServiceLabel, ...] = ()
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
    reports: tuple[ProgramReport, ...]


@cache
def load_report_table() -> tuple[ProgramReport, ...]:
    """Return the table."""
    return load_toml(Path(__file__).with_name("reports.toml"), _Reports).reports


def select_reported_metrics(stored: Container[str]) -> Iterator[str]:
    """Yield the stored metrics that show which programs are reported on."""
    return (name for each in load_report_table() for name in sorted(each.names) if name in stored)


def list_reported_labels() -> list[str]:
    """Return the labels that tell the reported programs apart."""
    naming = Naming([HOST, *(label for each in load_report_table() for label in (*each.named_by, *each.alternatives))])
    return list(dict.fromkeys((*naming.label_names, *(name for each in load_report_table() for name in each.address))))
