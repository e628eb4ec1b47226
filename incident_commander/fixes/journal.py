"""Runs actions on real systems. Each action is recorded before its API call and verified afterwards.

An action has four steps. The executor (1) reads the resource, (2) computes the goal state and writes it to the journal,
(3) makes one API call, and (4) polls the resource until it reaches the goal.

If an interrupted action is executed again with the same idempotency key, the executor first reads the resource, and
does not repeat completed work. If it is unknown whether the API call was made, the call is repeated only if a second
call would have no further effect.

Until an operator enables a class of actions, its actions are dry runs, which end after the second step.
"""

import asyncio
import logging
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from datetime import datetime, timedelta
from typing import Literal, NamedTuple, Protocol
from uuid import UUID, uuid5
from weakref import WeakKeyDictionary

from pydantic import Field

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.files.sections import SectionName
from incident_commander.core.fixes.execution import Execution
from incident_commander.core.fixes.lasting import LastingChange
from incident_commander.core.fixes.live_actions import advise_turning_on
from incident_commander.core.fixes.plan import Action, Argument, Ended, Plan, Receipt
from incident_commander.core.fixes.policy import FixPlace
from incident_commander.core.ports import ActionFailed, CallFailed, Clock, Listing, OutcomeUnknown
from incident_commander.core.privacy.needed_secrets import UNREADABLE_STATE
from incident_commander.core.privacy.webhook_urls import hide_earlier_webhook_urls
from incident_commander.core.provenance import Provenance
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Observations

from .catalogue import Catalogue, OutOfBounds
from .policy.kill_switch import describe_kill_switch_block, read_kill_switch
from .resource_claims import ResourceBusy, has_claims, take_resources

log = logging.getLogger(__name__)

UNDO = "/undo"
"""The suffix that is added to an action's idempotency key to form the key of its undo."""
POLL = timedelta(seconds=5)
"""The default polling interval while waiting for a resource to reach the goal state."""
TRACE_WITHIN = timedelta(seconds=45)
"""How long to poll a resource for changes after an API call received no response.

A change can take a few seconds to appear in the results of AWS's list calls.
"""

_TOKENS = UUID("8b0c6b2e-4f35-4f5b-9d0c-6f1f3b7f9a51")
_BUSY: WeakKeyDictionary[Database, dict[str, asyncio.Lock]] = WeakKeyDictionary()
"""The lock of each resource. An executor shares them with the one that it replaces, which may still be acting."""


class Impossible(ActionFailed):
    """The action cannot be run on this resource in its present state; no call was made."""


class Headway(Value):
    """The signs that unfinished work is going well, which extend the wait for it.

    A resource's state may carry them in the field `headway`, which the journal does not store.

    Attributes:
        completed: A count that rises with the work, such as the replaced pods. Each new high restarts the wait.
        planned_seconds: How long the platform holds the work back on purpose. The wait begins after this time.
    """

    completed: int = 0
    planned_seconds: float = 0.0

    @property
    def outcome_after_wait(self) -> Ended:
        """The outcome if the wait ends now. Healthy work that the platform still holds back has not failed."""
        return "unknown" if self.planned_seconds else "half_done"

    def extends_wait(self, most_completed: int, waited: timedelta) -> bool:
        return self.completed > most_completed or waited.total_seconds() < self.planned_seconds


class Progress(Value):
    """A resource's progress towards a goal.

    Attributes:
        state: `untouched` if no effect is visible, `working` if the call was accepted and is not finished, `done`,
            `failed` if the call was accepted and did not work, or `drifted` if someone else changed the resource, so
            that it is in neither its previous state nor the goal state.
        detail: What was observed, with values.
    """

    state: Literal["untouched", "working", "done", "failed", "drifted"]
    detail: str
    headway: Headway = Field(default=Headway(), exclude=True)

    @classmethod
    def of(cls, start: object, goal: object, now: object, detail: str) -> Progress:
        """Return the progress of a value that changes in one step."""
        return cls(state="done" if now == goal else "untouched" if now == start else "drifted", detail=detail)


class OutsideChange(NamedTuple):
    """A change that a person or a tool has made to what an action had set.

    Attributes:
        is_revert: Whether the state from before the action is back.
        by: Who made the change, if the resource itself says so.
    """

    resource: str
    detail: str
    is_revert: bool
    by: str = ""


