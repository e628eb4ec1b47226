"""Runs the steps of one action on their hosts, one after another."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from datetime import timedelta

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.fixes.plan import Action, HostStep
from incident_commander.core.hosts import ActionStatus, FixedResource, LastingAnswer
from incident_commander.core.texts.wording import add_full_stop, format_as_one_line
from incident_commander.fixes.journal import Impossible, Progress, derive_idempotency_token

from ..client.client import Fleet, ListedHost, ProbeFailed
from ..client.failures import REPLACE_LOST_KEY

MAX_SECONDS_PER_HOST = 900.0
"""How long one step may take. The probe allows five minutes each for a check, a reload, and a reload after a revert."""
REQUEST_LIFE = timedelta(minutes=2)
"""A host refuses a request that arrives later than this. It allows for the queue of Systems Manager."""
MAX_DETAIL_CHARACTERS = 800
"""How much of a host's own words a receipt quotes."""

_FAILED = ("reverted", "failed", "interrupted")


class Statuses(Value):
    """The status of each step of an action, as its host reports it."""

    steps: tuple[ActionStatus, ...]

    @property
    def next_position(self) -> int | None:
        """The position of the step that may start now, because all earlier ones are done. None if there is none."""
        for position, status in enumerate(self.steps):
            if status.state != "done":
                return position if status.state == "unknown" else None
        return None

    @property
    def unconfirmed_position(self) -> int | None:
        """The position of the step that its host will revert unless it is confirmed. None if there is none."""
        return next((position for position, status in enumerate(self.steps) if status.awaits_confirmation), None)

    @property
    def changed_nothing(self) -> bool:
        """Whether it is certain that every host is as it was before."""
        return all(status.state in ("unknown", "reverted") for status in self.steps)


