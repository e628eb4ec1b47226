"""The steps of a deployment, in a case folder, an export and a reported change."""

import json
from datetime import UTC, datetime

from incident_commander.alerts.sources.pagerduty import parse_pagerduty_change
from incident_commander.core.telemetry import GitOps, ReleaseStep
from incident_commander.telemetry.case_folder import read_case, write_case

from .cases import small_case

STEP = {"finished": "2026-03-02T09:55:00Z", "started_instances": ["orders-b"], "stopped_instances": ["orders-a"]}
GITOPS = {"tool": "Flux", "kind": "Kustomization", "name": "flux-system/shop"}


def test_steps_are_read_and_exported_and_a_broken_one_is_a_gap(tmp_path) -> None:
    deploys = small_case(tmp_path / "case") / "context" / "deploys.json"
    deploy = json.loads(deploys.read_text())[0] | {"steps": [STEP, {"finished": "soon"}], "gitops": GITOPS}
    deploys.write_text(json.dumps([deploy]))
    case = read_case(tmp_path / "case")
    assert any("step 2" in gap.reason for gap in case.observations.gaps)
    write_case(tmp_path / "export", case)
    [read] = [each for each in read_case(tmp_path / "export").observations.changes if each.kind == "deploy"]
    assert (read.steps, read.gitops) == ((ReleaseStep.model_validate(STEP),), GitOps.model_validate(GITOPS))


def test_a_reported_change_has_steps_only_if_they_are_in_the_documented_form() -> None:
    def steps(given: object) -> tuple[ReleaseStep, ...]:
        payload = {"summary": "orders is live", "custom_details": {"service": "orders", "steps": given}}
        return parse_pagerduty_change({"routing_key": "0" * 32, "payload": payload}, datetime.now(UTC)).change.steps

    assert steps([STEP]) == (ReleaseStep.model_validate(STEP),)
    assert steps(["build", "test"]) == steps(3) == ()
