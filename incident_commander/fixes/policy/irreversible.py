"""A policy that always requires a person's approval for actions that cannot be undone."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from datetime import datetime

from incident_commander.core.fixes.plan import Action, Authorisation, Plan
from incident_commander.core.fixes.policy import Circumstances, FixPlace, Notice
from incident_commander.core.incident import Incident
from incident_commander.core.ports import ActionFailed, Policy

from ..catalogue import Catalogue, OutOfBounds
from .authority import IRREVERSIBLE
from .policy import FilePolicy


class PersonForIrreversible:
    """A Policy that changes "allow" to "needs approval" for irreversible actions, regardless of the policy file.

    Args:
        stays: A function that returns whether an action is irreversible in this environment, even though the catalogue
            defines an undo for it. It raises ActionFailed if the action cannot be run in this environment at all.
            By default, only the catalogue decides.
        locate: A function that returns where a plan would run, which the wrapped policy is told.
        look_up: A function that asks the systems where an action would run, if `locate` has named several of them.
    """

    def __init__(
        self,
        policy: Policy,
        catalogue: Catalogue,
        stays: Callable[[Action], bool] = lambda _: False,
        locate: Callable[[Plan], Sequence[FixPlace]] = lambda _: (),
        look_up: Callable[[Action], Awaitable[Sequence[FixPlace]]] | None = None,
    ) -> None:
        self.locate = locate
        self._look_up = look_up
        self._policy = policy
        self._catalogue = catalogue
        self._stays = stays

    @property
    def wrapped(self) -> Policy:
        return self._policy

    def is_irreversible_here(self, action: Action) -> bool:
        """Return whether this environment cannot undo an action. Raises ActionFailed if it cannot run it at all."""
        return self._stays(action)

    def notices(self, now: datetime) -> tuple[Notice, ...]:
        return self._policy.notices(now)

    async def find_exact_places(self, plan: Plan) -> Sequence[FixPlace]:
        """Return where a plan would run. The systems are asked only if the decision could depend on their answer.

        Raises:
            ActionFailed: The systems cannot tell.
        """
        places, written = self.locate(plan), self._policy
        has_table = isinstance(written, FilePolicy) and bool(written.fixes or written.table_only)
        if self._look_up and has_table and any(place.other_systems for place in places):
            return await self._look_up(plan.actions[0])
        return places

    def authorise(self, incident: Incident, plan: Plan, circumstances: Circumstances) -> Authorisation:
        """Return a decision that is at least as strict as the wrapped policy's decision.

        An action is denied if it is outside the catalogue's bounds, or if no resource is configured for it.
        """
        located = replace(circumstances, places=circumstances.places or self.locate(plan))
        decided = self._policy.authorise(incident, plan, located)
        if plan.action is None or decided.decision == "deny":
            return decided
        try:
            stays = self._stays(plan.action)
        except ActionFailed as error:
            refused = Authorisation(decision="deny", rule="resources", reason=str(error))
            return refused if decided.decision == "allow" else decided
        if decided.decision == "needs_approval":
            return decided.updated({"irreversible": stays})
        try:
            if not stays and self._catalogue.takes_back(plan):
                return decided
        except OutOfBounds as error:
            return Authorisation(decision="deny", rule="catalogue", reason=str(error))
        return Authorisation(
            decision="needs_approval",
            rule="irreversible",
            reason=IRREVERSIBLE,
            approvers=decided.approvers,
            irreversible=stays,
        )
