"""The event handlers of the Setup page. Form input is never stored in a Reflex state."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial, wraps
from typing import cast
from urllib.parse import urlsplit

import reflex as rx
from reflex.event import EventCallback

from incident_commander.core.access.bind import is_loopback
from incident_commander.core.base import Value
from incident_commander.core.configuration.origins import find_program_command
from incident_commander.core.health import HealthRow
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_as_sentence
from incident_commander.oncall.pager_testing import Tested
from incident_commander.telemetry.connected import get_file_topology
from incident_commander.web.setup import snippets
from incident_commander.web.setup.checks import SourceDiscovery
from incident_commander.web.setup.corrections import hash_unconfirmed_claims, list_unconfirmed_claims
from incident_commander.web.setup.entries import validate_correction_entry
from incident_commander.web.setup.model_entry import ModelForm
from incident_commander.web.setup.model_terms import describe_model_text_choice
from incident_commander.web.setup.public_address import check_public_address
from incident_commander.web.setup.service import Setup
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.pages.address import MAX_PARAMETER_LENGTH, build_incident_href
from incident_commander.web.views.setup.checklist import SetupView, build_setup_view
from incident_commander.web.views.setup.senders import SendersView, build_senders_view
from incident_commander.web.views.setup.services import SetupServicesView, build_services_step_view
from incident_commander.web.views.setup.team import TeamView, build_team_view

from ..hosting.links import find_server_url
from ..operator import (
    CALLER,
    Form,
    OperatorState,
    assign_changed_vars,
    handle_form,
    localise_for_viewer,
    show_trouble,
)
from ..reflex_internals import create_browser_state, set_in_browser
from ..services import get_running_services


class SetupResult(Value):
    """The result of a test or a change: a summary sentence, the details, and a link to a page with more information.

    Attributes:
        policy: The IAM policy that is needed, if AWS denied a call.
    """

    step: str = ""
    summary: str = ""
    rows: tuple[HealthRow, ...] = ()
    href: str = ""
    policy: str = ""


class ShownSecret(Value):
    """The alert secret. Only an admin's browser holds it, because a state on the server outlives a sign-in."""

    loaded: bool = False
    secret: str = ""


_STEP_STATES = {"failed": "down", "pending": "degraded", "cannot": "off"}
"""How the state of an AWS resource is shown. All other states are healthy."""
_SECRET_STATE = create_browser_state("ShownSecretState", __name__, ShownSecret())
ShownSecretState = cast(ShownSecret, _SECRET_STATE)


def _handle_change(
    control: str | Callable[[Form], str],
) -> Callable[[Callable[[SetupState, Setup, str, Form], Awaitable[SetupResult]]], EventCallback[Form]]:
    """Turn a method into the handler of a form, which shows the method's result in its step and reads Setup again."""

    def decorate(method: Callable[[SetupState, Setup, str, Form], Awaitable[SetupResult]]) -> EventCallback[Form]:
        @wraps(method)
        async def apply(state: SetupState, operations: Operations, by: str, form: Form) -> str:
            async with state:
                state.outcome, state.progress = SetupResult(), []
            outcome = await method(state, operations.setup, by, form)
            await operations.setup.connections.reload()
            async with state:
                state.outcome = localise_for_viewer(state, outcome)
                state.saves += state.busy.startswith("save")
                await state._read()
            return ""

        return handle_form(control)(apply)

    return decorate


