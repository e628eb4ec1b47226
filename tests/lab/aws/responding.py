"""Takes an account's alarms to a voted plan in this process, which costs much less than starting a server.

The clock jumps to the first alert and then to each follow-up. At each of these times, the product receives the events
until then, and decides for itself which incidents to investigate.
"""

import asyncio
import os
from collections import deque
from contextlib import asynccontextmanager, contextmanager
from dataclasses import replace
from functools import partial
from unittest.mock import patch

from incident_commander.core.base import get_utc_now
from incident_commander.core.llm.investigation import SuggestedCause
from incident_commander.incidents.follow_up import FollowUp
from incident_commander.incidents.model.follow_up import is_wanted
from incident_commander.incidents.model.written_fixes import IncidentWriting
from incident_commander.incidents.recheck import Recheck
from incident_commander.incidents.stage_context import load_record
from incident_commander.platforms.aws.telemetry.place import LIMITS
from incident_commander.server.composition.environments import build_environments
from incident_commander.server.composition.models import build_models
from incident_commander.server.composition.response import build_response
from tests.lab.cause_line import write_cause_line

from ..connected import OnlyGiven
from ..in_process import Directly, InThisProcess, foundation, logged_errors
from .clock import settable_clock
from .reading import accepted, credentials_of

FILES = ("IC_DATA_DIR", "IC_RESOURCES_FILE", "IC_TOPOLOGY_FILE")
"""The server's settings that are used. Without the policy file, no plan waits for an approval, and none runs."""
MODEL_POLL_SECONDS = 1.0
SLOW_DOWN_FACTOR = 100
"""How much slower time passes for the product, so that a busy machine gets the same answers as an idle one."""


async def looks_at(account, variables, times):
    """Return the open incidents at each time, in the form that `judging.py` reads, and the most calls of a diagnosis.

    Args:
        variables: The environment variables that a server for this account would get.
    """
    looks = []
    with _longer_timeouts():
        async with serving(account, variables, times[0]) as (server, clock):
            clock.slow_down(SLOW_DOWN_FACTOR)
            for at in times:
                clock.set(at)
                looks.append(await server.look())
    return looks, server.most_calls


@asynccontextmanager
async def serving(account, variables, start, **more_settings):
    """Yield a new server for an account, and the clock, which is set to `start`."""
    files = {name.removeprefix("IC_").lower(): variables[name] for name in FILES if name in variables}
    regions = {"aws_regions": (account.region,)} if "IC_AWS_REGIONS" in variables else {}
    settings = OnlyGiven(**files, **regions, **more_settings, cache_dir=f"{files['data_dir']}/cache")
    with (
        patch.dict(os.environ, credentials_of(account)),
        _without_overhead(account.model_loader),
        settable_clock() as clock,
    ):
        clock.set(start)
        async with foundation(settings, get_utc_now, InThisProcess(1)) as base:
            server = _Server(account, base)
            try:
                yield server, clock
            finally:
                await server.close()


