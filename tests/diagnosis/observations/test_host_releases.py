"""A release on a host is the cause only if its service fails with it, and a full disk names its writer."""

import numpy as np
import pytest

from incident_commander.core.telemetry import Change, MetricSeries, Service, Topology, Window
from incident_commander.platforms.hosts.telemetry.changes import list_host_changes

from .test_hosts import NOW, at, diagnose, edit, errors, examined_file, host, stop

LINK = {"subject": "worker", "at": at(-60), "form": "link", "path": "/srv/w/current", "before": "r/1", "now": "r/2"}
CODE = LINK | {"form": "code", "path": "/srv/w", "previous_commit": "a" * 40, "commit": "b" * 40}
IMAGE = LINK | {"form": "image", "path": "worker", "before": "worker:1", "now": "worker:2"}
BUG = errors("worker", "KeyError: 'total'")
WRITER = {"pid": 4711, "started_at": at(-900), "program": "export.sh", "user": "ana"}


@pytest.mark.parametrize(
    ("release", "before", "command"),
    [
        (LINK, "r/1", "sudo ln -sfn -- r/1 /srv/w/current && sudo systemctl restart -- worker"),
        (CODE, "commit aaaaaaaaaaaa", ""),
        (IMAGE, "worker:1", ""),
    ],
    ids=["link", "code", "image"],
)
def test_a_release_with_new_errors_is_the_cause_and_names_the_version_before(release, before, command):
    cause = diagnose(host("worker", releases=[release]), logs=BUG).cause
    assert (cause.service, cause.defect.check, cause.defect.command) == ("worker", "released", command)
    assert f"from {before} to" in cause.defect.what
    assert before in cause.defect.fix


def test_a_release_that_does_not_start_is_not_cured_by_a_restart():
    worker = host("worker", {"state": "failed"}, releases=[LINK], service_events=[stop("worker", reason="exit-code 1")])
    defect = diagnose(worker).cause.defect
    assert (defect.check, defect.cures) == ("released", ())


@pytest.mark.parametrize(("release", "is_blamed"), [(IMAGE, True), (LINK, False)], ids=["new code", "old code"])
def test_a_kill_right_after_a_release_is_blamed_on_it_only_if_the_new_code_was_running(release, is_blamed):
    killed = [stop("worker", reason="signal SIGKILL")]
    cause = diagnose(host("worker", {"state": "failed"}, releases=[release], service_events=killed)).cause
    assert (cause.defect.check == "released") is is_blamed


@pytest.mark.parametrize(
    ("reason", "fault"),
    [("signal SIGKILL", "service_down"), ("signal SIGSEGV", "bad_deploy"), ("exit-code 1", "bad_deploy")],
)
def test_a_reported_deployment_explains_a_crash_but_is_only_a_suspect_for_a_kill(reason, fault):
    deployment = Change(at=at(-130), service="worker", kind="deploy", reference="1.1", summary="worker 1.1 is live")
    worker = host("worker", {"state": "failed"}, service_events=[stop("worker", reason=reason)])
    up = np.where(np.arange(-3600, 30, 10) < -56, 1.0, 0.0)
    instances = MetricSeries("worker", "instances", "count", at(-3600).timestamp() + 10.0 * np.arange(up.size), up)

    found = diagnose(worker, alerting="worker", changes=(deployment,), series=(instances,))

    assert (found.cause.fault, found.cause.change) == (fault, "1.1")
    assert found.title == (
        "worker is down after release 1.1" if fault == "service_down" else "release 1.1 broke worker"
    )


def test_a_harmless_release_is_only_listed():
    worker = host("worker", releases=[LINK])
    killed = host("postgres", {"state": "failed"}, service_events=[stop("postgres", reason="signal SIGKILL")])

    assert diagnose(worker).cause is None
    assert "ln -sfn" not in diagnose(worker).model_dump_json()
    found = diagnose(worker, killed, logs=errors("worker", "postgres: connection refused"))
    assert found.title == "postgres was killed by SIGKILL at 12:03 UTC"
    (change,) = list_host_changes([worker], Window(start=at(-3600), end=NOW))
    assert change.summary == "The symlink /srv/w/current of worker on app1 was switched from r/1 to r/2"


