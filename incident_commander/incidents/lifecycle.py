"""Runs the stages of an investigation as one durable workflow, which resumes where it stopped after a crash."""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Coroutine
from contextvars import Context
from datetime import UTC, datetime, timedelta
from functools import partial

from dbos import DBOS, StepOptions
from dbos import error as dbos_error
from opentelemetry.trace import NoOpTracer, Tracer
from pydantic import TypeAdapter

from incident_commander.core.base import Digest, IncidentId, RunId
from incident_commander.core.demo import WAS_RESET
from incident_commander.core.fixes.approval_options import find_agents_option
from incident_commander.core.fixes.plan import ApprovalAnswer
from incident_commander.core.incident import Stage, is_risk_fix_id
from incident_commander.core.ports import Environment, Environments
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.core.texts.wording import format_duration

from .ending import RESPONSE_FAILED
from .fixing.present_rights import explain_withdrawn_right
from .follow_up import is_due
from .last_check import read_late_check_time
from .risks.stages import RiskStages, explain_settled_risk
from .stage_context import ANSWERED, Next, StageContext, load_record, open_context
from .stages import MAX_VOTING_ROUNDS, Stages
from .workflows.encryption import EncryptingSerializer
from .workflows.engine import Engine
from .workflows.instruments import measure_stage, open_investigation_span
from .workflows.interruptions import Interruptions
from .workflows.queue import InvestigationQueue

log = logging.getLogger(__name__)

WORKFLOW_VERSION = "4"
"""Increase this when the order of steps changes, because the engine resumes only workflows of its own version."""

StageWork = Callable[[StageContext], Awaitable[Next]]

_BEFORE_ACTING: tuple[Stage, ...] = ("detect", "diagnose", "predict", "propose", "deliberate", "authorise")

_ANALYSIS: tuple[Stage, ...] = ("diagnose", "predict", "propose", "deliberate")
"""The stages that wait before they start if a more urgent incident is being investigated.

Stages after the vote never wait, because the ballots could expire in the meantime.
"""

_SKIPPED_FOR_ORDER: tuple[Stage, ...] = ("diagnose", "predict", "propose")
"""The stages that an order makes unnecessary. Their steps remain, because the engine replays steps by position."""
_INTERRUPTED_BY_ORDER: tuple[Stage, ...] = ("detect", *_SKIPPED_FOR_ORDER, "deliberate")

MAX_TURN_SECONDS = 120.0
"""How long an investigation may occupy a slot in the queue.

After this time it continues without a slot, so that a stuck investigation cannot block the others.
"""

_LISTEN = timedelta(minutes=1)
"""How often to check whether a pending approval is still needed. The check stores nothing."""
_DURABLE_WAIT = timedelta(hours=1)
"""The timeout of one durable wait in the workflow engine.

A longer wait consists of several such waits, and the engine stores three rows for each of them.
"""
_RETRIES = StepOptions(retries_allowed=True, max_attempts=3, interval_seconds=1.0, backoff_rate=2.0)
_PERSISTENT_RETRIES = StepOptions(retries_allowed=True, max_attempts=16, interval_seconds=1.0, backoff_rate=2.0)
"""The options for retrying a step for about four hours, with at most an hour between attempts.

If the step still fails, its workflow is restarted.
"""


