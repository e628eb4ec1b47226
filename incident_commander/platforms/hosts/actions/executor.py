"""Runs journaled actions on the hosts of the hosts file."""

from collections.abc import Iterable
from datetime import timedelta

from incident_commander.core.fixes.action_names import HOST_ACTIONS
from incident_commander.core.fixes.execution import Execution
from incident_commander.core.fixes.lasting import LastingChange
from incident_commander.core.fixes.live_actions import explain_missing_live
from incident_commander.core.fixes.plan import Action, Ended, Plan, Receipt
from incident_commander.core.fixes.policy import FixPlace
from incident_commander.core.ports import ActionFailed, CallFailed, Clock
from incident_commander.core.store import Database
from incident_commander.core.texts.wording import add_full_stop, describe_action, join_sentences, join_with_and
from incident_commander.diagnosis.words import quote_log_message
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.fixes.journal import (
    POLL,
    JournalExecutor,
    OutsideChange,
    Prepared,
    Progress,
    RunningOperation,
    derive_idempotency_token,
)

from ..client.client import Fleet, ListedHost
from ..client.failures import REPLACE_LOST_KEY
from ..client.hosts_file import HostsFile
from ..fixes import HostFixes
from ..places import build_host_place, build_live_name, name_step_subject, predict_host_place
from .kinds.apply_patch import list_patched_paths
from .lasting_changes import build_lasting_change
from .operation import HostRollout, Statuses
from .outside_changes import list_outside_changes
from .states import HISTORY
from .written import WrittenHostAction
from .written_rollout import WrittenRollout

_PREFIX = "host "


