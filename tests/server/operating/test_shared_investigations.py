"""Real workers on one PostgreSQL database share investigations, whichever of them is frozen, killed or unfit."""

import contextlib
import os
import re
import signal
from datetime import timedelta

import psycopg
import pytest

from incident_commander.bench.chaos.installation import Installation
from incident_commander.bench.chaos.servers import NotInstalled
from incident_commander.bench.performance.growth import open_growth_prometheus
from incident_commander.bench.performance.investigations import (
    _DOUBLED,
    FINISHED_QUERY,
    SERVICES,
    build_alert,
    open_delaying_proxy,
)
from incident_commander.core.base import get_utc_now
from incident_commander.incidents.spreading.follower import PART
from tests.running import wait_until

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("external_programs", "forked_workers")]
PATIENCE = 120


@pytest.fixture
def site(tmp_path, postgres):
    with contextlib.ExitStack() as stack:
        site = Installation(stack, tmp_path, short=True)
        del site.settings["IC_DATA_DIR"]
        site.database_url = postgres.database()
        site.settings |= {"IC_DATABASE_URL": site.database_url, "IC_SECRET_KEY": "0123456789abcdef" * 4}
        site.settings |= {"IC_CONCURRENT_INVESTIGATIONS": "1", "IC_RISK_SCAN_MINUTES": "0"}
        yield site


def count(site, query):
    """The result of a query, or 0 while DBOS is still creating its tables."""
    with psycopg.connect(site.database_url) as connection, contextlib.suppress(psycopg.ProgrammingError):
        return connection.execute(query).fetchone()[0]
    return 0


def readings(site, status="%"):
    return count(
        site, f"SELECT count(*) FROM dbos_queue.workflow_status WHERE name = 'read' AND status LIKE '{status}'"
    )


def beat(site):
    """The number of the newest offer of a slot."""
    offers = "dbos_queue.workflow_status WHERE name = 'offer' AND attributes ->> 'slots' = '1'"
    return count(site, f"SELECT coalesce(max((attributes ->> 'beat')::int), 0) FROM {offers}")


def wait_until_leader_sees_offer(site):
    """Count from the newest offer of a slot, because the beat also advances while a follower offers none."""
    since = wait_until(lambda: beat(site), PATIENCE, "an offer of a slot")
    wait_until(lambda: beat(site) > since + 4, PATIENCE, "an offer that the leader has seen")


def outcomes(site, leader, outcome):
    found = re.search(
        rf'ic_shared_readings_total{{outcome="{outcome}"}} (\d+)', site.client.get(leader.url + "/metrics").text
    )
    return int(found[1]) if found else 0


def test_nothing_is_lost_or_doubled_when_a_follower_freezes_and_then_the_leader_dies(site, tmp_path):
    began = get_utc_now() - timedelta(minutes=15)
    try:
        prometheus = site.stack.enter_context(open_growth_prometheus(tmp_path, SERVICES[:3], began, timedelta(hours=1)))
    except NotInstalled as error:
        pytest.skip(str(error))
    site.settings["IC_PROMETHEUS_URL"] = site.stack.enter_context(open_delaying_proxy(prometheus))
    leader, follower = site.start(), site.start()

    def open_incidents(first, last):
        wait_until_leader_sees_offer(site)
        site.post("/api/alerts/alertmanager", {"alerts": [build_alert(number, began) for number in range(first, last)]})
        wait_until(lambda: readings(site, "PENDING"), PATIENCE, "a reading on the follower")

    open_incidents(0, 2)
    os.killpg(follower.group.pid, signal.SIGSTOP)
    wait_until(lambda: count(site, FINISHED_QUERY) == 2, PATIENCE, "the leader to take the work back")
    assert outcomes(site, leader, "taken_back") >= 1
    os.killpg(follower.group.pid, signal.SIGCONT)

    open_incidents(2, 4)
    wait_until(lambda: count(site, FINISHED_QUERY) == 4, PATIENCE, "the investigations after the freeze")
    assert outcomes(site, leader, "delivered") >= 1
    wait_until(lambda: readings(site) == 0, PATIENCE, "an empty queue")
    assert count(site, "SELECT count(DISTINCT executor_id) FROM dbos.workflow_status") == 1

    open_incidents(4, 7)
    leader.group.kill()
    wait_until(lambda: count(site, FINISHED_QUERY) == 7, PATIENCE, "the new leader to finish the work")
    assert count(site, _DOUBLED) == 0
    wait_until(lambda: readings(site) == 0, PATIENCE, "the new leader to delete the old readings")


def start_with_and_without_logs(site, tmp_path, order):
    for name in ("with", "without"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "topology.toml").write_text('[services.shop]\nlogs = ["shop.log"]\n')
    (tmp_path / "with" / "shop.log").write_text(f"{get_utc_now().isoformat()} INFO started\n")
    return [site.start(variables={"IC_TOPOLOGY_FILE": str(tmp_path / name / "topology.toml")}) for name in order]


def test_a_leader_without_the_log_files_leaves_the_diagnosis_to_a_follower(site, tmp_path):
    leader, _ = start_with_and_without_logs(site, tmp_path, ("without", "with"))
    wait_until_leader_sees_offer(site)
    site.post("/api/alerts/alertmanager", {"alerts": [build_alert(0, get_utc_now())]})
    wait_until(lambda: count(site, FINISHED_QUERY) == 1, PATIENCE, "the investigation")
    assert outcomes(site, leader, "delivered") == 1
    diagnoses = "SELECT count(*) FROM ledger_events WHERE kind = 'diagnosis.made' AND payload NOT LIKE '%shop.log%'"
    assert count(site, diagnoses) == 1


def test_a_follower_without_the_log_files_offers_no_slot_and_says_why(site, tmp_path):
    start_with_and_without_logs(site, tmp_path, ("with", "without"))

    def explanation():
        rows = site.get("/health").json()["dependencies"]
        return next((row["detail"] for row in rows if (row["name"], row["state"]) == (PART, "degraded")), "")

    detail = wait_until(explanation, PATIENCE, "a row in /health")
    assert "takes no investigations" in detail
    assert "shop.log" in detail
    assert beat(site) == 0
