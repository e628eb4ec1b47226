"""Describes the parts of a diagnosis that name no cause: the failing service, and the metrics that changed."""

from ..findings import ChangedMetric, Location
from . import wording as text


def place_text(place: Location, *, ended: bool = False) -> str:
    """`tariffs is failing (93% confidence); the reason is not known`. It starts with the service's name as it is."""
    verb = "was" if ended else "is"
    return f"{place.service} {verb} failing ({text.share(place.probability)} confidence); the reason is not known"


def changed_subject(changed: ChangedMetric) -> str:
    """The service of a changed metric, with the instance if it is about only one."""
    return f"{changed.service} ({changed.instance})" if changed.instance else changed.service


def changed_values(changed: ChangedMetric) -> str:
    """`rose from 2 to 340`, with the unit."""
    before, after = text.quantity(changed.before, changed.unit), text.quantity(changed.after, changed.unit)
    if before == after:  # rounding hides the change of a very small or a very steady value
        before, after = (f"{value:.10g} {changed.unit}".rstrip() for value in (changed.before, changed.after))
    return f"{'fell' if changed.after < changed.before else 'rose'} from {before} to {after}"


def changed_text(changed: ChangedMetric) -> str:
    """A changed metric as a sentence, followed by its help text. Both come from outside and are not escaped."""
    said = f"{changed.metric} of {changed_subject(changed)} {changed_values(changed)}."
    return f"{said} {text.as_sentence(changed.help.strip())}".rstrip()
