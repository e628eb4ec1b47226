"""On-call routes that are saved through one worker process apply on all workers of the same database."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from incident_commander.bench.chaos.installation import Installation
from incident_commander.bench.chaos.servers import open_http_receiver
from tests.running import wait_until

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs", "forked_workers")]
PATH = "/api/on-call/routes"


@pytest.fixture(params=["sqlite", "postgresql"])
def site(request, tmp_path):
    with contextlib.ExitStack() as stack:
        site = Installation(stack, tmp_path, short=True)
        del site.settings["IC_NOTIFY_URLS"]
        if request.param == "postgresql":
            del site.settings["IC_DATA_DIR"]
            url = request.getfixturevalue("postgres").database()
            site.settings |= {"IC_DATABASE_URL": url, "IC_SECRET_KEY": "0123456789abcdef" * 4}
        yield site
        for worker in site.workers:
            worker.group.stop()


def test_a_change_through_one_worker_applies_on_the_other_which_refuses_an_outdated_edit(site):
    leader, follower = site.start(), site.start()
    inboxes = {"ana": [], "ben": [], "cleo": []}
    people = {
        name: {"notify": f"json://127.0.0.1:{site.stack.enter_context(open_http_receiver(inbox))}"}
        for name, inbox in inboxes.items()
    }

    def save(worker, revision, person):
        routes = {"people": people, "routes": [{"notify": person}]}
        return site.client.put(worker.url + PATH, json={"revision": revision, "routes": routes})

    def paged_for(name):
        return [person for person, inbox in inboxes.items() if name.encode() in b"".join(inbox)]

    def alert_pages(worker, name, person):
        alert = {"labels": {"alertname": name, "service": name, "env": name, "severity": "critical"}}
        site.client.post(f"{worker.url}/api/v2/alerts", json=[alert]).raise_for_status()
        wait_until(lambda: person in paged_for(name), 30, f"a page about {name} for {person}")

    for revision, (editor, other, person) in enumerate([(leader, follower, "ana"), (follower, leader, "ben")]):
        saved = save(editor, revision, person).raise_for_status().json()
        # The alerts come first, because reading the routes would make the other worker load them. The leader checks
        # for changes once a second, so the first alert may also page the person of the previous routes.
        alert_pages(other, f"AtOnce{revision}", person)
        alert_pages(other, f"Later{revision}", person)
        assert paged_for(f"Later{revision}") == [person]
        outdated = save(other, revision, "cleo")
        assert (outdated.status_code, outdated.json()["error"]["field"]) == (409, "revision")
        saved.pop("warnings", None)  # only the response to the change says who would be paged about open incidents
        assert site.client.get(other.url + PATH).json() == saved

    with ThreadPoolExecutor() as pool:
        answers = list(pool.map(save, (leader, follower), (2, 2), ("ana", "cleo")))
    accepted, refused = sorted(answers, key=lambda answer: answer.status_code)
    assert (accepted.status_code, refused.status_code) == (200, 409)
    stored = {key: value for key, value in accepted.json().items() if key != "warnings"}
    assert [site.client.get(each.url + PATH).json() for each in site.workers] == [stored] * 2

    save(leader, 3, "ben").raise_for_status()
    leader.group.stop()
    alert_pages(follower, "AfterTheStop", "ben")
    assert paged_for("AfterTheStop") == ["ben"]
