"""A cluster dump gives the same state in every form that kubectl and people save it in, or a gap that says why not."""

import gzip
import json
from dataclasses import replace

import pytest
import yaml

from incident_commander.core.kubernetes import Autoscaler, KubernetesEvent, KubernetesService, Node, Pod
from incident_commander.core.telemetry import LAST_WORDS
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.incidents.export.case_secrets import hide_case_secrets
from incident_commander.platforms.kubernetes.client.redaction import redact_cluster_state
from incident_commander.telemetry.case_folder import CaseAlert, CaseFolder, read_case, write_case
from incident_commander.telemetry.case_folder.dump import files
from incident_commander.web.views.terminal.case_report import diagnose_folder
from incident_commander.web.views.terminal.case_text import format_case_report
from tests.platforms.kubernetes.defects.shop import NOW, Shop, ago

WARNING = "Warning: v1 Endpoints is deprecated\nE0304 12:00:00.000000 1 memcache.go:287] couldn't get resources\n"
LOG = "==== START logs for container app of pod {0} ====\n{1}==== END logs for container app of pod {0} ====\n"


def broken_shop():
    shop = Shop()
    shop.roll_out("cart", {"env": [{"name": "DB_PASSWORD", "value": "hunter2-secret"}]})
    shop.crash("cart")
    shop.event("Pod", "cart", "BackOff", "Back-off restarting failed container, Zoë")
    return shop


def as_list(items):
    return {"apiVersion": "v1", "items": items, "kind": "List"}


def typed_lists(items):
    kinds = {each["kind"]: each["apiVersion"] for each in items}
    return [
        {"apiVersion": version, "kind": f"{kind}List"}
        | {
            "items": [
                {k: v for k, v in e.items() if k not in ("kind", "apiVersion")} for e in items if e["kind"] == kind
            ]
        }
        for kind, version in kinds.items()
    ]


def as_json(document):
    return json.dumps(document, indent=4, ensure_ascii=False) + "\n"


def as_yaml(*documents):
    return yaml.dump_all(documents, Dumper=yaml.CSafeDumper)


