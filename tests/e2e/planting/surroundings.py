"""The systems around the installation, as mocks on 127.0.0.1."""

import hashlib
import json
import socket
import time
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path

from tests.alerts.sources import sns_sender
from tests.loopback import slack
from tests.oncall.mail_server import mail_server
from tests.oncall.push_service import push_service
from tests.telemetry.json_server import Reply, Request, json_server

from . import shop_plugin
from .planter import PLANTED, SERVICE

INTEGRATION_TOKEN, PAGERDUTY_SECRET = "the-token-of-an-integration", "the-secret-of-pagerduty"
SLACK_USER = "U012ABCDE"
MAIL_USER = MAIL_PASSWORD = f"{PLANTED}-mail"


class Surroundings:
    """The mocks, which run until `stack` is closed.

    Attributes:
        api: Stands in for the channels, GitHub, the model and the sources of telemetry.
        down: A port that is reserved and refuses connections. It stands in for a host and a cluster.
        plugins: A folder that installs shop_plugin.py if it is on Python's path.
    """

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        self.api = stack.enter_context(json_server())
        self.api.answer = _answer
        self.slack = stack.enter_context(slack.slack())
        self.push = stack.enter_context(push_service())
        self.mail = stack.enter_context(mail_server(MAIL_USER, MAIL_PASSWORD))
        reserved = stack.enter_context(socket.socket())
        reserved.bind(("127.0.0.1", 0))
        self.down = reserved.getsockname()[1]
        self._released_at = (datetime.now(UTC) - timedelta(minutes=5)).isoformat()
        self._release = folder / "release"
        self._release.write_text(str(shop_plugin.BAD_RELEASE))
        self.plugins = folder / "plugins"
        _install_plugin(self.plugins)

    @property
    def inbox(self) -> str:
        """The start of a channel's URL."""
        return self.api.url.replace("http:", "json:") + "/inbox"

    @property
    def variables(self) -> dict[str, str]:
        shop = {"service": SERVICE, "release": str(self._release), "released_at": self._released_at}
        return {
            "IC_PLUGIN_OPTIONS": json.dumps({"shop": shop}),
            "IC_PLUGIN_LIVE_ACTIONS": json.dumps({"shop": ["rollback"]}),
            "SNS_CERTIFICATE": sns_sender.certificate().decode(),
            "IC_PUSH_SERVICES": json.dumps([self.push.url]),
            "IC_PAGERDUTY_WEBHOOK_SECRETS": json.dumps([PAGERDUTY_SECRET]),
            "IC_SLACK_API_URL": f"{self.slack.url}/api",
            "IC_SLACK_BOT_TOKEN": slack.BOT_TOKEN,
            "IC_SLACK_CHANNEL": slack.CHANNEL,
            "IC_SLACK_SIGNING_SECRET": slack.SIGNING_SECRET.get_secret_value(),
            "IC_SLACK_APPROVERS": json.dumps([SLACK_USER]),
        }

    @property
    def addresses(self) -> dict[str, str]:
        """The values of the placeholders in the configuration files."""
        digest = hashlib.sha256(INTEGRATION_TOKEN.encode()).hexdigest()
        return {"api": self.api.url, "inbox": self.inbox, "down": str(self.down), "integration": digest}

    def list_notifications(self) -> list[object]:
        return [
            request.body for request in self.api.requests if request.path.startswith("/inbox")
        ] + self.slack.messages


def _answer(request: Request) -> Reply:
    if request.path.endswith("/issues"):
        return Reply({"html_url": f"https://github.example{request.path}/1"}, 201)
    if request.path.startswith("/inbox"):
        return Reply()
    if request.path.endswith("/chat/completions"):
        return Reply({"error": {"message": f"The model {request.body['model']} does not exist."}}, 404)
    empty = {
        "query": {"resultType": "vector", "result": []},
        "query_range": {"resultType": "matrix", "result": []},
        "rules": {"groups": []},
        "metadata": {},
    }
    if request.parameters.get("query") == "time()":
        return Reply({"status": "success", "data": {"resultType": "scalar", "result": [time.time(), str(time.time())]}})
    return Reply({"status": "success", "data": empty.get(request.path.rpartition("/")[2], [])})


def _install_plugin(folder: Path) -> None:
    metadata = folder / "shop-1.0.dist-info"
    metadata.mkdir(parents=True)
    (metadata / "METADATA").write_text("Name: shop\nVersion: 1.0\n")
    (metadata / "entry_points.txt").write_text(
        f"[incident_commander.telemetry_sources]\nshop = {shop_plugin.__name__}:SOURCE\n"
        f"[incident_commander.action_executors]\nshop = {shop_plugin.__name__}:EXECUTOR\n"
    )
