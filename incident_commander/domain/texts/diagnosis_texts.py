"""Describes a diagnosis's failing service and changed metrics. These details are useful when the cause is unknown."""

from ..findings import ChangedMetric, Location
from . import wording as text

CHECK_THE_ALERT = "Check the alert's query and recent deployments."
"""The suggested next step when the alert is the only evidence."""
ONLY_A_TEST = "This is a test alert, so it is not investigated. It resolves automatically."


def place_text(place: Location, *, ended: bool = False) -> str:
    """Return a clause such as `tariffs is failing (93% confidence); the reason is not known`.

    The service's name is not capitalised.
    """
    verb = "was" if ended else "is"
    return f"{place.service} {verb} failing ({text.share(place.probability)} confidence); the reason is not known"


def changed_subject(changed: ChangedMetric) -> str:
    """Return the service of a changed metric, followed by the instance if the metric belongs to a single instance."""
    return f"{changed.service} ({changed.instance})" if changed.instance else changed.service


def changed_values(changed: ChangedMetric) -> str:
    """Describe how a metric changed, such as `rose from 2 to 340`, including the unit."""
    before, after = text.quantity(changed.before, changed.unit), text.quantity(changed.after, changed.unit)
    if before == after:  # rounding hides the change of a very small or a very steady value
        before, after = (f"{value:.10g} {changed.unit}".rstrip() for value in (changed.before, changed.after))
    return f"{'fell' if changed.after < changed.before else 'rose'} from {before} to {after}"


def changed_text(changed: ChangedMetric) -> str:
    """Return a sentence that describes a changed metric, followed by the metric's help text.

    The result contains untrusted input and is not escaped.
    """
    said = f"{changed.metric} of {changed_subject(changed)} {changed_values(changed)}."
    return f"{said} {text.as_sentence(changed.help.strip())}".rstrip()
