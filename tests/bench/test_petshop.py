import json
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from typer.testing import CliRunner

from incident_commander.bench.commands import app
from incident_commander.bench.input_files import BadData
from incident_commander.bench.public_data.petshop import PetShopResult, format_petshop_result, run_petshop
from incident_commander.bench.public_data.petshop_data import read_graph, read_metrics, read_petshop

from ..running import PUBLIC_DATA, REPOSITORY

GIVEN = PUBLIC_DATA / "petshop"

NODES = ("site", "search", "table", "pay")
EDGES = {"site": ("search", "pay"), "search": ("table",)}
LATENCY = {"site": 0.1, "search": 0.05, "table": 0.01, "pay": 0.2}
REQUESTS = {"site": 400, "search": 300, "table": 900, "pay": 50}


def write_metrics(path: Path, n_rows: int, seed: int, added: dict[str, float], errors: dict[str, float]) -> None:
    """Rows of which the third and fourth show what is added: seconds a call, and the share of calls that fail."""
    rng = np.random.default_rng(seed)
    heads: list[tuple[str, str, str]] = []
    columns = []
    bad = np.zeros(n_rows)
    bad[2:4] = 1.0 if added or errors else 0.0
    for node in NODES:
        heads += [(node, "latency", "Average"), (node, "availability", "Average"), (node, "requests", "Sum")]
        columns.append(LATENCY[node] * (1 + 0.03 * rng.standard_normal(n_rows)) + bad * added.get(node, 0.0))
        columns.append(
            100.0 * (1 - rng.binomial(REQUESTS[node], 0.001 + 0 * bad) / REQUESTS[node])
            - 100 * bad * errors.get(node, 0.0)
        )
        columns.append(np.full(n_rows, float(REQUESTS[node])))
    lines = [
        ",".join((name, *(head[i] for head in heads))) for i, name in enumerate(("microservice", "metric", "statistic"))
    ]
    lines.append("unix_timestamp" + "," * len(heads))
    for row in range(n_rows):
        lines.append(",".join([f"{1.69e9 + 300 * row:.1f}", *(f"{column[row]:.6f}" for column in columns)]))
    path.parent.mkdir(parents=True)
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")


def write_issue(
    folder: Path, seed: int, metric: str, guilty: str, added: dict[str, float], errors: dict[str, float]
) -> None:
    write_metrics(folder / "metrics.csv", 5, seed, added, errors)
    target = {"target": {"node": "site", "metric": metric, "agg": "Average", "timestamp": 1.69e9}}
    label = {"root_cause": {"node": guilty, "metric": None}}
    (folder / "target.json").write_text(json.dumps(target | label), encoding="utf-8")


@pytest.fixture
def shop(tmp_path: Path) -> Path:
    """Two kinds of traffic, three issues each: seconds at the table, failures at search, seconds at pay."""
    for i, traffic in enumerate(("busy", "calm")):
        folder = tmp_path / "dataset" / traffic
        write_metrics(folder / "noissue" / "metrics.csv", 200, 10 * i, {}, {})
        table = {"site": 0.09, "search": 0.12, "table": 0.04}
        write_issue(folder / "train" / "issue_0", 10 * i + 1, "latency", "table", table, {})
        write_issue(
            folder / "train" / "issue_1", 10 * i + 2, "availability", "search", {}, {"site": 0.1, "search": 0.13}
        )
        write_issue(folder / "test" / "issue_0", 10 * i + 3, "latency", "pay", {"site": 0.1, "pay": 0.8}, {})
        marks = [["1.0" if callee in EDGES.get(caller, ()) else "0.0" for callee in NODES] for caller in NODES]
        lines = [",".join(("", *NODES)), *(",".join((node, *row)) for node, row in zip(NODES, marks, strict=True))]
        (folder / "graph.csv").write_text("\n".join(lines) + "\n", encoding="utf-8")
    return tmp_path


def edit(path: Path, line: int, old: str, new: str) -> None:
    lines = path.read_text(encoding="utf-8").splitlines()
    assert old in lines[line - 1]
    lines[line - 1] = lines[line - 1].replace(old, new, 1)
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")


def test_names_each_fault_and_none_in_normal_times(shop: Path) -> None:
    found = run_petshop(shop).as_json()
    assert (found["issues"], found["top1"], found["top3"]) == (6, 1.0, 1.0)
    assert found["specificity_latency"] == 1.0
    assert found["specificity_availability"] == 1.0


def test_prints_the_splits_apart_and_the_published_beside(shop: Path) -> None:
    result = run_petshop(shop)
    text = format_petshop_result(result)
    for row in ("busy, train  2", "busy, test   1", "calm, train  2", "calm, test   1", "traversal", "CIRCA"):
        assert row in text
    scenarios = result.as_json()["per_scenario"]
    assert isinstance(scenarios, dict)
    assert sorted(scenarios) == ["busy", "calm"]
    busy = scenarios["busy"]
    assert isinstance(busy, dict)
    assert {"train", "test", "specificity_latency", "specificity_availability"} == set(busy)


def test_the_folder_of_the_scenarios_itself_will_do(shop: Path) -> None:
    assert run_petshop(shop / "dataset").as_json()["issues"] == 6


def test_evaluates_the_splits_that_are_there(shop: Path) -> None:
    for traffic in ("busy", "calm"):
        (shop / "dataset" / traffic / "train").rename(shop / f"{traffic}-train")
    found = run_petshop(shop).as_json()
    assert found["issues"] == 2
    assert found["specificity_availability"] is None