class _Server:
    """The services that take an alarm to a proposed action.

    Attributes:
        most_calls: The most AWS calls that one investigation or one check for changes has made.
    """

    def __init__(self, account, base):
        environments = build_environments(base, None, None, frozenset())
        self._models = build_models(base)
        response = build_response(base, environments, self._models, base.settings.memory)
        self._run_model_queue = partial(self._models.run_queue, response.stages, environments)
        self._account, self._database, self._intake = account, base.database, response.intake
        self._environments, self._stages = environments, response.stages
        self._fix_services = base.database, base.analysts, base.catalogue
        self._connections = environments.connections
        self._lifecycle = Directly(base.database, environments, response.stages)
        self._recheck = Recheck(response.stages, environments)
        self._follow_up = FollowUp(base.database, self._queue, changed=self._change)
        self._follow_up.open()
        self._waiting, self._received, self.most_calls = deque(), set(), 0

    async def look(self):
        """Read the inventory as a server's timer does, receive the new events, and run the investigations due."""
        with logged_errors() as errors:
            await self._connections.sources.refresh()
            await self._connections.check()
            await self._receive()
            await self._follow_up.look()
            while self._waiting:
                await self._counting(self._lifecycle.investigate(*self._waiting.popleft()))
                await self._follow_up.look()
        errors.check()
        return [_as_json(record) for record in await self._records()]

    async def ask_model(self):
        """Run the model's queue, and return the first investigation of each open incident, or None if it has none."""
        await self._models.live.prepare()
        queue = asyncio.create_task(self._run_model_queue())
        try:
            with logged_errors() as errors:
                while any(map(_awaits_model, records := await self._records())):
                    errors.check()
                    await asyncio.wait([queue], timeout=MODEL_POLL_SECONDS)
                    if queue.done():
                        queue.result()
        finally:
            queue.cancel()
            await asyncio.wait([queue])
        return [next(iter(record.model_investigations), None) for record in records]

    async def list_offers(self, service, fault):
        """Return the fixes that a model could choose from in the open incidents, if it blamed a component."""
        cause = SuggestedCause(service=service, role="cause", fault=fault, explanation="")
        environment, offers = await self._environments.environment(None), []
        for record in await self._records():
            case = await self._stages.case_at(record, environment, get_utc_now())
            writing = IncidentWriting(*self._fix_services, case, environment)
            offers += (await writing.list_actions({0: cause}, lambda _: False)).fixes
        return offers

    async def _records(self):
        async with self._database.read() as unit:
            incidents = sorted(await unit.incidents.all(), key=lambda each: each.opened_at)
        return [await load_record(self._database, each.id) for each in incidents if each.status != "closed"]

    async def close(self):
        self._models.live.close()
        self._follow_up.close()
        await self._connections.close()

    async def _receive(self):
        events = [each for each in self._account.due_events() if each["id"] not in self._received]
        self._received.update(each["id"] for each in events)
        for parsed in accepted(events, get_utc_now()):
            if parsed.alerts:
                await self._intake.accept(parsed.alerts)
            if parsed.changes:
                await self._intake.record_changes(parsed.changes)

    async def _queue(self, incident_id, round):
        self._waiting.append((incident_id, round))

    async def _change(self, incident_id):
        return await self._counting(self._recheck.change(incident_id))

    async def _counting(self, work):
        before = self._account.calls.total()
        result = await work
        self.most_calls = max(self.most_calls, self._account.calls.total() - before)
        return result


def _awaits_model(record):
    investigations = record.model_investigations
    return not investigations[0].ended if investigations else is_wanted(record)


@contextmanager
def _without_overhead(loader):
    """Do not wait for AWS's rate limits or before a retry, and parse botocore's service models once for all runs."""
    with (
        patch("incident_commander.platforms.aws.telemetry.source.Pacer", lambda: lambda **_: None),
        patch("botocore.retries.standard.ExponentialBackoff.delay_amount", lambda self, context: 0),
        patch("botocore.session.create_loader", lambda search_path: loader),
    ):
        yield


@contextmanager
def _longer_timeouts():
    """Wait for the emulator on a busy machine. After a timeout, the product would answer without that call's data."""
    timeout = asyncio.timeout
    limits = replace(
        LIMITS,
        connect_seconds=LIMITS.connect_seconds * SLOW_DOWN_FACTOR,
        read_seconds=LIMITS.read_seconds * SLOW_DOWN_FACTOR,
    )
    with (
        patch("asyncio.timeout", lambda seconds: timeout(seconds and seconds * SLOW_DOWN_FACTOR)),
        patch("incident_commander.platforms.aws.telemetry.source.LIMITS", limits),
    ):
        yield


def _as_json(record):
    events = [{"kind": each.kind, "payload": each.payload} for each in record.events]
    notification = {"kind": "update.published", "payload": {"body": write_cause_line(record)}}
    return {
        "diagnosis": record.diagnosis and record.diagnosis.model_dump(mode="json"),
        "events": [*events, notification],
        "certificates": [
            {"certificate": {"plan_digest": plan.digest}, "plan": plan.model_dump(mode="json")} for plan in record.plans
        ],
    }