def test_the_probes_own_files_are_not_listed_as_changes():
    others = ["/etc/incident-commander/.env", "/etc/shop/probe.ini"]
    own = [
        "/etc/incident-commander/probe.ini",
        "/etc/incident-commander/probe.ini.suggested",
        "/etc/sudoers.d/incident-commander-probe",
        "/etc/systemd/system/incident-commander-probe.timer",
    ]
    worker = host("worker", file_changes=[edit("worker", subject=path, services=[]) for path in (*own, *others)])
    assert [change.files[0] for change in list_host_changes([worker], Window(start=at(-3600), end=NOW))] == others


@pytest.mark.parametrize(("alerting", "check"), [("worker", "released"), ("proxy", "down")])
def test_a_bad_release_and_an_unrelated_crash_each_explain_their_own_alert(alerting, check):
    killed = host("proxy", {"state": "failed"}, service_events=[stop("proxy", reason="signal SIGKILL")])
    services = tuple(Service(name=name, kind="api") for name in ("worker", "proxy"))
    topology = Topology(services=services).with_unknown_calls()
    cause = diagnose(host("worker", releases=[LINK]), killed, logs=BUG, topology=topology, alerting=alerting).cause
    assert (cause.service, cause.defect.check) == (alerting, check)


def test_the_crash_of_a_dependency_explains_an_exception_after_a_release():
    killed = host("postgres", {"state": "failed"}, service_events=[stop("postgres", reason="signal SIGKILL")])
    assert diagnose(host("worker", releases=[LINK]), killed, logs=BUG, alerting="worker").cause.service == "postgres"


def test_a_release_whose_range_begins_before_the_symptoms_is_no_response():
    cause = diagnose(host("worker", releases=[IMAGE | {"after": at(-70), "at": at(25)}]), logs=BUG).cause
    assert cause.defect.what.endswith("between 12:02:50 and 12:04:25 UTC.")


def test_a_package_of_another_name_is_blamed_if_the_service_runs_it():
    package = {"subject": "acme", "at": at(-60), "manager": "dpkg", "before": "1.0", "now": "2.0"}
    release = LINK | {"form": "package", "path": "acme", "before": "1.0", "now": "2.0"}
    cause = diagnose(host("worker", package_changes=[package], releases=[release]), logs=BUG).cause
    assert (cause.service, cause.defect.command) == ("worker", "sudo apt-get install --allow-downgrades acme=1.0")


@pytest.mark.parametrize(
    ("writer", "step", "command"),
    [
        (WRITER, "first stop the process 4711 (export.sh)", "sudo kill 4711 && sudo truncate --size=0 -- /srv/dump"),
        (WRITER | {"is_inferred": True}, "first confirm that the process 4711", "ps -o pid,user,lstart,args -p 4711"),
        (WRITER | {"service": "worker"}, "first stop worker from writing", "sudo du -xh --max-depth=1 -- /srv/dump"),
    ],
    ids=["stray", "probable", "service"],
)
def test_a_full_disk_names_its_writer_and_says_to_stop_it_first(writer, step, command):
    samples = [(at(-900).timestamp(), 4e8, 10), (at(-50).timestamp(), 1e9, 10), (NOW.timestamp(), 1e9, 10)]
    grown = [{"path": "/srv/dump", "bytes": 6 * 10**8, "writer": writer}]
    disk = {"mount": "/srv", "size_bytes": 10**9, "inodes": 1000, "samples": samples, "grown": grown}
    full = host("worker", disks=[disk], runaway_files=[examined_file("/srv/dump")])

    defect = diagnose(full, logs=errors("worker", "No space left on device")).cause.defect

    assert "by the process 4711 (export.sh, user ana, " in defect.what
    assert "started at 2026-03-02 11:49:00 UTC" in defect.what
    assert (defect.fix.startswith(f"On app1, {step}"), defect.command) == (True, command)
