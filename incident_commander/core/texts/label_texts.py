"""Puts the cause that a person stated into words."""

from ..diagnosis.findings import FaultKind
from ..diagnosis.labels import CauseLabel, StatedFault
from . import wording as text
from .fault_texts import format_fault_phrase


def describe_service_fault(fault: FaultKind, service: str) -> str:
    """Describe a fault in a service in the same format as `format_cause_label`."""
    return format_fault_phrase(fault, service).removeprefix("a ").removeprefix("an ")


def describe_cause_label(label: CauseLabel) -> str:
    """Describe the cause that a person stated."""
    if label.service is None:
        return "nothing was wrong"
    if label.link_to or label.other_faults:
        return ", and ".join(map(_stated_words, label.faults))
    known_kinds = [kind for kind in label.kinds if kind != "unknown"]
    return (
        " or ".join(describe_service_fault(kind, label.service) for kind in known_kinds)
        or f"a fault in {label.service}"
    )


def _stated_words(stated: StatedFault) -> str:
    is_known = stated.fault != "unknown"
    if stated.link_to is None:
        return describe_service_fault(stated.fault, stated.service) if is_known else f"a fault in {stated.service}"
    kind = f" ({text.format_identifier(stated.fault)})" if is_known else ""
    return f"a fault in the link between {stated.service} and {stated.link_to}{kind}"