def test_the_label_is_not_read_by_the_ranking(shop: Path) -> None:
    path = shop / "dataset" / "busy" / "train" / "issue_0" / "target.json"
    before = [issue.named for issue in run_petshop(shop).issues]
    edit(path, 1, '"node": "table"', '"node": "pay"')
    after = run_petshop(shop)
    assert [issue.named for issue in after.issues] == before
    assert after.as_json()["top1"] == pytest.approx(5 / 6)
    assert "busy train issue_0" in format_petshop_result(after)


def test_a_scenario_without_normal_metrics_is_left_out_and_that_is_said(shop: Path) -> None:
    (shop / "dataset" / "busy" / "noissue" / "metrics.csv").unlink()
    result = run_petshop(shop)
    assert result.as_json()["issues"] == 3
    assert "left out: busy" in format_petshop_result(result)


def test_a_node_in_the_graph_or_in_the_metrics_alone_is_stood(shop: Path) -> None:
    graph = shop / "dataset" / "busy" / "graph.csv"
    edit(graph, 1, "pay", "stranger")
    edit(graph, 5, "pay", "stranger")
    named = [
        issue.named[0] for issue in run_petshop(shop).issues if issue.scenario == "busy" and issue.split == "train"
    ]
    assert named == ["table", "search"]


@pytest.mark.parametrize(
    ("file", "line", "old", "new", "said"),
    [
        ("noissue/metrics.csv", 7, "300.000000", "many", "'many' is not a number"),
        ("noissue/metrics.csv", 9, ",", "", "cells, the first line has 13"),
        ("noissue/metrics.csv", 1, "pay", "site", "is a second 'site' 'latency' 'Average'"),
        ("graph.csv", 3, ",", "", "4 cells, the first line has 5"),
        ("graph.csv", 3, "1.0", "yes", "'yes' is not a number"),
        ("train/issue_0/target.json", 1, "{", "", "not JSON"),
        ("train/issue_0/target.json", 1, '"target"', '"goal"', "at 'target': Field required"),
    ],
)
def test_a_malformed_file_is_named_with_its_line(
    shop: Path, file: str, line: int, old: str, new: str, said: str
) -> None:
    path = shop / "dataset" / "busy" / file
    edit(path, line, old, new)
    if '"site"' in said or "second" in said:
        edit(path, 1, "pay", "site")
        edit(path, 1, "pay", "site")
    outcome = CliRunner().invoke(app, ["petshop", "--data", str(shop)])
    assert outcome.exit_code == 1
    assert isinstance(outcome.exception, SystemExit)
    assert f"{path}, line {line}: " in outcome.output or f"{path}: at " in outcome.output
    assert said in outcome.output


@pytest.mark.parametrize("file", ["graph.csv", "train/issue_0/metrics.csv", "train/issue_0/target.json"])
@pytest.mark.parametrize("content", [None, b"", b"\x00\xff\xfe\x80"])
def test_a_missing_empty_or_binary_file_is_named(shop: Path, file: str, content: bytes | None) -> None:
    path = shop / "dataset" / "busy" / file
    if content is None:
        path.unlink()
    else:
        path.write_bytes(content)
    with pytest.raises(BadData, match=str(path)):
        run_petshop(shop)


def test_a_target_that_the_metrics_do_not_have_is_an_error_that_names_the_issue(shop: Path) -> None:
    edit(shop / "dataset" / "calm" / "test" / "issue_0" / "target.json", 1, '"node": "site"', '"node": "elsewhere"')
    with pytest.raises(BadData, match=r"calm/test/issue_0: target 'elsewhere' 'latency' 'Average' has no column"):
        run_petshop(shop)


def test_a_folder_without_scenarios_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(BadData, match="no scenario to run"):
        read_petshop(tmp_path)
    with pytest.raises(BadData, match="no such folder"):
        read_petshop(tmp_path / "nowhere")


def test_reads_what_the_files_say(shop: Path) -> None:
    folder = shop / "dataset" / "busy"
    assert read_graph(folder / "graph.csv") == {node: frozenset(EDGES.get(node, ())) for node in NODES}
    edit(folder / "train" / "issue_0" / "metrics.csv", 5, "400.000000", "")
    table = read_metrics(folder / "train" / "issue_0" / "metrics.csv")
    assert table.values.shape == (5, 12)
    assert np.isnan(table.values[0, table.columns["site", "requests", "Sum"]])


@pytest.mark.usefixtures("processes")
def test_gives_the_same_whatever_the_hash_seed(shop: Path) -> None:
    def run(seed: str) -> str:
        environment = {**os.environ, "PYTHONHASHSEED": seed}
        command = [sys.executable, "-m", "incident_commander", "bench", "petshop", "--data", str(shop), "--json"]
        printed = subprocess.run(command, env=environment, cwd=REPOSITORY, check=True, capture_output=True, text=True)
        kept = {key: value for key, value in json.loads(printed.stdout).items() if "seconds" not in key}
        return json.dumps(kept)

    assert run("1") == run("2")


@pytest.mark.skipif(not GIVEN.is_dir(), reason="needs the PetShop data in ../shared/data/petshop")
def test_beats_the_published_methods_on_the_given_issues() -> None:
    result: PetShopResult = run_petshop(GIVEN)
    found = result.as_json()
    top1, latency, availability = found["top1"], found["specificity_latency"], found["specificity_availability"]
    assert isinstance(top1, float)
    assert isinstance(latency, float)
    assert isinstance(availability, float)
    assert top1 > 0.8
    assert latency > 0.9
    assert availability > 0.9