class SetupState(OperatorState):
    """The checklist that was last loaded for one viewer, and the result of that viewer's last test.

    Attributes:
        is_local: Whether only this machine can reach the server at `origin`.
        saves: The number of times that a form was saved. The forms are cleared whenever it increases.
        progress: The steps of the last test of a language model.
    """

    ready: bool = False
    trouble: str = ""
    view: SetupView = SetupView()
    services: SetupServicesView = SetupServicesView()
    team: TeamView = TeamView()
    senders: SendersView = SendersView()
    outcome: SetupResult = SetupResult()
    saves: int = 0
    progress: list[str] = []
    program: str = "incident-commander"
    origin: str = ""
    is_local: bool = False
    alertmanager: str = ""
    prometheus: str = ""
    curl: str = ""
    deployment: str = ""

    @rx.event()
    def enter(self) -> None:
        """Generate the configuration snippets."""
        self.origin, self.program, self.outcome = find_server_url(self.router), find_program_command(), SetupResult()
        self.progress = []
        self.problem = ""  # It may be about a field that is empty again.
        self.is_local = is_loopback(urlsplit(self.origin).hostname or "")
        self.alertmanager = snippets.build_alertmanager_snippet(self.origin, with_secret=True)
        self.prometheus = snippets.build_prometheus_snippet(self.origin, with_secret=True)
        self.curl = snippets.build_curl_command(self.origin, with_secret=True)
        self.deployment = snippets.build_deployment_command(self.origin, with_secret=True)

    @rx.event()
    async def look(self) -> None:
        """Load the status of each step. This handler runs on page load and every few seconds."""
        await self._read()

    @_handle_change(lambda form: f"test {form['step'][:MAX_PARAMETER_LENGTH]} {form['name'][:MAX_PARAMETER_LENGTH]}")
    async def test(self, setup: Setup, by: str, form: Form) -> SetupResult:
        result = await _test(form["step"], form, partial(_report, self), setup, by)
        return result.updated({"step": form["step"]})

    @_handle_change("save ai")
    async def connect_model(self, setup: Setup, by: str, form: Form) -> SetupResult:
        """Test a language model with a recorded incident, and save it if it can be used."""
        entered = ModelForm(*(form[name] for name in ("provider", "url", "model", "key", "region")))
        text_in_messages = None if setup.settings.is_given("ai_text_in_messages") else _text_answer(form)
        result = await setup.connect_model(by, entered, text_in_messages, partial(_report, self))
        saved = f"The model is saved. {result}"
        if not form["services"]:
            return SetupResult(step="ai", summary=saved)
        await _report(self, saved)
        return await _turn_on_aws_ai(self, setup, by)

    @_handle_change("save ai services")
    async def turn_on_aws_ai(self, setup: Setup, by: str, form: Form) -> SetupResult:
        """Create, test and save the guardrail, the memory and the knowledge base."""
        return await _turn_on_aws_ai(self, setup, by)

    @_handle_change("toast:turn off ai services")
    async def turn_off_aws_ai(self, setup: Setup, by: str, form: Form) -> SetupResult:
        await setup.changes.remove_ai_resources(by)
        return SetupResult(step="ai", summary="The guardrail, memory and knowledge base are no longer used.")

    @_handle_change("toast:disconnect model")
    async def disconnect_model(self, setup: Setup, by: str, form: Form) -> SetupResult:
        await setup.changes.disconnect_model(by)
        return SetupResult(step="ai", summary="The model is disconnected, and its key is deleted.")

    @_handle_change("save ai text")
    async def choose_message_text(self, setup: Setup, by: str, form: Form) -> SetupResult:
        """Save whether messages may contain the model's own text."""
        await setup.changes.choose_message_text(by, _text_answer(form))
        return SetupResult(step="ai", summary=describe_model_text_choice(_text_answer(form)))

    @_handle_change("save metrics")
    async def connect_prometheus(self, setup: Setup, by: str, form: Form) -> SetupResult:
        """Test the connection to Prometheus, and save it if the test succeeds."""
        entered = (form[name] for name in ("url", "token", "user", "password"))
        found = await setup.changes.connect_prometheus(by, *entered)
        return SetupResult(step="metrics", summary=f"Prometheus is saved. {found.summary if found else ''}")

    @_handle_change("toast:disconnect")
    async def disconnect_prometheus(self, setup: Setup, by: str, form: Form) -> SetupResult:
        await setup.changes.disconnect_prometheus(by)
        return SetupResult(step="metrics", summary="Prometheus is disconnected, and its credentials are deleted.")

    @_handle_change("save notifications")
    async def add_channel(self, setup: Setup, by: str, form: Form) -> SetupResult:
        """Send a test notification to a URL, and save the URL if the test succeeds."""
        taken = tuple(setup.notifications.routing.by_name)
        added = await setup.changes.add_channel(by, form["url"], form["name"], taken=taken)
        return SetupResult(step="notifications", summary=f"{added.name} accepted a test notification and is saved.")

    @_handle_change("toast:remove channel")
    async def remove_channel(self, setup: Setup, by: str, form: Form) -> SetupResult:
        await setup.changes.remove_channel(by, form["name"])
        return SetupResult(step="notifications", summary=f"{form['name']} is removed, and its URL is deleted.")

    @_handle_change(lambda form: "toast:correct" if "about" in form else "save services")
    async def change_services(self, setup: Setup, by: str, form: Form) -> SetupResult:
        """Confirm the inferred items that the page shows, save a correction, or undo a saved item."""
        coverage = setup.latest.coverage
        if "about" in form:
            name, about, value = (form[name] for name in ("service", "about", "value"))
            claims = [
                validate_correction_entry(name, about, value, coverage, get_file_topology(setup.connections.sources))
            ]
        elif "undo" in form:
            await setup.changes.undo(by, form["undo"])
            return SetupResult(step="services", summary="The change is undone.")
        elif form["shown"] != hash_unconfirmed_claims(coverage):
            raise ValueError("The services have changed since they were shown. Review them and confirm again.")
        elif not (claims := list_unconfirmed_claims(coverage, assumed=bool(form.get("assumed")))):
            raise ValueError("Only assumed calls are left. To confirm them, select the checkbox.")
        await setup.changes.state(by, claims)
        return SetupResult(
            step="services",
            summary=f"Saved: {claims[0]}." if len(claims) == 1 else f"You confirmed {len(claims)} items.",
        )

    @_handle_change("save senders")
    async def change_senders(self, setup: Setup, by: str, form: Form) -> SetupResult:
        """Choose who may send alerts, revoke the alert secret, mark a sender as known, or forget one."""
        match form["do"]:
            case "require":
                await setup.senders.sync()
                if not set(build_senders_view(setup).at_risk.split(",")) <= {"", *form["at_risk"].split(",")}:
                    raise ValueError("Another sender without a valid secret has appeared. Review the list again.")
                await setup.senders.secret.set_access(by, "secret")
            case "known":
                await setup.senders.secret.set_access(by, "known")
            case "anybody":
                await setup.senders.secret.set_access(by, "anybody")
            case "mark":
                await setup.senders.mark_as_known(by, form["sender"])
            case "revoke":
                await setup.senders.secret.revoke(by)
            case "forget":
                await setup.senders.forget(by, form["sender"])
            case _:
                raise ValueError("There is no such change.")
        return SetupResult(step="senders", summary="The change is saved.")

    async def _read(self) -> None:
        who = CALLER.get()
        is_admin = who.rights.has("administer")
        with show_trouble(self):
            operations = get_running_services().operations
            view = localise_for_viewer(self, await build_setup_view(operations, is_for_admin=is_admin))
            services = await asyncio.to_thread(build_services_step_view, operations.setup)
            team = await build_team_view(operations, who) if is_admin else TeamView()
            secret = await operations.setup.provide_alert_secret(who.name) if is_admin else ""
            senders = build_senders_view(operations.setup) if is_admin else SendersView()
            await set_in_browser(self.router.session.session_id, _SECRET_STATE, {"loaded": True, "secret": secret})
            values = {
                "ready": True,
                "trouble": "",
                "view": view,
                "services": services,
                "team": team,
                "senders": senders,
            }
            assign_changed_vars(self, values)