class Lifecycle:
    """Runs the response to each incident, and each demo run, as a durable workflow.

    Workflows run only on the leader. Starting a workflow on another worker has no effect, because the leader finds the
    pending work in the database and starts the workflow itself.

    Args:
        pace: A function that may slow down a stage so that a person can follow it. It is called with the stage's
            context and part once the stage has begun.
    """

    def __init__(
        self,
        database: Database,
        environments: Environments,
        stages: Stages,
        practise: Callable[[RunId], Awaitable[None]],
        workflow_database_url: str = "",
        queue: InvestigationQueue | None = None,
        pace: Callable[[StageContext, str], Awaitable[StageContext]] | None = None,
    ) -> None:
        self.queue = InvestigationQueue(1) if queue is None else queue
        self.engine = Engine(workflow_database_url, EncryptingSerializer(lambda: database.cipher), database.activity)
        self.tracer: Tracer = NoOpTracer()
        self._database = database
        self._environments = environments
        self._stages = stages
        self._practise = practise
        self._pace = pace
        self._respond_workflow: Callable[[str, int], Coroutine[None, None, None]] | None = None
        self._practise_workflow: Callable[[str], Coroutine[None, None, None]] | None = None
        self._restarted: frozenset[str] = frozenset()
        self._turns: dict[tuple[IncidentId, int], asyncio.Event] = {}
        self._interruptions = Interruptions()
        self._acting_in: dict[tuple[IncidentId, int], Environment] = {}

    @contextlib.asynccontextmanager
    async def running(self, system_database_url: str, executor_id: str) -> AsyncIterator[None]:
        """Launch the workflow engine in this event loop. The engine first resumes any interrupted workflows.

        On exit, running workflows are cancelled and release their database connections; the next process resumes them.

        Args:
            executor_id: The identifier of this launch of the engine, which is stored with each workflow.
        """
        if self._respond_workflow is None:
            self._respond_workflow = DBOS.workflow(name="respond")(self._respond_durably())
            self._practise_workflow = DBOS.workflow(name="practise")(self._practise_durably())
        self.engine.url, self._restarted = system_database_url, frozenset()
        async with self.engine.running(executor_id, WORKFLOW_VERSION, self._postponed):
            yield

    async def respond(self, incident_id: IncidentId, round: int = 1) -> None:
        """Start an investigation of an incident and the response to it. Repeating the call has no effect.

        Args:
            round: The round of voting that the investigation begins with.
        """
        await self.engine.start(self._respond_workflow, _workflow_id(incident_id, round), incident_id, round)

    async def take_turn(self, incident_id: IncidentId, round: int) -> None:
        """Start an investigation like `respond`. If it holds a slot in the queue, wait until it releases that slot.

        An investigation holds its slot until it ends, waits for an approval or begins to act.
        """
        if incident_id not in self.queue:
            return await self.respond(incident_id, round)
        over = self._turns[incident_id, round] = asyncio.Event()
        try:
            if await self.engine.start(self._respond_workflow, _workflow_id(incident_id, round), incident_id, round):
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(over.wait(), MAX_TURN_SECONDS)
        finally:
            del self._turns[incident_id, round]

    async def hurry_to_order(self, incident_id: IncidentId, round: int) -> None:
        """Start an investigation that has an order to run, or else end whatever it is analysing or waiting for."""
        self.queue.promote(incident_id)
        self._interruptions.interrupt(incident_id)
        await self.respond(incident_id, round)
        if find_agents_option(await load_record(self._database, incident_id)) is not None:
            await self.engine.send(_workflow_id(incident_id, round), "", topic="approval")

    async def practise(self, run: RunId) -> None:
        """Start a demo run. Starting it again has no effect."""
        await self.engine.start(self._practise_workflow, f"practise/{run}", run)

    async def take_up(self) -> None:
        """Start any missing workflows for demo runs and their incidents after a crash or a failed start.

        `FollowUp` does the same for real incidents.
        """
        async with self._database.read() as unit:
            runs = [run.id for run in await unit.practice.active()]
            incidents = [incident.id for incident in await unit.incidents.unfinished(practice=True)]
        for incident_id in incidents:
            if incident_id not in self._restarted:
                await self.respond(incident_id)
        for run_id in runs:
            if run_id not in self._restarted:
                await self.practise(run_id)
        self._restarted = frozenset[str](incidents) | frozenset[str](runs)

    async def answer_approval(self, incident_id: IncidentId, answer: ApprovalAnswer) -> None:
        """Send a person's answer to the investigation that is waiting for it. Without one, nothing is sent."""
        record = await load_record(self._database, incident_id)
        if record.is_between_investigations:
            return
        workflow = _workflow_id(incident_id, record.investigations[-1])
        await self.engine.send(workflow, answer.model_dump_json(), topic="approval")

    def _end_turn(self, incident_id: IncidentId, first_round: int) -> None:
        if over := self._turns.get((incident_id, first_round)):
            over.set()

    async def _postponed(self, workflows: Collection[str]) -> list[str]:
        """Return the interrupted investigations that should go back into the queue instead of resuming immediately.

        The ledger shows which of their stages have already run. An investigation is excluded if it might have received
        a person's answer or might have an action to verify.
        """
        incidents = {name: IncidentId(name.split("/")[1]) for name in workflows if name.startswith("respond/")}
        async with self._database.read() as unit:
            analysed = await unit.backlog.only_analysed(set(incidents.values()))
        return [name for name, incident_id in incidents.items() if incident_id in analysed]

    def _respond_durably(self) -> Callable[[str, int], Coroutine[None, None, None]]:
        async def respond(incident_id: str, round: int) -> None:
            try:
                with self.engine.supervise_workflow(), open_investigation_span(self.tracer, incident_id, round):
                    await self.investigate(IncidentId(incident_id), round)
            finally:
                self._end_turn(IncidentId(incident_id), round)

        return respond

    def _practise_durably(self) -> Callable[[str], Coroutine[None, None, None]]:
        async def practise(run: str) -> None:
            with self.engine.supervise_workflow():
                await self._durably(
                    {**_RETRIES, "name": self._practise.__qualname__}, partial(self._practise, RunId(run))
                )

        return practise

    async def investigate(self, incident_id: IncidentId, first_round: int) -> None:
        """Run the stages of one investigation in order. This is the body of its workflow."""
        stages = self._stages_of(incident_id)
        last_update: StageWork = stages.communicate
        try:
            await self._decide_and_act(incident_id, first_round)
        except dbos_error.DBOSMaxStepRetriesExceeded as error:
            log.error("incident=<%s>, error=<%s> | response failed, escalating to a person", incident_id, error)
            last_update = partial(stages.give_up, reason=_why(error))
        last: tuple[tuple[Stage, StageWork], ...] = (("communicate", last_update), ("learn", stages.learn))
        for stage, work in last:
            try:
                following = await self._step(incident_id, stage, work, first_round)
            except dbos_error.DBOSMaxStepRetriesExceeded as error:
                log.error("incident=<%s>, stage=<%s>, error=<%s> | stage skipped", incident_id, stage, error)
                skip_stage = partial(_skip_stage, reason=_why(error))
                following = await self._step(incident_id, stage, skip_stage, first_round, options=_PERSISTENT_RETRIES)
            if following == "stop":
                return

    def _stages_of(self, incident_id: IncidentId) -> Stages:
        return RiskStages.of(self._stages) if is_risk_fix_id(incident_id) else self._stages

    async def _decide_and_act(self, incident_id: IncidentId, first_round: int) -> None:
        stages = self._stages_of(incident_id)
        before: tuple[tuple[Stage, StageWork], ...] = (
            ("detect", stages.detect),
            ("diagnose", stages.diagnose),
            ("predict", stages.predict),
            ("propose", stages.propose),
        )
        for stage, work in before:
            if await self._step(incident_id, stage, work, first_round) == "stop":
                return
        if not await self._decide(incident_id, first_round):
            return
        self._end_turn(incident_id, first_round)
        after: tuple[tuple[Stage, StageWork], ...] = (("execute", stages.execute), ("verify", stages.verify))
        try:
            for stage, work in after:
                if await self._step(incident_id, stage, work, first_round) == "stop":
                    return
        finally:
            self._acting_in.pop((incident_id, first_round), None)

    async def _decide(self, incident_id: IncidentId, first_round: int) -> bool:
        """Run rounds of voting. Return True once a certified plan may run, or False if there is nothing to do."""
        stages = self._stages_of(incident_id)
        for round in range(first_round, first_round + MAX_VOTING_ROUNDS):
            following = await self._step(incident_id, "deliberate", stages.deliberate, round)
            if following == "go_on":
                following = await self._step(incident_id, "authorise", stages.authorise, round)
            if following == "ask":
                self._end_turn(incident_id, first_round)
                answer = await self._await_answer(incident_id, round)
                work = partial(stages.answered, answer=answer)
                following = await self._step(incident_id, "authorise", work, round, part=ANSWERED)
            if following != "again":
                return following == "go_on"
        raise AssertionError(f"the last of {MAX_VOTING_ROUNDS} rounds asked for another")

    async def _await_answer(self, incident_id: IncidentId, round: int) -> ApprovalAnswer:
        """Wait durably until a person approves or denies this round's plan, or approval is no longer needed."""
        asked = await self._durably({"name": f"approval asked/{round}"}, partial(self._asked, incident_id))
        found: list[str] = []
        watching = self._until_not_needed(incident_id, DBOS.workflow_id or "", found)
        watch = asyncio.create_task(watching, context=Context())  # no part of the workflow, so not recorded

        async def why_not_needed() -> str:
            return found[0] if found else await self._why_not_needed(incident_id)

        try:
            while True:
                message = await DBOS.recv_async("approval", timeout_seconds=_DURABLE_WAIT.total_seconds())
                answer = ApprovalAnswer.model_validate_json(message) if message else None
                if answer is None:
                    if not_needed := await self._durably({"name": "approval due"}, why_not_needed):
                        break
                elif answer.plan in (None, asked):
                    return answer
                else:
                    log.warning("incident=<%s>, plan=<%s> | ignored an answer for this plan", incident_id, answer.plan)
        finally:
            watch.cancel()
        return await DBOS.run_step_async({"name": "approval expired"}, self._expired, asked, not_needed)

    async def _until_not_needed(self, incident_id: IncidentId, workflow: str, found: list[str]) -> None:
        """Wait until a pending approval is no longer needed.

        Then append the reason to `found`, and wake the workflow by sending it an empty message.
        """
        while True:
            await asyncio.sleep(_LISTEN.total_seconds())
            try:
                # Compare with the clock instead of counting waits: nothing is counted while the process is down.
                if reason := await self._why_not_needed(incident_id):
                    found.append(reason)
                    return await self.engine.send(workflow, "", topic="approval")
            except Exception:
                log.exception("incident=<%s> | the pending approval could not be checked", incident_id)

    async def _asked(self, incident_id: IncidentId) -> Digest | None:
        request = (await load_record(self._database, incident_id)).request
        return request.plan if request else None

    async def _why_not_needed(self, incident_id: IncidentId) -> str:
        """Return why the approval is no longer needed, or an empty string if it is still needed."""
        record = await load_record(self._database, incident_id)
        if record.request is None or record.request.expires_at <= datetime.now(UTC):
            return f"Nobody answered within {format_duration(self._stages.approval_wait.total_seconds())}."
        if not record.incident.traits.followed_up:
            return await explain_settled_risk(self._database, record.incident)
        if order := record.waiting_order(datetime.now(UTC)):
            return order.announcement
        if record.incident.status != "awaiting_approval" or record.waiting_undo:
            return "The incident no longer waits for this approval."
        async with self._database.read() as unit:
            if not record.incident.held_open and not await unit.alerts.any_firing(incident_id):
                return "All alerts have cleared."
            late_at = await read_late_check_time(unit, incident_id)
        environment = await self._environments.environment(record.incident.practice_run)
        if reason := await explain_withdrawn_right(self._database, self._stages.gate, record, environment):
            return reason
        asked_at = record.of_kind("approval.requested")[-1].recorded_at
        may_have_late_records = late_at is not None and late_at <= self._database.now()
        if not may_have_late_records and not is_due(asked_at, datetime.now(UTC) - _LISTEN, datetime.now(UTC)):
            return ""
        return await self._stages.other_cause(record, environment)

    async def _expired(self, plan: Digest | None, reason: str) -> ApprovalAnswer:
        return ApprovalAnswer(
            answer="expired",
            by="response",
            reason=reason,
            answered_at=datetime.now(UTC),
            plan=plan,
        )

    async def _step(
        self,
        incident_id: IncidentId,
        stage: Stage,
        work: StageWork,
        round: int,
        part: str = "",
        options: StepOptions = _RETRIES,
    ) -> Next:
        """Run a stage as a durable step. A stage that finished before the process died is not run again."""

        async def run() -> Next:
            if stage in _ANALYSIS:
                await self.queue.make_way(incident_id)
            record = await load_record(self._database, incident_id)
            is_ordered = record.is_following_order(self._database.now())
            if settled := _find_settled_result(record, stage, round, is_ordered=is_ordered):
                return settled
            context = await open_context(self._database, self._environments, record, stage, round, part)
            self._keep_acting_environment(context)
            if self._pace is not None:
                context = await self._pace(context, part)
            following = await self._work(context, work, is_ordered=is_ordered)
            if following is None:
                return await run()
            if following == "ask":
                await context.flush()
            else:
                await context.finish(following)
            return following

        name = f"{stage}/{round}{part}" if round > 1 else stage + part
        return await self._durably({**options, "name": name}, run)

    def _keep_acting_environment(self, context: StageContext) -> None:
        """Have a fix verified and undone where it began, even if the configuration changes meanwhile."""
        if context.stage in ("execute", "verify") and context.environment.find_successor is not None:
            context.environment = self._acting_in.setdefault((context.incident.id, context.round), context.environment)

    async def _work(self, context: StageContext, work: StageWork, *, is_ordered: bool) -> Next | None:
        """Do a stage's work if it is still needed. Return None if an order interrupted it."""
        incident_id, stage = context.incident.id, context.stage
        if stage not in ("communicate", "learn") and await context.environment.is_shut_down():
            return await _close(self._database, context)
        if _is_before_action(context.record, stage):  # A started action is always completed.
            if request := context.record.waiting_undo:
                return await self._stages.undo_on_request(context, request)
            if context.incident.traits.staffed and context.incident.ended_at is not None:
                return "stop"
        if is_ordered and stage in _SKIPPED_FOR_ORDER:
            return "go_on"
        with measure_stage(self.tracer, incident_id, stage):
            if is_ordered or stage not in _INTERRUPTED_BY_ORDER:
                return await work(context)
            return await self._interruptions.run(incident_id, work(context))

    async def _durably[T](self, options: StepOptions, work: Callable[[], Awaitable[T]]) -> T:
        """Run a step and record its result. A database outage does not count against the step's attempts."""

        async def step() -> T:
            return await retry_during_outage(work)

        return await DBOS.run_step_async(options, step)


