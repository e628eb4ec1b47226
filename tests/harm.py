"""Checks the marks `succeeds` and `refuses`, with which a test says that it runs an action or sees it refused.

`tests/architecture/test_harm.py` requires both marks in CI for every action of every platform.
"""

import pytest

MARKS = ("succeeds", "refuses")


def list_claims(item):
    """Return what a test's marks say about it, as texts such as "succeeds hosts restart"."""
    marks = (mark for mark in item.iter_markers() if mark.name in MARKS)
    return {f"{mark.name} {mark.args[0]} {action}" for mark in marks for action in mark.args[1:]}


def pytest_addoption(parser):
    parser.addoption("--list-actions", action="store_true", help="List the actions that the selected tests cover.")


def pytest_configure(config):
    config.addinivalue_line("markers", "succeeds(platform, *actions): the test runs these actions successfully")
    config.addinivalue_line("markers", "refuses(platform, *actions): the test sees these actions refused")


def pytest_report_collectionfinish(config, items):
    if not config.getoption("list_actions"):
        return []
    running = (item for item in items if not any(map(item.get_closest_marker, ("skip", "xfail"))))
    return sorted({claim for item in running for claim in list_claims(item)})


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    claims, seen = list_claims(item), set()
    if not claims:
        return (yield)
    with pytest.MonkeyPatch.context() as patch:
        watch_executors(patch, seen)
        watch_probes(patch, seen)
        result = yield
    if unseen := claims - seen:
        pytest.fail(f"The test is marked with what did not happen: {', '.join(sorted(unseen))}.", pytrace=False)
    return result


def watch_executors(patch, seen):
    from incident_commander.core.ports import ActionFailed
    from incident_commander.fixes.journal import JournalExecutor

    execute = JournalExecutor.execute

    async def execute_and_note(executor, action, key):
        platform = type(executor).__module__.split(".")[2]
        try:
            receipt = await execute(executor, action, key)
        except ActionFailed:
            seen.add(f"refuses {platform} {action.name}")
            raise
        if receipt.applied:
            seen.add(f"succeeds {platform} {action.name}")
        return receipt

    patch.setattr(JournalExecutor, "execute", execute_and_note)


def watch_probes(patch, seen):
    from incident_commander.platforms.hosts.client.client import ProbeClient, ProbeFailed

    act, status, operations = ProbeClient.act, ProbeClient.status, {}

    async def act_and_note(client, request):
        operations.setdefault(request["token"], request["operation"])
        try:
            return await act(client, request)
        except ProbeFailed as failure:
            if failure.nothing_done:
                seen.add(f"refuses hosts {request['operation']}")
            raise

    async def read_and_note(client, token):
        answer = await status(client, token)
        if answer.state == "done":
            seen.add(f"succeeds hosts {operations.get(token)}")
        return answer

    patch.setattr(ProbeClient, "act", act_and_note)
    patch.setattr(ProbeClient, "status", read_and_note)
