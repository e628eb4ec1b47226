"""`deploy` against ministack, with the product started here as the deployed task definition says."""

import json
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from uuid import uuid4

import pytest
from sqlalchemy import make_url

from incident_commander.core.settings import Settings
from incident_commander.server.cli import deploy as command
from incident_commander.server.deploy import frontend, steps
from incident_commander.server.deploy.frontend import export_frontend
from incident_commander.server.deploy.smoke import run_smoke_tests
from incident_commander.server.deploy.synthesis import synthesise_templates
from incident_commander.web.ui.hosting.build import ensure_pages_built
from incident_commander.web.ui.hosting.cache import get_cache_folder
from tests import http_client
from tests.e2e.hosting.conftest import TOOLS, run, visit_all_pages
from tests.e2e.operators import sign_in
from tests.postgres import PASSWORD
from tests.running import REPOSITORY, wait_until
from tests.server.deploy.account import account, client, outputs, supported

pytestmark = [pytest.mark.e2e, pytest.mark.full]


class CloudFront(BaseHTTPRequestHandler):
    """Answers from the bucket, through the distribution's function."""

    def do_GET(self) -> None:
        found = client("s3").get_object(Bucket=outputs()["PagesBucket"], Key=key_of(self.path.partition("?")[0]))
        self.send_response(200)
        self.send_header("Content-Type", found["ContentType"])
        self.end_headers()
        self.wfile.write(found["Body"].read())

    def log_message(self, *arguments: object) -> None:
        """Keeps the output of `deploy` readable."""


@cache
def key_of(path: str) -> str:
    function = (REPOSITORY / "incident_commander/server/deploy/stacks/pages.js").read_text()
    script = f"{function}handler({json.dumps({'request': {'uri': path}})}).uri"
    return subprocess.check_output([TOOLS / "node", "-p", script], text=True).strip("/\n")


@pytest.fixture
def pages():
    with ThreadingHTTPServer(("127.0.0.1", 0), CloudFront) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture
def stages(tmp_path):
    with account(tmp_path) as file:
        yield file


def task_variables() -> dict[str, str]:
    (arn,) = client("ecs").list_task_definitions()["taskDefinitionArns"]
    (container,) = client("ecs").describe_task_definition(taskDefinition=arn)["taskDefinition"]["containerDefinitions"]
    # ministack's task definition loses the secrets, so their names come from the template.
    stacks, read = client("cloudformation"), client("secretsmanager").get_secret_value
    resources = stacks.get_template(StackName="incident-commander-staging-app")["TemplateBody"]["Resources"]
    (task,) = (each["Properties"] for each in resources.values() if each["Type"] == "AWS::ECS::TaskDefinition")
    exported = {each["Name"]: each["Value"] for each in stacks.list_exports()["Exports"]}
    secrets = {
        each["Name"]: read(SecretId=exported[each["ValueFrom"]["Fn::ImportValue"]])["SecretString"]
        for each in task["ContainerDefinitions"][0]["Secrets"]
    }
    return {each["name"]: each["value"] for each in container["environment"]} | secrets


def raise_alarm(_api: str) -> str:
    """Open an incident through the stack's topic and queue, and return its name."""
    name, cloudwatch = f"Hosted{uuid4()}", client("cloudwatch")
    cloudwatch.put_metric_alarm(
        AlarmName=name, Namespace="Shop", MetricName="Errors", Statistic="Sum", Period=60, EvaluationPeriods=1,
        Threshold=1, ComparisonOperator="GreaterThanThreshold", AlarmActions=[outputs()["AlertTopicArn"]],
    )  # fmt: skip
    cloudwatch.set_alarm_state(AlarmName=name, StateValue="ALARM", StateReason="test")
    return name


@pytest.mark.timeout(1200)
def test_a_deployed_stage_passes_its_smoke_tests_and_works_in_a_browser(
    browser, stages, pages, postgres, start, tmp_path, port, monkeypatch
):
    api, variables = f"http://127.0.0.1:{port}", {}
    database = make_url(postgres.database("template0"))._replace(password=None)
    local = {
        "IC_PUBLIC_URL": pages, "IC_PORT": port, "IC_DATABASE_URL": database, "PGPASSWORD": PASSWORD,
        "PGSSLMODE": "disable", "HOME": tmp_path, "TMPDIR": tmp_path,
        "IC_CACHE_DIR": get_cache_folder(Settings()), "PYTHONPATH": REPOSITORY, "IC_BACKEND_URL": api,
    }  # fmt: skip
    ensure_pages_built(local["IC_CACHE_DIR"])  # as the image has them

    def start_and_test(_pages: str, _api: str, token: str):
        variables.update(task_variables() | local)
        start(tmp_path / "task", TOOLS / "incident-commander", "up", ready=f"{api}/health/ready", **variables)
        monkeypatch.setattr("tests.e2e.operators.TOKEN", token)
        monkeypatch.setattr("tests.e2e.hosting.conftest.sign_in", lambda page: sign_in(page, token=token))
        return run_smoke_tests(pages, api, token)

    monkeypatch.setattr(command, "synthesise_templates", lambda *given: supported(synthesise_templates(*given)))
    monkeypatch.setattr(frontend, "export_frontend", lambda folder, _url: export_frontend(folder, api))
    monkeypatch.setattr(steps, "run_smoke_tests", start_and_test)
    monkeypatch.setattr("tests.e2e.hosting.conftest.send_alert", raise_alarm)
    with ThreadPoolExecutor(1) as thread:  # Playwright has this thread's event loop
        thread.submit(command.deploy, "staging", stages).result()

    visit_all_pages(browser, pages, api, open_to_read=False)
    assert http_client.get(f"{api}/api/incidents").status_code == 401
    assert http_client.post(f"{api}/api/alerts/alertmanager", json={}).status_code == 401
    foreign = run_smoke_tests(pages.replace("127.0.0.1", "localhost"), api, variables["IC_OPERATOR_TOKEN"])
    assert [each.name for each in foreign if each.passed] == ["pages"]

    def published() -> set[str]:
        return {
            each["MetricName"] for each in client("cloudwatch").list_metrics(Namespace="IncidentCommander")["Metrics"]
        }

    wait_until(lambda: {"ActiveIncidents", "MTTR", "CostSavings"} <= published(), 180, "the metrics")
    wait_until(
        lambda: client("dynamodb").scan(TableName=variables["IC_LEDGER_MIRROR_TABLE"])["Count"], 180, "the mirror"
    )
    assert run(tmp_path, TOOLS / "incident-commander", "ledger", "verify", "--mirror", **variables).startswith("valid")
