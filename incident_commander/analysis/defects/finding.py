"""Defines the findings that the checks of Kubernetes clusters and AWS accounts return."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from datetime import datetime

from ...domain.account import Resource
from ...domain.base import ServiceName
from ...domain.cluster import Object, Template
from ...domain.findings import Cure, FaultKind
from ...domain.telemetry import Change
from ..clues import Clue
from ..cluster.apps import App
from ..cluster.failing_pods import FailingPods
from ..cluster.view import Cluster

# The levels of certainty that a defect has an impact. They are set by hand, and are not probabilities.
PROVEN = 1.0
"""The platform reports a failure, and the objects show why."""
CERTAIN = 0.9
"""The objects cannot work with their current configuration."""
PROBABLE = 0.75
"""Something is failing, but the reason may be elsewhere."""
POSSIBLE = 0.6
"""The state may be temporary or intended."""
LATENT = 0.3
"""Nothing is known to fail because of the defect."""

Aspect = Callable[[Template], object]
"""A function that extracts the part of a pod template that a defect depends on."""


def anything(template: Template) -> object:
    """Return the whole template.

    Use this `Aspect` if a change to any field of the template could cause the defect, including fields that are not
    parsed.
    """
    return template


@dataclass(frozen=True, eq=False)
class Finding:
    """A single defect, as reported by a check. See also `Defect`.

    Attributes:
        app: The workload that has the defect, or None if the defect is attributed to `name`.
        about: The object to correct, or None if the workload itself must be corrected.
        is_dated: Whether `since` is the time at which the defect began. If false, the defect may have begun at any time
            after `since`.
        explains: The failing pods that the defect explains. Findings from later checks about these pods are ignored.
        aspect: The relevant part of the pod template. If a rollout changed this part, a rollback fixes the defect.
        shared: A key that groups findings with the same cause, such as a quota or a node.
        is_symptom: Whether a defect in one of the workload's dependencies could explain this finding.
        victims: Other services that fail because of the defect.
        is_global: Whether any service in the cluster may fail because of the defect.
        resource: The AWS resource to correct.
        change: The change in an AWS account that introduced the defect.
        rollout: The reference of the release in an AWS account whose rollback removes the defect.
        signs: The observations that show its impact.
        lacks: The kind, namespace and name of the objects that are missing, which an operator may have to create.
        needs_node: Whether a new node would let the pods run.
        waits_for: The failing workload that the pods need, such as a device plugin. Its defect is the cause.
        unreachable: The address that the pods cannot reach.
        quotes: The kind, namespace and name of the custom resources whose failures `what` quotes.
        made_at: When someone stopped or isolated something in a cluster, perhaps to contain an incident.
    """

    app: App | None
    fault: FaultKind
    what: str
    fix: str
    command: str
    since: datetime
    certainty: float = PROVEN
    name: str = ""
    about: Object | None = None
    is_dated: bool = True
    explains: tuple[FailingPods, ...] = ()
    aspect: Aspect | None = None
    shared: str = ""
    is_symptom: bool = False
    victims: tuple[ServiceName, ...] = ()
    is_global: bool = False
    resource: Resource | None = None
    change: Change | None = None
    rollout: str = ""
    cures: tuple[Cure, ...] = ()
    signs: tuple[Clue, ...] = ()
    lacks: tuple[tuple[str, str, str], ...] = ()
    needs_node: bool = False
    waits_for: App | None = None
    unreachable: str = ""
    quotes: tuple[tuple[str, str, str], ...] = ()
    made_at: datetime | None = None

    @property
    def service(self) -> ServiceName:
        """The service, node or component that the finding is attributed to."""
        return self.app.service if self.app else ServiceName(self.name)


def side_note_on_response(defect: Finding, inspection: str) -> Finding:
    """Return a finding as a side note that nothing offers to undo, because it came after the first symptoms.

    Args:
        inspection: A command that shows the changed object and changes nothing.
    """
    return replace(
        defect,
        what=f"{defect.what} That happened after the problem began, so it is not the cause.",
        fix="This may be someone's response to the incident. Leave it in place until the cause is fixed.",
        command=inspection,
        certainty=LATENT,
        cures=(),
        rollout="",
    )


def of_pods(
    failing: FailingPods,
    *,
    fault: FaultKind,
    what: str,
    fix: str,
    command: str,
    aspect: Aspect | None = None,
    certainty: float = PROVEN,
    about: Object | None = None,
    shared: str = "",
    is_symptom: bool = False,
) -> Finding:
    """Return a finding that explains a group of failing pods."""
    return Finding(
        app=failing.app,
        fault=fault,
        what=what,
        fix=fix,
        command=command,
        since=failing.since,
        certainty=certainty,
        about=about,
        explains=(failing,),
        aspect=aspect,
        shared=shared,
        is_symptom=is_symptom,
    )


Check = Callable[[Cluster], Iterable[Finding]]