def read(folder, content=None, name="kubernetes.json"):
    folder.mkdir(exist_ok=True)
    (folder / "alert.json").write_text(json.dumps({"fired_at": NOW.isoformat(), "service": "web"}))
    if content is not None:
        (folder / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    return read_case(folder).observations


def gaps(seen):
    return [f"{gap.reason}; {gap.remedy}" for gap in seen.gaps if gap.signal == "cluster"]


FORMS = {
    "kubernetes.json": {
        "concatenated": lambda items: "".join(map(as_json, items)),
        "twice": lambda items: as_json(as_list(items)) * 2,
        "array": as_json,
        "typed lists": lambda items: "".join(map(as_json, typed_lists(items))),
        "kind last": lambda items: "".join(json.dumps(each, sort_keys=True) for each in typed_lists(items)),
        "warnings": lambda items: WARNING + as_json(as_list(items)) + WARNING,
        "PowerShell": lambda items: as_json(as_list(items)).replace("\n", "\r\n").encode("utf-16"),
        "BOM": lambda items: as_json(as_list(items)).encode("utf-8-sig"),
        "nulls": lambda items: as_json(as_list(items)).replace('"labels": {}', '"labels": null'),
    },
    "kubernetes.yaml": {
        "YAML": lambda items: WARNING + as_yaml(as_list(items)),
        "retyped": lambda items: f"```yaml\n{as_yaml(as_list(items))}```\n".replace("\n  kind: Pod", "\n  kind: pod"),
        "documents": lambda items: as_yaml(*items),
        "appended": lambda items: "".join(map(as_yaml, items)),
        "appended lists": lambda items: "".join(map(as_yaml, typed_lists(items))),
        "typed YAML": lambda items: as_yaml(*typed_lists(items)).replace("\n", "\r\n"),
    },
    "kubernetes.yml.gz": {"gzip": lambda items: gzip.compress(as_yaml(as_list(items)).encode())},
}


@pytest.mark.parametrize(("name", "form"), [(name, form) for name in FORMS for form in FORMS[name]])
def test_every_form_gives_the_same_state(tmp_path, name, form):
    shop = broken_shop()

    seen = read(tmp_path, FORMS[name][form](shop.items), name)

    (state,) = seen.clusters
    assert state.objects == {kind: found for kind, found in redact_cluster_state(shop.state()).objects.items() if found}
    assert (state.at, gaps(seen)) == (NOW, [])
    assert (state.lists_all(Pod, "shop"), state.lists_all(Node), state.lists_all(Pod, "other")) == (True, True, False)


def test_a_dump_gives_rollouts_and_adds_to_the_topology(tmp_path):
    (tmp_path / "context").mkdir()
    (tmp_path / "context/topology.json").write_text('{"services": [], "calls": [["store", "bank"]]}')

    seen = read(tmp_path, as_json(as_list(broken_shop().items)))

    assert [(each.service, each.reference[:4]) for each in seen.changes] == [("cart", "rev2")]
    assert set(seen.topology.calls) == {("store", "bank"), ("web", "cart")}
    assert "hunter2" not in repr(seen.changes)


@pytest.mark.parametrize("form", ["JSON", "YAML", "folder"])
def test_the_logs_of_cluster_info_dump_say_why_a_container_crashed(tmp_path, form):
    shop = broken_shop()
    pod = f"shop/{shop.get('Pod', 'cart')['metadata']['name']}"
    log = LOG.format(pod, '{"msg": "starting"}\nFATAL cannot log in with hunter2-secret\nbye')
    lists = typed_lists(shop.items)
    if form == "folder":
        (tmp_path / "kubernetes" / pod).mkdir(parents=True)
        (tmp_path / "kubernetes" / pod / "logs.txt").write_text(log)
        for each in lists:
            name = each["kind"].removesuffix("List").lower()
            (tmp_path / "kubernetes" / ("" if name == "node" else "shop") / f"{name}s.json").write_text(as_json(each))
        seen = read(tmp_path)
    elif form == "JSON":
        seen = read(tmp_path, "".join(map(as_json, lists[:-1])) + log + as_json(lists[-1]))
    else:
        seen = read(tmp_path, f"{as_yaml(*lists[:-1])}{log}---\n{as_yaml(lists[-1])}", "kubernetes.yaml")

    (last,) = (each for each in seen.logs if LAST_WORDS in dict(each.attributes))
    assert (last.service, last.message, gaps(seen)) == ("cart", "FATAL cannot log in with [hidden]", [])
    assert "cannot log in with [hidden]" in diagnose_folder(tmp_path).report().hypotheses[0].defect.what


def test_other_versions_are_converted_and_custom_kinds_are_kept_apart(tmp_path):
    metadata = {"name": "cart", "namespace": "shop"}
    limited = json.dumps([{"type": "ScalingLimited", "status": "True"}])
    items = [
        {"apiVersion": "events.k8s.io/v1", "kind": "Event", "metadata": metadata, "regarding": {"name": "cart"}}
        | {"note": "Pulling", "deprecatedLastTimestamp": ago(-5), "eventTime": None, "series": None},
        {"apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler"}
        | {"metadata": metadata | {"annotations": {"autoscaling.alpha.kubernetes.io/conditions": limited}}}
        | {"spec": {"maxReplicas": 3, "scaleTargetRef": {"name": "cart"}}},
        {"apiVersion": "serving.knative.dev/v1", "kind": "Service", "metadata": metadata, "spec": {}},
        {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"key": "aHVudGVyMg=="}},
    ]

    (state,) = read(tmp_path, as_json(as_list(items))).clusters

    assert list(state.objects) == ["Event", "HorizontalPodAutoscaler", "Service.serving.knative.dev"]
    assert (state.of(KubernetesEvent)[0].message, state.at.isoformat()) == ("Pulling", ago(-5))
    assert state.of(Autoscaler)[0].status.condition("ScalingLimited", "True")


def test_a_broken_object_is_skipped_and_its_list_is_not_complete(tmp_path):
    shop = broken_shop()
    shop.get("Service", "cart")["spec"]["ports"] = "hunter2"
    shop.get("Deployment", "web")["spec"]["template"] = {"spec": {"containers": 3}}

    seen = read(tmp_path, as_json(as_list(shop.items)))

    (state,) = seen.clusters
    assert [each.name for each in state.of(KubernetesService)] == ["web", "store"]
    assert (state.lists_all(KubernetesService, "shop"), state.lists_all(Pod, "shop")) == (False, True)
    assert "2 objects skipped, the first at Deployment 'web': its field 'spec.containers' is not valid" in gaps(seen)[0]


