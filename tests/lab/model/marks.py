"""Compares the rules' answer and the model's answer in the output of `diagnose --json` with a case's truth."""

import re
from dataclasses import dataclass
from typing import Literal

from incident_commander.core.telemetry import Topology

from ..recording import Json
from .sources import LabCase

Result = Literal["right", "wrong reason", "wrong component", "undecided"]
_SURE = ("likely", "confirmed")


@dataclass(frozen=True)
class Mark:
    """The result of one answer. Any cause that is given for a false alarm has the wrong component."""

    result: Result
    is_confident: bool = False

    @property
    def is_confident_and_wrong(self) -> bool:
        return self.is_confident and self.result in ("wrong reason", "wrong component")


def mark_rules(report: Json, case: LabCase, topology: Topology) -> Mark:
    """Mark the diagnosis without a model. A verdict of likely or confirmed counts as high confidence."""
    first, place = next(iter(report["hypotheses"]), {}), report["location"] or {}
    has_cause, is_located = report["verdict"] in _SURE, place.get("verdict") in _SURE
    if report["headline"] and report["first_failing_service"] is None and not has_cause:
        return Mark("wrong component" if case.components else "right")  # the headline calls the alert misleading
    if not (has_cause or is_located or (report["headline"] and case.components)):
        return Mark("undecided")
    service = place["service"] if is_located and not has_cause else first["service"]
    defect = first.get("defect") or {}
    stated = report["headline"] or first["fault"].replace("_", " ")
    said = " ".join((service, stated, defect.get("what", ""), defect.get("fix", "")))
    return Mark(result_of({service}, said, case, topology), has_cause or is_located)


def mark_model(model: Json, case: LabCase, topology: Topology) -> Mark:
    """Mark a model's conclusion. Only its first cause counts, and its citations and its next step do not."""
    conclusion = model["conclusion"]
    if conclusion is None or conclusion["outcome"] == "cannot_tell":
        return Mark("undecided")
    is_confident = conclusion["confidence"] == "high"
    if conclusion["outcome"] != "cause":
        return Mark("wrong component" if case.components else "right", is_confident)
    first = model["suggestions"][0]
    names = names_in(first, case, topology)
    return Mark(result_of(names, f"{first['service']} {first['explanation']}", case, topology), is_confident)


def names_in(cause: Json, case: LabCase, topology: Topology) -> set[str]:
    """Return the spellings of the component that a model's cause names."""
    return {cause["service"]} if cause["is_monitored"] else _host_names(cause["service"], case, topology)


def result_of(names: set[str], said: str, case: LabCase, topology: Topology) -> Result:
    """Return whether any of the names means a faulty component, and whether the text has the reason."""
    if all(case.meanings(name, topology).isdisjoint(case.components) for name in names):
        return "wrong component"
    return "right" if all(re.search(each, said, re.I | re.S) for each in case.reason) else "wrong reason"


def _host_names(name: str, case: LabCase, topology: Topology) -> set[str]:
    """Return the spellings of an address. A known `host:port` means only the program there, and not its machine."""
    address = name.strip().rpartition("://")[2].strip("/").rpartition("/")[2]
    if ":" in address and any(":" not in each for each in case.meanings(address, topology)):
        return {address}
    host = address.partition(":")[0]
    return {name, host, host.partition(".")[0]}
