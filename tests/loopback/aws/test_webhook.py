"""A runbook behind a signed webhook, run by a receiver that checks every signature and runs a key once."""

import json
import time
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

import httpx
import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import SecretStr

from incident_commander.core.base import JsonObject
from incident_commander.core.fixes.plan import ActionName, Argument
from incident_commander.core.ports import ActionFailed, OutcomeUnknown
from incident_commander.core.privacy.masking import mask_payload
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.journal import derive_idempotency_token
from incident_commander.platforms.aws.actions import UNDO, BadSignature, ResourcesFile, verify_webhook_signature
from incident_commander.platforms.aws.actions.webhook import RunbookWebhook, sign
from tests import http_client
from tests.http_server import QuietHandler, http_server
from tests.loopback.receiver import receiving
from tests.web.setup.drilling import POLICY, drilling

from .cases import SERVICE
from .conftest import MakeExecutor

pytestmark = pytest.mark.loopback
KEY = "inc-1/1/0123456789abcdef"
SECRET = SecretStr("a secret that both sides share")
CATALOGUE = load_catalogue()
ACTION = CATALOGUE.action("runbook", SERVICE)


@dataclass(slots=True)
class Receiver:
    """What a user writes to run runbooks.

    Attributes:
        ran: The requests that were run, by their key, once each.
        posts: How often anything was posted.
        looks: How often a run is looked at until it ends, as `ends` says.
        status: Answered instead of running, where it is not 200; 0 cuts the connection before running, -1 after.
    """

    url: str = ""
    origin: str = ""
    ran: dict[str, JsonObject] = field(default_factory=dict)
    posts: int = 0
    looks: int = 2
    ends: str = "succeeded"
    status: int = 200
    body: bytes | None = None

    def answer(self, method: str, key: str, body: bytes, signature: str) -> tuple[int, bytes]:
        try:
            verify_webhook_signature(SECRET, method, key, body, signature, time.time())
        except BadSignature as error:
            return 401, str(error).encode()
        if self.body is not None:
            return 200, self.body
        if method == "POST":
            self.posts += 1
            status, self.status = self.status, 200
            if status > 200 or status == 0:
                return status, b"not now"
            self.ran.setdefault(key, json.loads(body))
            if status < 0:
                return 0, b""
        elif key in self.ran:
            self.looks -= 1
        state = "unknown" if key not in self.ran else "running" if self.looks > 0 else self.ends
        return 200, json.dumps({"status": state, "detail": "cleared 3 GB\x00 of logs"}).encode()


@pytest.fixture
def receiver() -> Iterator[Receiver]:
    receiver = Receiver()

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            key, signature = self.headers["Idempotency-Key"], self.headers["Incident-Commander-Signature"]
            status, said = receiver.answer(self.command, key, body, signature)
            if status == 0:
                return
            self.send_response(status)
            if status == 302:
                self.send_header("Location", f"{receiver.url}/elsewhere")
            self.send_header("Content-Length", str(len(said)))
            self.end_headers()
            self.wfile.write(said)

        do_POST = do_GET

    with http_server(Handler) as url:
        receiver.origin, receiver.url = url, f"{url}/runbooks/clear"
        yield receiver


def resources(receiver: Receiver, secret: str = "ops", action: ActionName = "runbook") -> ResourcesFile:
    webhook: JsonObject = {
        "service": SERVICE,
        "type": "webhook",
        "url": receiver.url,
        "secret": secret,
        "actions": [action],
    }
    return ResourcesFile.model_validate({"resources": [webhook]})


NEEDED: dict[ActionName, dict[str, Argument]] = {"rollback": {"reference": "v7"}, "cordon": {"node": "a"}}


@pytest.mark.parametrize("name", RunbookWebhook.operations())
async def test_a_signed_request_is_run_once_and_followed_to_its_end(
    receiver: Receiver, executor_for: MakeExecutor, name: ActionName
) -> None:
    executor = executor_for(resources(receiver, action=name))
    action = CATALOGUE.action(name, SERVICE, NEEDED.get(name))
    receipt = await executor.execute(action, KEY)
    assert receipt.applied
    assert "the webhook says succeeded: cleared 3 GB  of logs" in receipt.detail
    assert receipt.provenance.source == "webhook"
    ((token, request),) = receiver.ran.items()
    assert request == {
        "action": name,
        "target": "checkout",
        "service": "checkout",
        "arguments": action.arguments,
        "idempotency_key": token,
    }
    assert (await executor.execute(action, KEY)).repeated
    assert (receiver.posts, executor.irreversible(action)) == (1, True)
    back = CATALOGUE.undo(action)
    if back is not None:
        with pytest.raises(ActionFailed, match="cannot be undone; a person must decide"):
            await executor.execute(back, KEY + UNDO)
        assert receiver.posts == 1


