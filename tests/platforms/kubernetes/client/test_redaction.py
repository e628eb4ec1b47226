"""A redacted state keeps what the checks need, and nothing that could be a secret."""

import pickle
from datetime import UTC, datetime

import pytest

from incident_commander.core.kubernetes import KINDS, ClusterState, KubernetesEvent, Pod, StoredRevision, Workload
from incident_commander.core.kubernetes.revisions import RESTARTED, is_same_release
from incident_commander.platforms.kubernetes.client.redaction import redact_cluster_state
from incident_commander.platforms.kubernetes.client.variables import Redactor, extract_public_value


def state_of(*documents):
    objects = {}
    for each in documents:
        objects.setdefault(each["kind"], []).append(KINDS[each["kind"]].type.model_validate(each))
    return ClusterState("", datetime(2026, 1, 1, tzinfo=UTC), objects)


def template(password="hunter2-one", argument="--token=hunter2-arg", **annotations):
    container = {
        "name": "app",
        "image": "registry.example/checkout:1",
        "args": [argument],
        "env": [
            {"name": "PORT", "value": "8080"},
            {"name": "APP", "value": "checkout"},
            {"name": "DB_PASSWORD", "value": password},
            {"name": "DB_URL", "value": "postgres://shop:hunter2-url@db:5432/hunter2-path"},
            {"name": "KEY_SECRET_NAME", "value": "signing"},
            {"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "signing", "key": "key"}}},
        ],
        "readinessProbe": {
            "httpGet": {"path": "/up?k=hunter2-query", "httpHeaders": [{"name": "X", "value": "hunter2-header"}]}
        },
    }
    return {"metadata": {"annotations": {"note": "hunter2-note", **annotations}}, "spec": {"containers": [container]}}


def owned(kind, name, by="Deployment", owner="checkout", **fields):
    owners = [{"kind": by, "name": owner, "controller": True}]
    return {"kind": kind, **fields, "metadata": {"name": name, "namespace": "shop", "ownerReferences": owners}}


def test_no_secret_is_left_anywhere_in_a_state():
    applied = {"kubectl.kubernetes.io/last-applied-configuration": "hunter2-applied"}
    metadata = {"name": "checkout", "namespace": "shop", "annotations": applied}
    ended = {"name": "app", "lastState": {"terminated": {"message": "login with hunter2-one failed"}}}
    said = 'checkout: Get "http://10.0.0.1/up?k=hunter2-query": KEY=hunter2-unknown, secret "signing" not found'
    state = state_of(
        {"kind": "Deployment", "metadata": metadata, "spec": {"template": template()}},
        {"kind": "Job", "metadata": metadata, "spec": {"template": template()}},
        owned("ControllerRevision", "checkout-1", data={"spec": {"template": template()}}),
        owned("ControllerRevision", "other-1", data={"spec": "hunter2-data"}),
        owned("Pod", "checkout-0", "StatefulSet", **template(), status={"containerStatuses": [ended]}),
        {
            "kind": "Event",
            "metadata": {},
            "involvedObject": {"namespace": "shop", "name": "checkout-0"},
            "message": said,
        },
    )
    assert state.of(Workload)[0].template.main.name == "app"  # fills the cache that a copy would keep

    clean = redact_cluster_state(state)

    assert b"hunter2" not in pickle.dumps(clean.of(Workload) + clean.of(Pod))
    assert "hunter2" not in repr(clean.objects)
    values = [each.value for each in clean.of(Pod)[0].main.env]
    assert values == ["8080", "[hidden]", "[hidden]", "postgres://[hidden]@db:5432/[hidden]", "[hidden]", ""]
    assert clean.of(KubernetesEvent)[0].message.startswith("checkout: Get")
    assert clean.of(KubernetesEvent)[0].message.endswith('secret "signing" not found')
    assert redact_cluster_state(clean).objects == clean.objects


def test_a_revision_that_changes_only_hidden_values_is_not_taken_for_a_restart():
    templates = template(), template(**{RESTARTED: "today"}), template("hunter2-two"), template(argument="-v")
    sets = (owned("ReplicaSet", f"checkout-{n}", spec={"template": each}) for n, each in enumerate(templates))

    first, *later = redact_cluster_state(state_of(*sets)).of(StoredRevision)

    assert [is_same_release(first.spec.template, each.spec.template) for each in later] == [True, False, False]
    assert [first.spec.pod.main.env == each.spec.pod.main.env for each in later] == [True, False, True]


@pytest.mark.parametrize(
    ("name", "value", "shown"),
    [
        ("CACHE", "redis:6379", "redis:6379"),
        ("AUTH_SERVICE_ADDR", "auth:80", "auth:80"),
        ("DB_HOST", "db.data.svc", "db.data.svc"),
        ("PEERS", "a:9092,b:9092", "a:9092,b:9092"),
        ("SEARCH", "http://a:9200/,http://b:9200", "http://a:9200/,http://b:9200"),
        ("DB", "jdbc:mysql://db:3306/shop?password=x", "jdbc:mysql://db:3306/[hidden]"),
        ("DB", "jdbc:sqlserver://db:1433;password=x", "jdbc:sqlserver://db:1433/[hidden]"),
        ("DB", "mongodb://me:p@ss@a:1,b:2/shop", "mongodb://[hidden]@a:1,b:2/[hidden]"),
        ("CACHE", "redis:6379,hunter2", "redis:6379/[hidden]"),
        ("DB_URL", "postgres://me:12/34@db:5432", ""),
        ("PASSWORD", "admin:1234", ""),
        ("LOGIN", "admin:1234", ""),
        ("GREETING", "hunter2", ""),
        ("EMAIL_ADDRESS", "ann@example.com", ""),
    ],
)
def test_of_an_address_only_scheme_host_and_port_are_shown(name, value, shown):
    assert extract_public_value(name, value) == shown
    assert extract_public_value(name, shown) == shown


def test_options_that_hold_secrets_are_hidden_in_logs():
    line = "started with --dbpass a1b2c3 --port 8080 --api-token=d4e5f6 --no-password --verbose"
    assert (
        Redactor(())(line) == "started with --dbpass [hidden] --port 8080 --api-token=[hidden] --no-password --verbose"
    )


def test_a_state_reaches_a_worker_whole_and_is_unpickled_there_only_once():
    state = redact_cluster_state(
        state_of(*(owned("Pod", f"checkout-{n}", "StatefulSet", **template()) for n in range(2)))
    )

    first, second = (pickle.loads(pickle.dumps(state)) for _ in range(2))

    assert (first.objects, first.at, first is second) == (state.objects, state.at, True)
    assert first.of(Pod)[0].main.env is first.of(Pod)[1].main.env