class HostRollout:
    """The operation of an action on hosts. It implements `RunningOperation`.

    Each step has a token of its own. A probe runs a token at most once, so any request can be repeated.
    """

    repeatable = True

    def __init__(self, action: Action, fleet: Fleet, build_request: Callable[[Action, HostStep], JsonObject]) -> None:
        self._action = action
        self._fleet = fleet
        self._build_request = build_request

    def longest_wait(self) -> float:
        return MAX_SECONDS_PER_HOST * len(self._action.hosts)

    def source(self) -> str:
        return "host probe"

    async def hosts(self) -> list[ListedHost]:
        """Return the host of each step. Raises Impossible unless all are listed, and can be asked to act."""
        listed = {host.name: host for host in await self._fleet.hosts()}
        for step in self._action.hosts:
            if step.host not in listed:
                raise Impossible(f"the host {step.host!r} is not among the hosts of IC_HOSTS_FILE")
            if listed[step.host].has_lost_key:
                raise Impossible(f"this server has no key for actions on {step.host}; {REPLACE_LOST_KEY}")
            if not listed[step.host].can_act:
                raise Impossible(f"IC_HOSTS_FILE has no key or document for actions on {step.host}")
        return [listed[step.host] for step in self._action.hosts]

    async def observed(self, token: str, goal: JsonObject | None) -> JsonObject:
        """Return the `Statuses` of the action."""

        async def status_of(position: int, host: ListedHost) -> ActionStatus:
            return await _naming(host, host.probe.status(self._derive_step_token(token, position)))

        steps = await asyncio.gather(*(status_of(*each) for each in enumerate(await self.hosts())))
        return Statuses(steps=tuple(steps)).model_dump(mode="json")

    def judged(self, start: JsonObject, goal: JsonObject, now: JsonObject) -> Progress:
        statuses = Statuses.model_validate(now).steps
        states = {status.state for status in statuses}
        detail = _describe_steps(self._action.hosts, statuses)
        if states == {"unknown"}:
            return Progress(state="untouched", detail=detail)
        if states == {"done"}:
            return Progress(state="done", detail=detail)
        return Progress(state="working" if states.isdisjoint(_FAILED) else "failed", detail=detail)

    async def rehearse(self, now: JsonObject, token: str) -> None:
        """Ask every host whether it would run its step. Raises ProbeFailed if one would not."""
        statuses = Statuses.model_validate(now).steps
        await asyncio.gather(*(self._send(*each, token, dry_run=True) for each in enumerate(statuses)))

    async def sent(self, now: JsonObject, goal: JsonObject, token: str) -> str:
        """Start the next step, and return its token."""
        statuses = Statuses.model_validate(now)
        position = statuses.next_position
        if position is None:
            return token
        await self._send(position, statuses.steps[position], token, dry_run=False)
        return self._derive_step_token(token, position)

    async def confirm(self, position: int, token: str) -> None:
        """Let a step keep its change. That this request arrives shows that the change has not locked the server out."""
        host = (await self.hosts())[position]
        await _naming(host, host.probe.confirm(self._derive_step_token(token, position)))

    async def read_lasting_changes(self, token: str) -> list[tuple[HostStep, FixedResource]]:
        """Return the present state of each package and managed file that a step has changed, with that step."""

        async def read_step(position: int, host: ListedHost) -> LastingAnswer:
            return await _naming(host, host.probe.read_lasting_changes(self._derive_step_token(token, position)))

        requests = (read_step(position, host) for position, host in enumerate(await self.hosts()))
        answers = zip(self._action.hosts, await asyncio.gather(*requests), strict=True)
        return [(step, resource) for step, answer in answers for resource in answer.resources]

    async def _send(self, position: int, status: ActionStatus, token: str, *, dry_run: bool) -> None:
        step, host = self._action.hosts[position], (await self.hosts())[position]
        request: JsonObject = {
            "operation": self._action.name,
            "token": self._derive_step_token(token, position),
            "service": step.unit,
            "expires_at": (status.now + REQUEST_LIFE).timestamp(),  # on the host's clock, which may differ from ours
            "dry_run": dry_run,
            **await self._build_fields(step, dry_run=dry_run),
        }
        if status.accepts_others and not step.is_undo:  # The probe has its own record of what an undo reverses.
            on_host = (other for other in self._action.also_touches if other.host == step.host)
            of_steps = {
                other.unit: True for other in self._action.hosts if other.host == step.host and other.unit != step.unit
            }
            request["others"] = {**of_steps, **{other.unit: other.is_restarted for other in on_host}}
        await _naming(host, host.probe.act(request))

    def _derive_step_token(self, token: str, position: int) -> str:
        """Return the token of a step. Joined steps share that of the first one, and so its request and its status."""
        steps = self._action.hosts
        first = next((index for index, step in enumerate(steps) if step.is_joined_with(steps[position])), position)
        return derive_idempotency_token(f"{token}/{first}")

    async def _build_fields(self, step: HostStep, *, dry_run: bool) -> JsonObject:
        return self._build_request(self._action, step)


async def _naming[Result](host: ListedHost, request: Awaitable[Result]) -> Result:
    """Await a request to a host. If it fails, add the host's name and the remedy to the error."""
    try:
        return await request
    except ProbeFailed as error:
        reason = f"{host.name}: {format_as_one_line(str(error), MAX_DETAIL_CHARACTERS).rstrip('.')}; {error.remedy}"
        raise ProbeFailed(reason, error.remedy, nothing_done=error.nothing_done) from error


def _describe_steps(steps: Sequence[HostStep], statuses: Sequence[ActionStatus]) -> str:
    has_one_host = len({step.host for step in steps}) == 1  # The receipt already begins with its name.
    sentences = []
    for step, status in zip(steps, statuses, strict=True):
        if status.state == "unknown":
            sentences.append(f"Nothing was started on {step.host}.")
        elif status.state == "running":
            sentences.append(f"The action is still running on {step.host}.")
        else:
            detail = add_full_stop(format_as_one_line(status.detail, MAX_DETAIL_CHARACTERS))
            sentences.append(detail if has_one_host else f"On {step.host}: {detail}")
    return " ".join(dict.fromkeys(sentences))
