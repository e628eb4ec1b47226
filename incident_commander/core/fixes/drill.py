"""Defines a drill, which tests each link of the chain from a page to a connected system, and changes nothing.

A drill is deliberately not an incident. No workflow of any version can find it, and its order is never accepted for a
round, so the gate refuses to execute it. For the same reason, no figure, limit or report counts it.
"""

from collections.abc import Mapping
from datetime import datetime
from typing import Literal, Self

from ..base import IncidentId, UtcDatetime, Value
from ..incident import TEST_SOURCE, Incident
from .manual import Order
from .plan import Plan

DRILL_PREFIX = "drill-"
"""The start of a drill's ID, which takes the place of an incident's ID in links and approvals."""

LinkName = Literal["fix", "page", "link", "approval", "policy", "system", "permission"]
LINK_TITLES: dict[LinkName, str] = {
    "fix": "A fix for the drill is allowed",
    "page": "The page is delivered",
    "link": "Its link opens on a phone",
    "approval": "The fix is approved",
    "policy": "The policy accepts the approval",
    "system": "The system is reached",
    "permission": "The system would allow the fix",
}
"""The links of the chain, in order."""
_FAILURES: dict[LinkName, str] = {
    "fix": "no fix that it can rehearse is allowed",
    "page": "the page was not delivered",
    "link": "the link in the page was not opened",
    "approval": "the paged person did not approve",
    "policy": "the approval was not accepted",
    "system": "the system was not reached",
    "permission": "the system would not allow the fix",
}


class LinkResult(Value):
    """What a drill has found out about one link. The `detail` of a failure says how to correct it."""

    state: Literal["passed", "failed", "waiting", "untested"] = "untested"
    detail: str = ""

    @classmethod
    def passed(cls, detail: str) -> Self:
        return cls(state="passed", detail=detail)

    @classmethod
    def failed(cls, detail: str) -> Self:
        return cls(state="failed", detail=detail)


class Drill(Value):
    """A drill and its results so far.

    Attributes:
        platform, system: The name of the platform, and of the system within it.
        plan: The fix to rehearse. It is None if no fix is allowed.
        description: That fix in words, without any placeholders among its arguments.
        approvers: Those whom the policy lets approve it. If empty, anybody with the role may.
        person: The only person who is paged. It is empty if nobody can be.
        has_local_link: Whether the link in the page works only on the server's own machine.
        opened_on: Where that link was opened. It is empty until then.
        has_tested_phone: Whether the link was opened, and the fix approved, on a phone.
    """

    id: IncidentId
    by: str
    platform: str = ""
    system: str = ""
    started_at: UtcDatetime
    expires_at: UtcDatetime
    phase: Literal["waiting", "approved", "ended", "cancelled"] = "waiting"
    links: dict[LinkName, LinkResult] = {}
    plan: Plan | None = None
    description: str = ""
    approvers: tuple[str, ...] = ()
    person: str = ""
    has_local_link: bool = False
    opened_on: Literal["", "phone", "computer"] = ""
    is_acknowledged: bool = False
    order: Order | None = None
    has_tested_phone: bool = False

    @property
    def is_running(self) -> bool:
        return self.phase in ("waiting", "approved")

    @property
    def failed_link(self) -> LinkName | None:
        """The first link that has failed, if any has."""
        return next((name for name in LINK_TITLES if self.get_link(name).state == "failed"), None)

    @property
    def failure(self) -> str:
        """A clause that says what failed first. It is empty if nothing has."""
        return _FAILURES[self.failed_link] if self.failed_link else ""

    @property
    def has_passed(self) -> bool:
        """Whether the drill went all the way to the system, and no link failed."""
        return self.phase == "ended" and self.failed_link is None and self.get_link("system").state == "passed"

    @property
    def listed_targets(self) -> tuple[str, ...]:
        """The services for each of which an approver needs the role."""
        return self.plan.listed_targets if self.plan else ()

    def get_link(self, name: LinkName) -> LinkResult:
        return self.links.get(name, LinkResult())

    def with_links(self, links: Mapping[LinkName, LinkResult]) -> Self:
        return self.updated({"links": {**self.links, **links}})

    def end(self, links: Mapping[LinkName, LinkResult]) -> Self:
        """Return the drill with its last results. A link that is still waiting was not tested."""
        settled = {name: link for name, link in {**self.links, **links}.items() if link.state != "waiting"}
        return self.updated({"phase": "ended", "links": settled})

    def as_of(self, now: datetime) -> Self:
        """Return the drill as it is now. It ends at its time limit even if no worker is there to store that."""
        if not self.is_running or now < self.expires_at:
            return self
        if self.phase == "approved":
            return self.end({"policy": LinkResult.failed(_NOT_PICKED_UP)})
        waited_for = {name: self._explain_timeout(name) for name in ("page", "link", "approval")}
        unsettled = (name for name in LINK_TITLES if self.get_link(name).state in ("waiting", "untested"))
        return self.end({name: LinkResult.failed(waited_for[name]) for name in unsettled if waited_for.get(name)})

    def build_incident(self, plan: Plan) -> Incident:
        """Return the incident that the policy is asked about. It is never stored."""
        return Incident(
            id=self.id,
            title="Drill",
            status="open",
            severity="critical",
            verdict="confirmed",
            services=tuple(action.target for action in plan.actions),
            sources=(TEST_SOURCE,),
            clock="wall",
            began_at=self.started_at,
            opened_at=self.started_at,
        )

    def _explain_timeout(self, name: str) -> str:
        if name == "page":
            return NOT_SENT
        if name == "approval":
            return _NOT_APPROVED if self.opened_on else "Nobody approved the fix in time. Run the drill again."
        if self.opened_on or self.get_link("page").state != "passed":
            return ""
        return self.get_link("link").detail if self.has_local_link else _NOT_OPENED


NOT_SENT = "The page was not sent in time. Check the paging server on the System page."
_NOT_PICKED_UP = (
    "The paging server did not pick up the approval in time. Check it on the System page. If you are upgrading, run "
    "the drill again when every worker has the new version."
)
_NOT_OPENED = (
    "Nobody opened the link in time. Check that the page arrived, and that the phone can reach the address in it."
)
_NOT_APPROVED = (
    "The link was opened, but nobody approved the fix in time. Approving needs a sign-in, so sign in on the phone, and "
    "run the drill again."
)


def is_drill_id(incident_id: str) -> bool:
    """Return whether the ID in a link or an approval is that of a drill."""
    return incident_id.startswith(DRILL_PREFIX)