class RunningOperation(Protocol):
    """An operation whose goal has been computed. States are passed as JSON."""

    @property
    def repeatable(self) -> bool: ...

    def longest_wait(self) -> float: ...

    def source(self) -> str: ...

    async def observed(self, token: str, goal: JsonObject | None) -> JsonObject: ...

    def judged(self, start: JsonObject, goal: JsonObject, now: JsonObject) -> Progress: ...

    async def sent(self, now: JsonObject, goal: JsonObject, token: str) -> str: ...


class Prepared(NamedTuple):
    """An action that is ready to run.

    Attributes:
        dry_run: A description of what would be done, if the action's class is not enabled. Otherwise it is empty.
    """

    resource: str
    task: RunningOperation
    start: JsonObject
    goal: JsonObject
    dry_run: str


class JournalExecutor(ABC):
    """The base class for executors of real actions. It implements the Executor port.

    Args:
        poll: The polling interval while waiting for a resource to reach the goal state.
    """

    any_target = False
    """Whether the executor also offers actions for targets that it does not know.

    Executors that know the target take precedence over such an executor.
    """

    section: SectionName | None = None
    """The section of the configuration that lists the executor's systems."""

    is_saved = False
    """Whether no file defines that section or the policy, so that the table of allowed fixes makes an action real."""

    acts_on_hosts = False
    """Whether the executor runs the actions that name their hosts. No other executor gets them."""

    listing: Listing | None = None
    """The resources that the executor may change, if it discovers some of them while it runs."""

    def __init__(self, catalogue: Catalogue, database: Database, clock: Clock, poll: timedelta) -> None:
        self._catalogue = catalogue
        self._database = database
        self._clock = clock
        self._poll = poll
        self._busy = _BUSY.setdefault(database, {})

    @abstractmethod
    def offers(self, action: Action) -> bool:
        """Return whether this executor is configured with a resource that the action applies to."""

    @abstractmethod
    async def explain_not_live(self, action: Action) -> str:
        """Name the setting that would make an offered action really run, or return an empty string if it does."""

    def _advise_live(self, action: Action, in_file: str) -> str:
        """Return how to make an action real, given the remedy in a file. Both are empty if it is real."""
        return advise_turning_on(action) if in_file and self.is_saved else in_file

    def _describe_dry_run(self, action: Action, outcome: str, in_file: str) -> str:
        """Say what an action would do, and how to make it real. It is empty if there is no remedy in a file."""
        remedy = self._advise_live(action, in_file).removesuffix(".")
        return remedy and f"dry run: {outcome}. To run it for real, {remedy[0].lower()}{remedy[1:]}"

    def list_places(self, plan: Plan) -> tuple[FixPlace, ...]:
        """Return the rows of the table of allowed fixes that a plan's action belongs to, without using the network."""
        return ()

    async def complete_plan(self, plan: Plan, telemetry: Observations) -> Plan:
        """Return a plan of one step with what only its target can tell. This changes nothing, and raises nothing."""
        return plan

    async def look_up_places(self, action: Action) -> tuple[FixPlace, ...]:
        """Ask which of several systems that `list_places` has named would be changed. Raises ActionFailed."""
        return ()

    @abstractmethod
    def owns(self, resource: str) -> bool:
        """Return whether this executor handles the kind of resource that a recorded execution refers to."""

    @abstractmethod
    def irreversible(self, action: Action) -> bool:
        """Return whether this executor is unable to undo the action. Raises ActionFailed if it is not offered."""

    async def close(self) -> None:
        """Close all connections, if the executor keeps any open."""
        return

    @abstractmethod
    def _lock_name(self, action: Action, known: Execution | None) -> str:
        """Return the lock name that all actions on the same resource share."""

    def _list_changed_resources(self, execution: Execution) -> tuple[str, ...]:
        """Return what no other action may change while this one is under way."""
        return (execution.resource,)

    @abstractmethod
    async def _prepare(self, action: Action, token: str, undone: Execution | None) -> Prepared:
        """Read the resource and compute its goal, without changing anything. Raises ActionFailed."""

    @abstractmethod
    def _task_of(self, execution: Execution) -> RunningOperation:
        """Return the operation of an execution that was started. Raises OutcomeUnknown."""

    async def received(self, idempotency_key: str) -> Receipt | None:
        """See the Executor port. An interrupted action is completed by reading its outcome, without another call.

        Raises:
            OutcomeUnknown: an action was started under this key, and its outcome cannot be read now.
        """
        try:
            return await self._received(idempotency_key)
        except CallFailed as error:
            raise OutcomeUnknown(str(error)) from error

    async def rehearse(self, action: Action, key: str) -> bool:
        """Read the resource and compute its goal, but record and change nothing. Return False for a dry run.

        Raises:
            ActionFailed: The action would be refused now.
        """
        try:
            self._catalogue.check(action)
            return not (await self._prepare(action, derive_idempotency_token(key), None)).dry_run
        except (OutOfBounds, CallFailed, OutcomeUnknown) as error:
            raise ActionFailed(str(error)) from error

    async def find_outside_change(self, key: str) -> OutsideChange | None:
        """Read whether somebody has changed what the action with this key has set. Raises OutcomeUnknown."""
        known = await self._known(key)
        try:
            return await self._find_outside_change(known) if known else None
        except (CallFailed, Impossible) as error:
            raise OutcomeUnknown(str(error)) from error

    async def read_lasting_change(self, key: str) -> LastingChange | None:
        """Read what became of the change that the action with this key made. Raises OutcomeUnknown.

        Return None if the action changed nothing that a tool writes from code, as with a restart.
        """
        known = await self._known(key)
        try:
            return await self._read_lasting_change(known) if known else None
        except (CallFailed, Impossible) as error:
            raise OutcomeUnknown(str(error)) from error

    async def _read_lasting_change(self, execution: Execution) -> LastingChange | None:
        return None

    async def _find_outside_change(self, execution: Execution) -> OutsideChange | None:
        progress, now = await self._look(execution, self._task_of(execution))
        if progress.state not in ("untouched", "drifted"):
            return None
        # An object or a parameter that has its old value again is not untouched, because it has a new version.
        has_old_value = "value" in now and now["value"] == execution.start.get("value")
        is_revert = progress.state == "untouched" or has_old_value
        return OutsideChange(execution.resource, progress.detail, is_revert, str(now.get("writer", "")))

    async def _received(self, idempotency_key: str) -> Receipt | None:
        known = await self._known(idempotency_key)
        if known is None or known.receipt is not None:
            return _build_repeated_receipt(known)
        return await self._run_alone(self._lock_name(known.action, known), lambda: self._read_outcome(idempotency_key))

    async def _read_outcome(self, idempotency_key: str) -> Receipt | None:
        known = await self._known(idempotency_key)
        if known is None or known.receipt is not None:
            return _build_repeated_receipt(known)
        task = self._task_of(known)
        progress, _ = await self._look(known, task)
        if progress.state == "untouched" and task.repeatable:
            return None
        return await self._settle(known, task, None)

    async def execute(self, action: Action, idempotency_key: str) -> Receipt:
        """See the Executor port.

        Raises:
            ActionFailed: The action was refused, and it is certain that nothing was changed.
            OutcomeUnknown: It is not yet known whether the action ran. Call again with the same key to find out.
        """
        try:
            return await self._execute(action, idempotency_key)
        except CallFailed as error:
            raise OutcomeUnknown(str(error)) from error

    async def _execute(self, action: Action, idempotency_key: str) -> Receipt:
        known = await self._known(idempotency_key)
        if known is not None and known.action != action:
            raise ActionFailed(
                f"the key {idempotency_key!r} belongs to {known.action.name} of {known.action.target!r} with "
                f"{known.action.arguments}; use another key for {action.name} of {action.target!r}"
            )
        if repeated := _build_repeated_receipt(known):
            return repeated
        return await self._run_alone(self._lock_name(action, known), lambda: self._attempt(action, idempotency_key))

    async def _attempt(self, action: Action, idempotency_key: str) -> Receipt:
        known = await self._known(idempotency_key)
        if known is None:
            begun, known = await self._begin(action, idempotency_key)
            if begun.receipt is not None:
                return begun.receipt
            if known is None:
                return await self._act(begun, self._task_of(begun), begun.start, first=True)
        return _build_repeated_receipt(known) or await self._go_on(known)

    async def _begin(self, action: Action, key: str) -> tuple[Execution, Execution | None]:
        """Read the resource, compute its goal, and record both. A dry run ends with this step.

        Returns:
            The new execution, and any execution that another process started with the same key in the meantime. The
                latter takes precedence.
        """
        try:
            self._catalogue.check(action)
            undone = await self._undone(action, key)
        except OutOfBounds as error:
            raise ActionFailed.without_change(error) from error
        read_at = await self._clock.now()
        resource, task, start, goal, dry_run = await self._prepare(action, derive_idempotency_token(key), undone)
        execution = Execution(
            key=key,
            action=action,
            resource=resource,
            undoes=None if undone is None else undone.key,
            begun_at=await self._clock.now(),
            start={name: value for name, value in start.items() if name != "headway"},
            goal=goal,
            outcome="under_way",
            receipt=None,
        )
        if undone is not None:
            if ended := await self._nothing_to_undo(undone, execution, task):
                return ended, None
        elif dry_run:
            return await self._ended(execution, task, "dry_run", dry_run), None
        async with self._database.write() as unit:
            # The gate checks this too, but reading the resource may have taken a while since.
            stopped = describe_kill_switch_block(await read_kill_switch(unit))
            if stopped:
                raise ActionFailed.without_change(stopped)
            if (known := await unit.executions.begin(execution)) is None:
                deadline = execution.begun_at + timedelta(seconds=task.longest_wait())
                await take_resources(unit, self._list_changed_resources(execution), key, read_at, deadline)
            return execution, known

    async def _undone(self, action: Action, key: str) -> Execution | None:
        """Return the execution to undo if `key` ends with the `UNDO` suffix. Otherwise, return None.

        Raises:
            Impossible: There is nothing to undo, or `action` does not reverse the original action.
        """
        if not key.endswith(UNDO):
            return None
        try:
            first = await self._known(key.removesuffix(UNDO))
        except OutcomeUnknown as error:
            raise Impossible(str(error)) from error
        if first is None or first.outcome in ("dry_run", "under_way"):
            how = "nothing is recorded" if first is None else "only a dry run or an unfinished action is recorded"
            raise Impossible(f"there is nothing to undo: {how} under {key.removesuffix(UNDO)!r}")
        way_back = self._catalogue.undo(first.action)
        if way_back != action:
            raise Impossible(
                f"{action.name} of {action.target!r} with {action.arguments} does not undo what was done under "
                f"{first.key!r}; the catalogue says {way_back.arguments if way_back else 'that it cannot be undone'}"
            )
        return first

    async def _nothing_to_undo(self, first: Execution, undo: Execution, task: RunningOperation) -> Execution | None:
        """Complete the undo if the resource is already in its previous state. Return None if the undo still has to run.

        Raises:
            Impossible: Someone else changed the resource after the action, and the undo would overwrite their change.
        """
        if task.judged(undo.start, undo.goal, undo.start).state == "done":
            return await self._ended(undo, task, "applied", f"{undo.resource} was already in its previous state")
        left = task.judged(first.start, first.goal, undo.start)
        if left.state == "drifted":
            raise Impossible(
                f"someone else has changed {undo.resource} since the action ({left.detail}), so it was left as it is; "
                "a person must decide what to restore"
            )
        return None

    async def _go_on(self, execution: Execution) -> Receipt:
        """Continue an interrupted execution. Read the resource first, and repeat the call only if that is safe."""
        task = self._task_of(execution)
        read_at = await self._clock.now()
        progress, now = await self._look(execution, task)
        if progress.state == "untouched" and task.repeatable:
            if stopped := await self._explain_kill_switch():
                raise OutcomeUnknown(f"the action has had no visible effect and will not be retried, because {stopped}")
            deadline = await self._clock.now() + timedelta(seconds=task.longest_wait())
            await self._keep_resources(execution, read_at, deadline)
            return await self._act(execution, task, now, first=False)
        return await self._settle(execution, task, None)

    async def _act(self, execution: Execution, task: RunningOperation, now: JsonObject, *, first: bool) -> Receipt:
        """Make the call, then read the resource to determine the outcome."""
        try:
            request = await task.sent(now, execution.goal, derive_idempotency_token(execution.key))
        except CallFailed as error:
            if error.nothing_done and first:
                async with self._database.write() as unit:
                    await unit.executions.forget(execution.key)
                raise ActionFailed.without_change(error) from error
            log.warning(
                "key=<%s>, error=<%s> | the call's outcome is unclear, so the state is read", execution.key, error
            )
            return await self._settle(execution, task, error)
        return await self._settle(execution, task, None, f" (request {request})")

    async def _settle(
        self, execution: Execution, task: RunningOperation, failure: Exception | None, taken: str = ""
    ) -> Receipt:
        """Read the resource until the outcome is known, or until it has made no headway for the task's longest wait.

        Args:
            failure: The error from an API call that may or may not have been accepted, or None in all other cases.
            taken: Text that identifies the accepted request, or empty if no request is known to have been accepted.

        Raises:
            OutcomeUnknown, CallFailed: The call had no visible effect, or the resource cannot be read. Retry with the
                same key.
        """
        begun = await self._clock.now()
        patience = timedelta(seconds=task.longest_wait())
        deadline = begun + patience
        most_completed = 0
        visible_by = min(deadline, begun + TRACE_WITHIN)
        await self._keep_resources(execution, begun, deadline)
        while True:
            now = await self._clock.now()
            try:
                progress = await self._progress(execution, task)
            except CallFailed:  # A failed read counts as still working, except in the last attempt.
                if now >= deadline:
                    raise
                progress = Progress(state="working", detail="")
            if outcome := _final_outcome(progress, was_accepted=bool(taken)):
                ended, detail = outcome
                return await self._finish(execution, task, ended, f"{detail}{taken}")
            if progress.state == "untouched" and not taken and now >= visible_by:
                return await self._finish_without_effect(execution, task, progress, failure)
            if progress.headway.extends_wait(most_completed, now - begun):
                most_completed = max(most_completed, progress.headway.completed)
                deadline = now + patience
                await self._keep_resources(execution, now, deadline)
            if now >= deadline:
                detail = f"not finished after {(deadline - begun).total_seconds():.0f} s: {progress.detail}{taken}"
                return await self._finish(execution, task, progress.headway.outcome_after_wait, detail)
            await self._clock.advance_to(min(now + self._poll, deadline))

    async def _progress(self, execution: Execution, task: RunningOperation) -> Progress:
        """Read the resource's progress. Raises CallFailed."""
        progress, _ = await self._look(execution, task)
        return progress

    async def _finish_without_effect(
        self, execution: Execution, task: RunningOperation, progress: Progress, failure: Exception | None
    ) -> Receipt:
        """Record an unknown outcome for a call without a visible effect. Raise instead if it is safe to repeat."""
        if task.repeatable:
            raise failure or OutcomeUnknown(
                f"{execution.resource}: {progress.detail}; the action under {execution.key!r} has had no visible "
                "effect. Execute it again: that is safe here"
            )
        detail = f"it is unknown whether the action was applied, and it will not be retried: {progress.detail}"
        return await self._finish(execution, task, "unknown", f"{detail}; {failure or 'it was interrupted'}")

    async def _look(self, execution: Execution, task: RunningOperation) -> tuple[Progress, JsonObject]:
        try:
            now = await task.observed(derive_idempotency_token(execution.key), execution.goal)
        except Impossible as error:
            raise OutcomeUnknown(f"{execution.resource} was being changed by {execution.key!r}: {error}") from error
        return task.judged(execution.start, execution.goal, now), now

    async def _finish(self, execution: Execution, task: RunningOperation, ended: Ended, detail: str) -> Receipt:
        """Record the outcome. If another process has already recorded an outcome, return that receipt instead."""
        known = await self._ended(execution, task, ended, f"{execution.resource}: {detail}")
        if known.receipt is None:
            raise LookupError(f"the execution {execution.key!r} ended without a receipt")
        return known.receipt

    async def _ended(self, execution: Execution, task: RunningOperation, ended: Ended, detail: str) -> Execution:
        receipt = Receipt(
            idempotency_key=execution.key,
            action=execution.action,
            received_at=execution.begun_at,
            completed_at=await self._clock.now(),
            applied=ended == "applied",
            repeated=False,
            detail=f"{'half done, not undone: ' if ended == 'half_done' else ''}{hide_earlier_webhook_urls(detail)}",
            provenance=Provenance(kind="live", source=task.source()),
            ended=ended,
            output=await self._quote_output(execution, task) if ended in ("applied", "half_done", "refused") else "",
        )
        whole = execution.model_copy(update={"outcome": ended, "receipt": receipt})
        async with self._database.write() as unit:
            await unit.executions.begin(execution)
            return await unit.executions.finish(whole)

    async def _quote_output(self, execution: Execution, task: RunningOperation) -> str:
        """Return the `output` of a receipt. Raises CallFailed."""
        return ""

    async def _explain_kill_switch(self) -> str:
        """Return why the kill switch stops further calls, or an empty string while it is off."""
        async with self._database.read() as unit:
            return describe_kill_switch_block(await read_kill_switch(unit))

    async def _known(self, key: str) -> Execution | None:
        """Return the execution with this key, if there is one. Raises OutcomeUnknown if it cannot be decrypted."""
        async with self._database.read() as unit:
            known = await unit.executions.find(key)
        if known is not None and known.start == UNREADABLE_STATE:
            raise OutcomeUnknown(
                f"the earlier state of {known.resource} cannot be decrypted, because the installation's key has "
                "changed; check the resource yourself"
            )
        return known

    async def _run_alone[T](self, lock_name: str, attempt: Callable[[], Awaitable[T]]) -> T:
        """Repeat an attempt until no other action has its resource.

        Actions on one resource run one at a time, so that an action does not mistake another action's changes for its
        own. The lock puts those of this process in order. It is free during the pause, because the action that has the
        resource may have been interrupted, and needs the lock to finish.
        """
        while True:
            try:
                async with self._busy.setdefault(lock_name, asyncio.Lock()):
                    return await attempt()
            except ResourceBusy as reason:
                log.info("reason=<%s> | an action waits for another one", reason)
            await self._clock.advance_to(await self._clock.now() + self._poll)

    async def _keep_resources(self, execution: Execution, read_at: datetime, deadline: datetime) -> None:
        """Make sure that an action has its resources until a deadline. Raises ResourceBusy."""
        resources = self._list_changed_resources(execution)
        async with self._database.read() as unit:
            if await has_claims(unit, resources, execution.key, deadline):
                return
        async with self._database.write() as unit:
            await take_resources(unit, resources, execution.key, read_at, deadline)


