"""Pages arrive at a real ntfy server and at a real SMTP server (Mailpit), and their errors are understood."""

import httpx
import pytest

from incident_commander.oncall.channels import Channel, Message
from incident_commander.oncall.channels.answers import MessageRefusal
from incident_commander.oncall.personal.providers import MailServer
from incident_commander.oncall.personal.templates import ChannelTemplate

from .. import http_client
from ..oncall.test_delivery import acknowledgeable, with_ana
from ..running import REPOSITORY, ProcessGroup, free_port

pytestmark = pytest.mark.full

PROGRAMS = REPOSITORY / ".data/servers/channels/bin"
FOOTER = "Acknowledge: https://ic.example/api/ack/inc-1/a_b-c"
ODD_PASSWORD = "%41+&=/?#@{email}ü"
PAGE = Message("CRITICAL: 障害", "It fails.", "critical", footer=FOOTER)


def program(name):
    if not (PROGRAMS / name).exists():
        pytest.skip(f"{name} is not installed; run scripts/servers")
    return str(PROGRAMS / name)


@pytest.fixture
def ntfy(tmp_path, request):
    address = f"127.0.0.1:{free_port()}"
    command = [program("ntfy"), "serve", f"--listen-http={address}", *getattr(request, "param", ())]
    with ProcessGroup(command, log=tmp_path / "ntfy.log") as server:
        server.wait_until(lambda: http_client.get(f"http://{address}/v1/health").is_success, 60, "ntfy")
        yield address


@pytest.fixture
def mailpit(tmp_path):
    smtp, api = (f"127.0.0.1:{free_port()}" for _ in range(2))
    command = [
        program("mailpit"), f"--smtp={smtp}", f"--listen={api}", f"--database={tmp_path / 'mail.db'}",
        "--smtp-auth-allow-insecure", "--smtp-allowed-recipients=@example.com$", "--smtp-disable-rdns",
        "--disable-version-check",
    ]  # fmt: skip
    with ProcessGroup(
        command, log=tmp_path / "mailpit.log", env={"MP_SMTP_AUTH": f"pager:s3cret night@example.com:{ODD_PASSWORD}"}
    ) as server:
        server.wait_until(lambda: http_client.get(f"http://{api}/readyz").is_success, 60, "Mailpit")
        yield smtp, f"http://{api}/api/v1"


def published(address):
    lines = http_client.get(f"http://{address}/on-call/json?poll=1").text.split("\n")
    return [httpx.Response(200, text=line).json() for line in lines if line]


def mails(api):
    listed = http_client.get(f"{api}/messages").json()["messages"]
    return [http_client.get(f"{api}/message/{each['ID']}").json() for each in listed]


def mail_url(smtp, password="s3cret", to="ana@example.com"):
    return f"mailto://{smtp}?user=pager&pass={password}&from=pager@example.com&to={to}&mode=insecure"


@pytest.mark.parametrize("name", ["Down", "Сбой🔥" * 20])
async def test_ntfy_gets_every_link_of_a_storm_as_text(tmp_path, ntfy, name):
    async with with_ana(tmp_path, f"ntfy://{ntfy}/on-call") as shop:
        incidents = await shop.storm(40, name)
        await shop.settle()
    assert acknowledgeable(each["message"] for each in published(ntfy)) == sorted(incidents)
    assert shop.paged("ben") == set()


@pytest.mark.parametrize("character", ["a", "ж", "障", "🔥", '"'])
async def test_ntfy_accepts_a_long_message_in_any_script(ntfy, character):
    message = Message(character * 300, character * 9000, "critical", footer=FOOTER)
    assert await Channel(f"ntfy://{ntfy}/on-call").send(message) == ""
    (arrived,) = published(ntfy)
    assert arrived["message"].startswith(character * 300)
    assert arrived["message"].endswith(FOOTER)


@pytest.mark.parametrize("ntfy", [["--message-size-limit=1024"]], indirect=True)
async def test_lists_adapt_to_an_ntfy_server_with_a_lower_limit(tmp_path, ntfy):
    async with with_ana(tmp_path, f"ntfy://{ntfy}/on-call") as shop:
        incidents = await shop.storm(14)
        await shop.settle()
    assert acknowledgeable(each["message"] for each in published(ntfy)) == sorted(incidents)


@pytest.mark.parametrize("ntfy", [["--visitor-request-limit-burst=1"]], indirect=True)
async def test_the_rate_limit_of_ntfy_is_reported_as_such(ntfy):
    channel = Channel(f"ntfy://{ntfy}/on-call")
    assert [await channel.send(PAGE) for _ in range(2)] == ["", "it answered 429 (Too Many Requests)"]


async def test_a_mail_has_every_link_of_a_storm(tmp_path, mailpit):
    smtp, api = mailpit
    async with with_ana(tmp_path, mail_url(smtp)) as shop:
        incidents = await shop.storm(40, "障害")
        await shop.settle()
    (mail,) = mails(api)
    assert mail["Subject"] == "CRITICAL: 40 incidents (40 need you)"
    assert acknowledgeable(mail["Text"].splitlines()) == sorted(incidents)


@pytest.mark.parametrize(("wrong", "code"), [({"password": "wr0ng"}, 535), ({"to": "ana@other.example"}, 550)])
async def test_a_mail_that_the_server_rejects_is_not_delivered(mailpit, wrong, code):
    smtp, api = mailpit
    failure = await Channel(mail_url(smtp, **wrong)).send(PAGE)
    assert (str(code) in failure, isinstance(failure, MessageRefusal), mails(api)) == (True, False, [])


async def test_the_form_for_a_mail_server_works_with_special_characters_in_the_password(mailpit):
    smtp, api = mailpit
    server = MailServer(*smtp.split(":"), "insecure", "night@example.com", ODD_PASSWORD, "On call <pager@example.com>")
    channel = ChannelTemplate("Email", server.urls()["email"]).channel("ana+pages@example.com")
    assert ((await channel.probe()).proved, await channel.send(PAGE)) == (True, "")
    (mail,) = mails(api)
    assert (mail["From"]["Name"], mail["To"][0]["Address"]) == ("On call", "ana+pages@example.com")