async def test_until_it_is_switched_on_nothing_is_posted(receiver: Receiver, executor_for: MakeExecutor) -> None:
    receipt = await executor_for(resources(receiver), live=False).execute(ACTION, KEY)
    assert (receipt.applied, receiver.posts) == (False, 0)
    assert f"POST {receiver.origin} would be called" in receipt.detail


async def test_a_runbook_that_fails_is_not_counted_as_done(receiver: Receiver, executor_for: MakeExecutor) -> None:
    receiver.ends = "failed"
    receipt = await executor_for(resources(receiver)).execute(ACTION, KEY)
    assert not receipt.applied
    assert "it failed" in receipt.detail


@pytest.mark.parametrize("status", [302, 400, 403, 404, 422, 429])
async def test_what_the_receiver_refuses_was_not_done(
    receiver: Receiver, executor_for: MakeExecutor, status: int
) -> None:
    receiver.status = status
    executor = executor_for(resources(receiver))
    with pytest.raises(ActionFailed, match=f"nothing was changed: POST {receiver.origin} answered {status}: not now"):
        await executor.execute(ACTION, KEY)
    assert await executor.received(KEY) is None
    assert (await executor.execute(ACTION, KEY)).applied


async def test_what_ran_without_an_answer_is_found_by_its_key(receiver: Receiver, executor_for: MakeExecutor) -> None:
    receiver.status = -1
    receipt = await executor_for(resources(receiver)).execute(ACTION, KEY)
    assert receipt.applied
    assert (receiver.posts, len(receiver.ran)) == (1, 1)


@pytest.mark.parametrize("status", [0, 500, 503])
async def test_what_may_not_have_run_is_posted_again_under_the_same_key(
    receiver: Receiver, executor_for: MakeExecutor, status: int
) -> None:
    receiver.status = status
    executor = executor_for(resources(receiver))
    with pytest.raises(OutcomeUnknown, match="asked again with the same key"):
        await executor.execute(ACTION, KEY)
    assert receiver.ran == {}
    assert (await executor.execute(ACTION, KEY)).applied
    assert (receiver.posts, len(receiver.ran)) == (2, 1)


@pytest.mark.parametrize("body", [b"", b"[]", b'{"status": "fine"}', b"<html>" * 100_000])
async def test_an_answer_that_says_nothing_is_an_error(
    receiver: Receiver, executor_for: MakeExecutor, body: bytes
) -> None:
    receiver.body = body
    with pytest.raises(ActionFailed, match=r"current state could not be read: GET .* answered") as caught:
        await executor_for(resources(receiver)).execute(ACTION, KEY)
    assert len(str(caught.value)) < 1000


async def test_a_secret_that_was_not_given_is_missed_before_anything_is_asked(
    receiver: Receiver, executor_for: MakeExecutor
) -> None:
    with pytest.raises(ActionFailed, match="which is not in IC_RUNBOOK_SECRETS"):
        await executor_for(resources(receiver, secret="other")).execute(ACTION, KEY)


async def test_a_receiver_turns_down_who_does_not_sign(receiver: Receiver) -> None:
    async with httpx.AsyncClient(timeout=http_client.HUNG_AFTER_SECONDS) as http:
        headers = {"Idempotency-Key": "k", "Incident-Commander-Signature": f"t={int(time.time())},v1=00"}
        assert (await http.post(receiver.url, headers=headers, content=b"{}")).status_code == 401
    assert receiver.ran == {}


NOW = 1_764_000_000
TEXT = st.text(st.characters(codec="ascii", exclude_categories=["C"]), max_size=20)


@given(TEXT, st.binary(max_size=50), st.binary(max_size=50), st.integers(-300, 300))
def test_a_signature_holds_for_its_request_and_no_other(key: str, body: bytes, other: bytes, skew: int) -> None:
    header = sign(SECRET, "POST", key, body, NOW)
    verify_webhook_signature(SECRET, "POST", key, body, header, NOW + skew)
    for method, named, sent in (("GET", key, body), ("POST", key + "x", body), ("POST", key, body + other + b"!")):
        with pytest.raises(BadSignature, match="another secret or for another request"):
            verify_webhook_signature(SECRET, method, named, sent, header, NOW)
    with pytest.raises(BadSignature):
        verify_webhook_signature(SecretStr("guessed"), "POST", key, body, header, NOW)