@pytest.mark.usefixtures("long_computation")
@pytest.mark.parametrize("write", [as_json, as_yaml])
def test_a_truncated_file_is_reported_and_does_not_prove_that_objects_are_absent(tmp_path, write):
    text = write(as_list(broken_shop().items))
    counts = []
    for end in range(40, len(text) - 40, len(text) // 23):
        seen = read(tmp_path, text[:end])
        assert "it is cut off" in gaps(seen)[0]
        assert not any(state.complete for state in seen.clusters)
        counts.append(sum(len(state.of(Pod)) for state in seen.clusters))
    assert counts == sorted(counts)
    assert counts[-1] >= 3


def test_a_truncated_compressed_file_is_read_as_far_as_possible(tmp_path, monkeypatch):
    monkeypatch.setattr(files, "_BLOCK_BYTES", 512)
    packed = gzip.compress(as_json(as_list(broken_shop().items)).encode())

    seen = read(tmp_path, packed[: len(packed) * 2 // 3], "kubernetes.json.gz")

    assert len(seen.clusters[0].of(Node)) == 3
    assert "; everything after " in gaps(seen)[0]


def test_a_partial_dump_names_the_missing_kinds_and_the_command(tmp_path):
    items = [each for each in broken_shop().items if each["kind"] not in ("Node", "Event", "ReplicaSet")]
    denied = "Error from server (Forbidden): nodes is forbidden\n"

    refused, lacking = gaps(read(tmp_path, as_json(as_list(items)) + denied))

    assert "kubectl reported: Error from server (Forbidden): nodes is forbidden" in refused
    assert "no replicasets, events and nodes" in lacking
    assert "kubectl get replicasets,events,nodes -A -o json" in lacking


def test_one_object_or_one_page_does_not_prove_that_others_are_absent(tmp_path):
    shop = Shop()
    page = as_list(shop.items) | {"metadata": {"continue": "abc"}}
    for document in (shop.get("Service", "cart"), page):
        (state,) = read(tmp_path, as_json(document)).clusters
        assert (bool(state.of(KubernetesService)), state.complete) == (True, frozenset())


BOMB = "kind: List\na0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}, *a{n}]\n" for n in range(40))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (BOMB, "aliases expand to more than ten times its size"),
        ("kind: List\nitems: " + "[" * 100_000, "nested more than 100 levels"),
        ('{"items": [\n' + '{"a":' * 100_000 + "\n]}", "not valid JSON at line 2"),
        ("NAME READY STATUS\ncart 1/1 Running\n", "holds no Kubernetes objects in JSON or YAML"),
        ("", "holds no Kubernetes objects"),
    ],
    ids=["aliases", "deep YAML", "deep JSON", "table", "empty"],
)
def test_what_is_not_a_dump_is_refused_with_the_reason(tmp_path, text, reason):
    seen = read(tmp_path, text)
    assert (seen.clusters, reason in gaps(seen)[0]) == ((), True)


def test_a_file_over_the_size_limit_is_not_read(tmp_path):
    with (tmp_path / "kubernetes.json").open("wb") as file:
        file.truncate(2**30 + 1)
    seen = read(tmp_path)
    assert seen.clusters == ()
    assert "1 GiB" in gaps(seen)[0]


@pytest.mark.parametrize("compress", [False, True])
def test_an_export_holds_each_cluster_and_gives_the_same_diagnosis(tmp_path, compress):
    shop = broken_shop()
    shop.get("Service", "store")["spec"]["selector"] = {"app": "stores"}
    other = replace(Shop().state(without=("Node",)), name="staging", names={"*": "*-staging"})
    seen = replace(shop.observations(), clusters=(redact_cluster_state(shop.state()), redact_cluster_state(other)))
    case = CaseFolder(CaseAlert(service="web", fired_at=seen.onset_hint), seen, diagnosed_at=NOW)

    write_case(tmp_path, hide_case_secrets(case), compress=compress)
    diagnosed = diagnose_folder(tmp_path)

    again = diagnosed.case.observations
    for read_back, state in zip(again.clusters, seen.clusters, strict=True):
        assert read_back.objects == {kind: found for kind, found in state.objects.items() if found}
        assert all(getattr(read_back, key) == getattr(state, key) for key in ("name", "at", "complete", "names"))
    assert (again.changes, gaps(again)) == ((), [])
    causes, live = (
        diagnosed.findings.diagnosis.hypotheses,
        diagnose_from_telemetry(seen, case.alerting, None).diagnosis.hypotheses,
    )
    assert causes[0].defect is not None
    assert [(each.defect, each.probability) for each in causes] == [(each.defect, each.probability) for each in live]


def test_the_diagnosis_of_a_case_prints_the_fix_the_command_and_side_notes(tmp_path):
    shop = broken_shop()
    shop.app("reports")
    shop.waiting("reports", "ImagePullBackOff", "not found", minutes=3000)
    read(tmp_path, as_json(as_list(shop.items)))

    diagnosed = diagnose_folder(tmp_path)

    report, (cause, notes) = diagnosed.report(), format_case_report(diagnosed).split("\nSide notes")
    assert (report.hypotheses[0].defect.service, [each.service for each in report.side_notes]) == ("cart", ["reports"])
    assert "Fix:           Roll back cart to revision 1" in cause
    assert "Command:       kubectl -n shop rollout undo deployment/cart --to-revision=1\n" in cause
    assert report.side_notes[0].command in notes
