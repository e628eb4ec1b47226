"""Only one action changes a resource at a time, whichever workers run them, and even if one of them dies."""

import asyncio
from datetime import timedelta

import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.core.ports import ActionFailed, CallFailed
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.journal import Headway, JournalExecutor, Prepared, Progress
from tests.core.store.databases import NOON, opened

WAIT_SECONDS = 600


class Service:
    """A service whose restarts end when the test says so. It is also the clock, which only the test moves."""

    kind = "wall"

    def __init__(self):
        self.at, self.started, self.finished, self.replaced_pods = NOON, 0, 0, 0
        self.sleepers = asyncio.Queue()

    async def now(self):
        return self.at

    async def advance_to(self, moment):
        woken = asyncio.Event()
        self.sleepers.put_nowait(woken)
        await woken.wait()

    async def start(self, work):
        """Start an action, and return its task with the event that ends its first pause."""
        return asyncio.create_task(work), await self.sleepers.get()

    async def wake(self, pause):
        """Let an action run until it pauses again."""
        pause.set()
        return await self.sleepers.get()


class Worker(JournalExecutor):
    """Restarts the service. It is its own operation."""

    repeatable = True
    offers = owns = irreversible = explain_not_live = None

    def __init__(self, database, service):
        super().__init__(load_catalogue(), database, service, timedelta(seconds=5))
        self.service, self.after_reading, self.before_sending = service, None, None

    def restart(self, key, target="orders"):
        return self.execute(Action(name="restart", target=target, arguments={}), key)

    def _lock_name(self, action, known):
        return action.target

    async def _prepare(self, action, token, undone):
        start = await self.observed(token, None)
        if (interruption := self.after_reading) is not None:
            self.after_reading = None
            await interruption()
        return Prepared(action.target, self, start, {"started": start["started"] + 1}, "")

    def _task_of(self, execution):
        return self

    def longest_wait(self):
        return WAIT_SECONDS

    def source(self):
        return "a test"

    async def observed(self, token, goal):
        return {"started": self.service.started, "finished": self.service.finished}

    def judged(self, start, goal, now):
        if now["started"] < goal["started"]:
            return Progress(state="untouched", detail="")
        state = "done" if now["finished"] >= goal["started"] else "working"
        return Progress(state=state, detail="", headway=Headway(completed=self.service.replaced_pods))

    async def sent(self, now, goal, token):
        if self.before_sending:
            await self.before_sending()
        self.service.started += 1
        return token


@pytest.fixture
async def workers(home):
    """Two workers, which share only what is stored."""
    service = Service()
    async with opened(home) as one, opened(home) as other:
        yield service, Worker(one, service), Worker(other, service)


async def kill(task):
    task.cancel()
    await asyncio.wait([task])


async def test_an_action_waits_for_that_of_another_worker(workers):
    service, one, other = workers
    first, first_pause = await service.start(one.restart("a"))
    second, second_pause = await service.start(other.restart("b"))
    assert service.started == 1
    service.finished = 1
    first_pause.set()
    assert (await first).applied
    second_pause = await service.wake(second_pause)
    assert service.started == 2
    service.finished = 2
    second_pause.set()
    assert (await second).applied


async def test_an_action_on_another_resource_does_not_wait(workers):
    service, one, other = workers
    first, _ = await service.start(one.restart("a"))
    second, _ = await service.start(other.restart("b", "billing"))
    assert service.started == 2
    await kill(first), await kill(second)


async def test_after_a_crash_the_interrupted_action_finishes_before_the_next_begins(workers):
    service, one, other = workers
    await kill((await service.start(one.restart("a")))[0])
    second, pause = await service.start(other.restart("b"))
    assert service.started == 1
    service.finished = 1
    assert (await other.received("a")).applied
    await service.wake(pause)
    assert service.started == 2
    await kill(second)


async def test_an_action_that_nobody_resumes_does_not_block_the_resource_for_ever(workers):
    service, one, other = workers
    await kill((await service.start(one.restart("a")))[0])
    service.at += timedelta(seconds=WAIT_SECONDS)
    second, pause = await service.start(other.restart("b"))
    assert service.started == 1
    service.at += timedelta(minutes=5)
    await service.wake(pause)
    assert service.started == 2
    await kill(second)


async def test_an_action_keeps_its_resource_for_as_long_as_it_makes_headway(workers):
    service, one, other = workers
    first, pause = await service.start(one.restart("a"))
    for _ in range(3):
        service.at += timedelta(seconds=WAIT_SECONDS - 1)
        service.replaced_pods += 1
        pause = await service.wake(pause)
    second, _ = await service.start(other.restart("b"))
    assert service.started == 1
    await kill(first), await kill(second)


async def test_a_late_retry_waits_for_the_action_that_has_taken_over(workers):
    service, one, other = workers
    one.before_sending = lambda: service.advance_to(None)
    await kill((await service.start(one.restart("a")))[0])
    service.at += timedelta(hours=1)
    other.before_sending, one.before_sending = one.before_sending, None
    second, _ = await service.start(other.restart("b"))
    retry, _ = await service.start(one.restart("a"))
    assert service.started == 0
    await kill(second), await kill(retry)


async def test_a_resource_is_read_again_if_another_action_ran_in_between(workers):
    service, one, other = workers

    async def restart_meanwhile():
        first, pause = await service.start(one.restart("a"))
        service.finished, service.at = 1, service.at + timedelta(seconds=30)
        pause.set()
        await first
        has_run.set()

    has_run, other.after_reading = asyncio.Event(), restart_meanwhile
    second = asyncio.create_task(other.restart("b"))
    await has_run.wait()
    pause = asyncio.create_task(service.sleepers.get())
    await asyncio.wait([second, pause], return_when=asyncio.FIRST_COMPLETED)
    assert not second.done(), "it took the first restart for its own"
    await service.wake(pause.result())
    assert service.started == 2
    await kill(second)


async def test_a_refused_call_frees_the_resource(workers):
    service, one, other = workers

    async def refuse():
        error = CallFailed("it is denied")
        error.nothing_done = True
        raise error

    one.before_sending = refuse
    with pytest.raises(ActionFailed):
        await one.restart("a")
    second, _ = await service.start(other.restart("b"))
    assert service.started == 1
    await kill(second)