@pytest.mark.parametrize("late", [-301, 301, 10**9])
def test_an_old_signature_is_a_replay(late: int) -> None:
    with pytest.raises(BadSignature, match="or it is a replay"):
        verify_webhook_signature(SECRET, "POST", "k", b"{}", sign(SECRET, "POST", "k", b"{}", NOW), NOW + late)


@given(st.text(max_size=60))
def test_nonsense_is_no_signature(header: str) -> None:
    with pytest.raises(BadSignature):
        verify_webhook_signature(SECRET, "POST", "k", b"{}", header, NOW)


@pytest.mark.full
async def test_a_drill_only_asks_for_a_status_and_does_not_claim_more(receiver: Receiver, tmp_path) -> None:
    (resources := tmp_path / "resources.toml").write_text(
        f'live = ["runbook"]\n[[resources]]\nservice = "{SERVICE}"\ntype = "webhook"\nurl = "{receiver.url}"\n'
        'secret = "ops"\nactions = ["runbook"]\n'
    )
    settings = {"resources_file": resources, "runbook_secrets": {"ops": SECRET}}
    with receiving() as phone:
        async with drilling(tmp_path, phone, POLICY.replace("restart", "runbook"), **settings) as site:
            drill = await site.run()
    assert (drill.has_passed, drill.get_link("permission").state, receiver.posts) == (True, "untested", 0), drill.links


async def test_the_path_of_the_url_is_neither_shown_nor_stored(receiver: Receiver, executor_for: MakeExecutor) -> None:
    executor = executor_for(resources(receiver))
    receipt = await executor.execute(ACTION, KEY)
    receiver.body = b"Cannot GET /runbooks/clear"
    with pytest.raises(ActionFailed, match=f"GET {receiver.origin} answered Cannot GET …: "):
        await executor.execute(ACTION, "inc-1/2/0")

    assert receipt.detail.startswith(f"webhook {receiver.origin}: ")
    assert "/runbooks" not in (await executor._known(KEY)).model_dump_json()


@pytest.mark.parametrize("is_of_earlier_version", [False, True])
async def test_an_interrupted_run_is_continued_only_at_the_url_where_it_began(
    receiver: Receiver, executor_for: MakeExecutor, is_of_earlier_version: bool
) -> None:
    own, elsewhere = resources(receiver), replace(receiver, url=f"{receiver.origin}/other")
    first = executor_for(own)
    begun, _ = await first._begin(ACTION, KEY)
    if is_of_earlier_version:
        async with first._database.write() as unit:
            await unit.executions.forget(KEY)
            earlier = {"resource": f"webhook {receiver.url}", "start": {"status": "unknown", "detail": ""}}
            await unit.executions.begin(begun.updated(earlier))
    receiver.ran[derive_idempotency_token(KEY)] = {}

    with pytest.raises(OutcomeUnknown, match=f"webhook {receiver.origin} was being changed"):
        await executor_for(resources(elsewhere)).execute(ACTION, KEY)
    both = ResourcesFile(resources=(*resources(elsewhere, action="restart").resources, *own.resources))
    receipt = await executor_for(both).execute(ACTION, KEY)

    assert (receipt.applied, receiver.posts) == (True, 0)
    assert "/runbooks" not in receipt.detail


def test_two_webhooks_of_one_host_cannot_share_an_action() -> None:
    one, other = (resources(Receiver(f"https://hooks.example.com/{path}")).resources for path in ("one", "other"))
    with pytest.raises(ValueError, match="use 'actions' to choose one"):
        ResourcesFile(resources=(*one, *other))


@pytest.mark.parametrize(
    "text",
    [
        "webhook URL: the webhook says succeeded: done",
        "webhook URL (clear): the webhook says failed: ",
        "dry run: webhook:POST URL would be called on webhook URL with {}",
        "nothing was changed: POST URL answered 404: no; check the address",
        "GET URL could not be reached: ConnectError(''); check the address",
        "what webhook URL did cannot be undone",
    ],
)
def test_an_event_of_an_earlier_version_is_shown_without_the_path(text: str) -> None:
    origin = "https://hooks.example.com"
    for rest in ("/hooks/canary", "/?key=canary", "?canary"):
        shown, _ = mask_payload("action.received", {"detail": text.replace("URL", origin + rest)}, str)
        assert shown == {"detail": text.replace("URL", origin)}