def _find_settled_result(record: IncidentRecord, stage: Stage, round: int, *, is_ordered: bool) -> Next | None:
    """Return the result of a stage that has finished, or that need not begin because of an order. Otherwise, None."""
    if (finished := record.stage_event("stage.finished", stage, round)) is not None:
        return TypeAdapter[Next](Next).validate_python(finished.payload["next"])
    is_skipped = is_ordered and stage in _SKIPPED_FOR_ORDER and not record.stage_event("stage.started", stage, round)
    return "go_on" if is_skipped else None


def _why(error: dbos_error.DBOSMaxStepRetriesExceeded) -> str:
    """Describe a step that failed on every attempt.

    The engine's error gives only the number of attempts, so the last attempt's exception is appended to it.
    """
    last = f": {type(error.errors[-1]).__name__}: {error.errors[-1]}" if error.errors else ""
    return f"{error}{last}"


async def _close(database: Database, context: StageContext) -> Next:
    """Close an incident whose environment was shut down. Its alerts expire, because their sender is gone."""
    now = await context.environment.clock.now()
    async with database.write() as unit:
        for stored in await unit.alerts.firing_of(context.incident.id):
            endpoints = tuple(each.updated({"status": "expired"}) for each in stored.doors)
            await unit.alerts.save(
                stored.alert.updated({"status": "expired", "ends_at": now}), context.incident.id, endpoints
            )
    await context.set_status("closed", WAS_RESET, "practice_reset")
    return "stop"


def _is_before_action(record: IncidentRecord, stage: Stage) -> bool:
    """Return whether the investigation has not requested an action yet, but may still do so."""
    not_begun = stage == "execute" and record.newest_investigation.latest("action.requested") is None
    return not_begun or stage in _BEFORE_ACTING


async def _skip_stage(context: StageContext, reason: str) -> Next:
    """End a stage that failed on every attempt and note the error on the timeline, so that the incident continues."""
    if context.incident.ended_at is None:
        await context.set_status("escalated", f"{RESPONSE_FAILED} {reason}"[:500], "response_failed")
    context.error = reason[:500]
    return "stop" if context.stage == "communicate" and context.environment.traits.followed_up else "go_on"


def _workflow_id(incident_id: IncidentId, round: int) -> str:
    return f"respond/{incident_id}" if round == 1 else f"respond/{incident_id}/{round}"