async def _report(state: SetupState, progress: str) -> None:
    async with state:
        state.progress = [*state.progress, progress]


async def _turn_on_aws_ai(state: SetupState, setup: Setup, by: str) -> SetupResult:
    result = await setup.turn_on_aws_ai(by, partial(_report, state))
    rows = [
        HealthRow(
            name=f"{step.part.capitalize()} setup",
            state=_STEP_STATES.get(step.state, "ok"),
            detail=format_as_sentence(step.detail),
        )
        for step in result.steps
    ]
    summary = "The AWS AI services are on, and each passed its test."
    if not result.is_complete:
        summary = "The setup is not finished. Services that work were saved. Follow the advice below, and try again."
    elif any(row.state != "ok" for row in (*rows, *result.tests)):
        summary = "The AWS AI services are on, with the limits below."
    return SetupResult(step="ai", summary=summary, rows=(*rows, *result.tests), policy=result.policy)


def _text_answer(form: Form) -> bool:
    if (answer := form["text"]) not in ("yes", "no"):
        raise ValueError("Choose whether messages may contain the model's text.")
    return answer == "yes"


def _notification_row(result: Tested) -> HealthRow:
    if result.failure:
        return HealthRow(name=result.channel, state="down", detail=text.format_clause_as_sentence(result.failure))
    detail = result.notice if result.report else "It accepted the test notification."
    return HealthRow(name=result.channel, state="degraded" if result.report == "missing" else "ok", detail=detail)


async def _test(step: str, form: Form, report: Callable[[str], Awaitable[None]], setup: Setup, by: str) -> SetupResult:
    match step:
        case "alerts":
            summary = (
                "The test alert opened an incident, which was closed again. Nobody was notified. A test does not count "
                "for this step. Only an alert from your monitoring, or from one of the commands below, does."
            )
            return SetupResult(summary=summary, href=build_incident_href(await setup.test_alerts(by)))
        case "metrics":
            return _summarise_discovery(await setup.test_metrics())
        case "address":
            return SetupResult(summary=(await check_public_address(setup.changes.database, setup.settings)).detail)
        case "notifications" | "team":
            rows = tuple(map(_notification_row, await setup.test_notifications(by, form["name"])))
            return _summarise_tests(rows, "No channel is set up to receive all notifications.")
        case "infrastructure":
            return _summarise_tests(await setup.test_infrastructure(), "No system is connected yet.")
        case "ai" if form["name"] == "aws":
            return _summarise_tests(await setup.test_aws_ai_services(), "Amazon Bedrock is not connected.")
        case "ai":
            checked = await setup.test_model(report)
            if checked.state == "down":
                raise ValueError(checked.detail)
            return SetupResult(summary=checked.detail)
    raise ValueError("There is no such step.")


def _summarise_discovery(found: SourceDiscovery) -> SetupResult:
    if not found.rows:
        raise ValueError("No metrics are connected yet.")
    return SetupResult(summary=found.summary, rows=tuple(row for row in found.rows if row.state != "ok"))


def _summarise_tests(rows: tuple[HealthRow, ...], if_empty: str) -> SetupResult:
    if not rows:
        raise ValueError(if_empty)
    tested = [row for row in rows if not row.unproven]
    if not tested:
        return SetupResult(summary="No errors were found, but no connection could be tested.", rows=rows)
    passed = sum(row.state == "ok" for row in tested)
    of_one = "The test passed." if passed else "The test failed."
    return SetupResult(summary=of_one if len(tested) == 1 else f"{passed} of {len(tested)} tests passed.", rows=rows)