class HostExecutor(JournalExecutor):
    """Implements the Executor port for actions whose plan names their hosts. Creating it makes no network call."""

    section = "hosts"
    acts_on_hosts = True

    def __init__(
        self,
        fleet: Fleet,
        catalogue: Catalogue,
        database: Database,
        clock: Clock,
        poll: timedelta = POLL,
        *,
        file: HostsFile | None = None,
    ) -> None:
        super().__init__(catalogue, database, clock, poll)
        self._fleet = fleet
        self._file = file or HostsFile()

    def offers(self, action: Action) -> bool:
        """Return whether the action names its hosts. Each host decides for itself when the action runs."""
        return bool(action.hosts) and action.name in HOST_ACTIONS

    async def explain_not_live(self, action: Action) -> str:
        hosts = [host for host in await self._fleet.hosts() if host.name in action.host_names]
        settings = []
        if any(host.has_lost_key for host in hosts):
            settings.append(f"This server has no key for actions, so {REPLACE_LOST_KEY}.")
        elif without_key := [host.name for host in hosts if not host.can_act]:
            settings.append(
                f"To allow fixes on {join_with_and(without_key)}, "
                "set `act_key` under [ssh], or `act = true` under [[ec2]], in IC_HOSTS_FILE."
            )
        return join_sentences(*settings, self._advise_live(action, self._explain_dry_run(action, hosts)))

    def list_places(self, plan: Plan) -> tuple[FixPlace, ...]:
        if (action := plan.action) is None or not self.offers(action):
            return ()
        places = (
            predict_host_place(self._file, step.host, name_step_subject(action.name, step)) for step in action.hosts
        )
        return tuple(dict.fromkeys(places))

    async def look_up_places(self, action: Action) -> tuple[FixPlace, ...]:
        hosts = {host.name: host for host in await self._fleet.hosts()}
        if missing := [name for name in action.host_names if name not in hosts]:
            raise ActionFailed.without_change(f"no connected account lists {join_with_and(missing)} now")
        places = (build_host_place(hosts[step.host], name_step_subject(action.name, step)) for step in action.hosts)
        return tuple(dict.fromkeys(places))

    def owns(self, resource: str) -> bool:
        return resource.startswith(_PREFIX)

    def irreversible(self, action: Action) -> bool:
        self._require_offered(action)
        return not self._catalogue.is_reversible(action)

    def _explain_dry_run(self, action: Action, hosts: Iterable[ListedHost]) -> str:
        for host in hosts:
            subjects = (name_step_subject(action.name, step) for step in action.hosts if step.host == host.name)
            names = dict.fromkeys(build_live_name(host, subject) for subject in subjects)
            if missing := explain_missing_live(
                action.name, names, host.live, self._file.live_only_for, "IC_HOSTS_FILE"
            ):
                return missing
        return ""

    def _require_offered(self, action: Action) -> None:
        if not self.offers(action):
            raise ActionFailed(
                f"no host is known to allow {action.name} for {action.target}; see the host probe's policy"
            )

    def _lock_name(self, action: Action, known: Execution | None) -> str:
        return _resource_of(action)

    def _list_changed_resources(self, execution: Execution) -> tuple[str, ...]:
        return tuple(_PREFIX + name for name in execution.action.host_names)

    async def _prepare(self, action: Action, token: str, undone: Execution | None) -> Prepared:
        """Ask all hosts whether they would run the action, so that it does not begin if one of them refuses."""
        self._require_offered(action)
        task = self._create_rollout(action)
        try:
            not_live = self._explain_dry_run(action, await task.hosts())
            start = await task.observed(token, None)
            await task.rehearse(start, token)
        except CallFailed as error:
            raise ActionFailed.without_change(error) from error
        dry_run = self._describe_dry_run(action, f"{describe_action(action)}. Each host allows this", not_live)
        return Prepared(_resource_of(action), task, start, {}, dry_run)

    async def _find_outside_change(self, execution: Execution) -> OutsideChange | None:
        """Read the hosts' reports, because a probe's status of an action stays the same once the action is done."""
        changes: list[OutsideChange] = []
        for step, host in zip(execution.action.hosts, await self._task_of(execution).hosts(), strict=True):
            age = await self._clock.now() - execution.begun_at
            report = await host.probe.report(execution.begun_at - HISTORY)  # The host's clock may be behind.
            changes += list_outside_changes(step, report, report.now - age, list_patched_paths(execution.action))
        return changes[-1] if changes else None

    async def _read_lasting_change(self, execution: Execution) -> LastingChange | None:
        kind = HostFixes().list_actions()[execution.action.name]
        if not kind.can_be_overwritten or execution.outcome != "applied" or execution.undoes:
            return None
        parts = await self._task_of(execution).read_lasting_changes(derive_idempotency_token(execution.key))
        return build_lasting_change(parts) if parts else None

    def _task_of(self, execution: Execution) -> HostRollout:
        return self._create_rollout(execution.action)

    def _create_rollout(self, action: Action) -> HostRollout:
        kind = HostFixes().list_actions()[action.name]
        if isinstance(kind, WrittenHostAction):
            return WrittenRollout(action, self._fleet, kind, self._database)
        return kind.create_operation(action, self._fleet)

    async def _progress(self, execution: Execution, task: RunningOperation) -> Progress:
        """Read the action's progress, and go on to the next host once the previous one is done."""
        progress, now = await self._look(execution, task)
        await self._confirm_step(execution, Statuses.model_validate(now))
        if progress.state != "working" or Statuses.model_validate(now).next_position is None:
            return progress
        if reason := await self._why_not_continue(execution, task):
            return Progress(state="failed", detail=f"{progress.detail} {reason}")
        try:
            await task.sent(now, execution.goal, derive_idempotency_token(execution.key))
        except CallFailed as error:
            # If the request may have arrived, the next reading shows whether it has to be repeated.
            detail = f"{progress.detail} {add_full_stop(str(error))}"
            return Progress(state="failed" if error.nothing_done else "working", detail=detail)
        return progress

    async def _confirm_step(self, execution: Execution, statuses: Statuses) -> None:
        """Confirm the step that waits for that, unless the kill switch is on. Its host then reverts it."""
        if statuses.unconfirmed_position is None:
            return
        if await self._explain_kill_switch():
            return
        await self._task_of(execution).confirm(statuses.unconfirmed_position, derive_idempotency_token(execution.key))

    async def _why_not_continue(self, execution: Execution, task: RunningOperation) -> str:
        if stopped := await self._explain_kill_switch():
            return f"The other hosts were left as they are, because {stopped}."
        if await self._clock.now() - execution.begun_at > timedelta(seconds=task.longest_wait()):
            return "The other hosts were left as they are, because the action was interrupted for too long."
        return ""

    async def _finish(self, execution: Execution, task: RunningOperation, ended: Ended, detail: str) -> Receipt:
        """Record the outcome. If the first host is as it was before, the action has changed nothing."""
        if ended == "half_done":
            progress, now = await self._look(execution, task)
            if Statuses.model_validate(now).changed_nothing:
                ended, detail = "refused", detail.replace(f"it failed: {progress.detail}", progress.detail)
        return await super()._finish(execution, task, ended, detail)

    async def _quote_output(self, execution: Execution, task: RunningOperation) -> str:
        if execution.action.written_fix is None:
            return ""
        try:
            _, now = await self._look(execution, task)
        except CallFailed:  # The outcome is already known, and matters more.
            return "The output could not be read from the host."
        output = "".join(status.output for status in Statuses.model_validate(now).steps)
        service = execution.action.target
        subject = "The check or the start of" if list_patched_paths(execution.action) else "The command for"
        return output and f"{subject} {service} logged {quote_log_message(output, source=service)}."


def _resource_of(action: Action) -> str:
    return _PREFIX + ", ".join(action.host_names)