def derive_idempotency_token(key: str) -> str:
    """Derive a UUID from an idempotency key. The same key always gives the same UUID."""
    return str(uuid5(_TOKENS, key))


def _final_outcome(progress: Progress, *, was_accepted: bool) -> tuple[Ended, str] | None:
    """Return how an action ended, with a description, or None if its progress can still change."""
    if progress.state == "done":
        return "applied", progress.detail
    if progress.state == "failed":
        return "half_done", f"it failed: {progress.detail}"
    if progress.state == "drifted":
        return "half_done" if was_accepted else "unknown", f"someone else changed it: {progress.detail}"
    return None


def _build_repeated_receipt(execution: Execution | None) -> Receipt | None:
    if execution is None or execution.receipt is None:
        return None
    return execution.receipt.model_copy(update={"repeated": True})


def get_numeric_argument(action: Action, name: str) -> float:
    """Return the value of a numeric argument.

    Raises:
        Impossible: The argument is missing or is not a number.
    """
    value: Argument | None = action.arguments.get(name)
    if value is None or isinstance(value, str):
        raise Impossible(f"{action.name}: {name} = {value!r} is not a number")
    return float(value)


def refuse_forward(action: Action) -> None:
    """Reject a rollback action whose direction is `forward`.

    That direction is valid only for undoing an earlier rollback.

    Raises:
        Impossible: the direction is forward.
    """
    if action.arguments.get("direction", "back") != "back":
        raise Impossible("a release is rolled forward only to undo a rollback, and none is recorded for it")


def require_action_mode(action: Action, wanted: str) -> None:
    """Reject an action unless its mode is `wanted`. The other mode is reserved for undoing the action.

    Raises:
        Impossible: The action's mode is not `wanted`.
    """
    if action.arguments.get("mode", wanted) != wanted:
        raise Impossible(f"{action.name} by {action.arguments['mode']!r} only undoes one, and none is recorded")
