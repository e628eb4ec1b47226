"""Works out from the present state of a resource whether it has all that it should have."""

from typing import Literal

from incident_commander.core.aws.account import Resource

from .signatures import load_defect_signatures

Condition = Literal["failing", "changing", "healthy", "unknown"]
"""What the state of a resource shows. One that is `changing` has all that it needs, but an unfinished deployment."""


def assess_resource_condition(resource: Resource) -> Condition:
    """Return whether the state of a resource shows a failure."""
    if describe_shortfall(resource):
        return "failing"
    if resource.value("rolloutState") in ("IN_PROGRESS", "FAILED"):
        return "changing"
    is_healthy = _counts(resource) is not None or load_defect_signatures().states.healthy.fullmatch(_status(resource))
    return "healthy" if is_healthy else "unknown"


def describe_shortfall(resource: Resource) -> str:
    """Return what a resource lacks as a clause, such as `runs 2 of 4 tasks`, or an empty string if it lacks nothing."""
    if counts := _counts(resource):
        running, desired = counts
        if running < desired:
            return f"runs {running} of {desired} {load_defect_signatures().states.counts[resource.kind].unit}"
    if load_defect_signatures().states.failing.fullmatch(status := _status(resource)):
        return f"has the status {status}"
    return next((problem.what for problem in resource.problems if not problem.may_be_intended), "")


def _counts(resource: Resource) -> tuple[int, int] | None:
    """Return how many tasks or instances a resource runs and should run, or None if that is unknown."""
    fields = load_defect_signatures().states.counts.get(resource.kind)
    if fields is None:
        return None
    running, desired = resource.value(fields.running), resource.value(fields.desired)
    return (int(running), int(desired)) if running.isdecimal() and desired.isdecimal() else None


def _status(resource: Resource) -> str:
    return resource.value("Status") or resource.value("State")
