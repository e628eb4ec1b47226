"""The shop's deployment tool. It reports each deployment to Incident Commander, and rolls one back when asked to.

`POST /runbook` and `GET /runbook` are the webhook runbook that docs/how-to/actions.md describes. `POST /deploy` is what
`./shop deploy` calls. `POST /pager` stands in for your phone: it prints the notifications that it receives.
"""

import hashlib
import hmac
import json
import threading
import time
from collections.abc import Callable

from processes import ShopError
from web import Handler, Server, post

SIGNATURE_SECONDS = 300
"""An older signature is refused, so that a recorded request cannot be sent again later."""
ROUTING_KEY = "0123456789abcdef0123456789abcdef"
"""Changes are sent in PagerDuty's format, which requires a key. Any key will do, because the secret is checked."""

Result = dict[str, str]


class Deployer:
    """Replaces the release of checkout. `run_release` starts a release in place of the running one."""

    def __init__(self, run_release: Callable[[str], None], release: str, commander_url: str, alert_secret: str) -> None:
        self._run_release = run_release
        self._releases = [release]
        self._commander_url = commander_url
        self._credentials = {"Authorization": f"Bearer {alert_secret}"}
        self._results: dict[str, Result] = {}
        self._lock = threading.Lock()

    def deploy(self, release: str) -> Result:
        """Deploy a release and report it as a change."""
        with self._lock:
            if release == self._releases[-1]:
                return {"status": "failed", "detail": f"checkout {release} is already running."}
            self._run_release(release)
            self._releases.append(release)
        print(f"Deployed checkout {release}.")
        details = {"service": "checkout", "kind": "deploy"}
        change = {"summary": f"checkout {release}", "source": "shop", "custom_details": details}
        event = {"routing_key": ROUTING_KEY, "payload": change}
        try:
            post(f"{self._commander_url}/v2/change/enqueue", json.dumps(event).encode(), self._credentials)
        except OSError as error:
            problem = f"could not report it to Incident Commander at {self._commander_url}: {error}"
            return {"status": "failed", "detail": f"Deployed checkout {release}, but {problem}"}
        return {"status": "succeeded", "detail": f"Deployed checkout {release} and reported it to Incident Commander."}

    def run_once(self, key: str, action: str, service: str) -> Result:
        """Run an action, or return the earlier result if its idempotency key has been seen before."""
        with self._lock:
            if key not in self._results:
                self._results[key] = self._run(action, service)
            return self._results[key]

    def result(self, key: str) -> Result:
        """Return the result of the action with this idempotency key."""
        with self._lock:
            return self._results.get(key, {"status": "unknown", "detail": ""})

    def _run(self, action: str, service: str) -> Result:
        if (action, service) != ("rollback", "checkout"):
            return {"status": "failed", "detail": "This runbook can only roll back checkout."}
        if len(self._releases) < 2:
            return {"status": "failed", "detail": "checkout has no earlier release."}
        self._run_release(self._releases[-2])
        detail = f"Rolled back checkout from {self._releases.pop()} to {self._releases[-1]}."
        print(detail)
        return {"status": "succeeded", "detail": detail}


def signature(secret: str, method: str, key: str, body: bytes, at: int) -> str:
    """Return the value of the header Incident-Commander-Signature. `at` is in seconds since the epoch."""
    signed = f"{at}.{method}.{key}.".encode() + body
    return f"t={at},v1={hmac.new(secret.encode(), signed, hashlib.sha256).hexdigest()}"


def is_signed(secret: str, method: str, key: str, body: bytes, header: str) -> bool:
    """Return whether a request was signed recently with the secret."""
    at = header.removeprefix("t=").partition(",")[0]
    if not at.isdecimal() or abs(time.time() - int(at)) > SIGNATURE_SECONDS:
        return False
    return hmac.compare_digest(header.encode(), signature(secret, method, key, body, int(at)).encode())


def server(deployer: Deployer, port: int, secret: str) -> Server:
    """Return the deployer's HTTP server."""

    class Requests(Handler):
        def do_POST(self) -> None:
            body, key = self.body(), self.headers.get("Idempotency-Key", "")
            if self.path == "/pager":
                page = json.loads(body)
                print(f"\n[pager] {page['title']}\n{page['message']}\n")
                self.reply(200, {})
            elif not is_signed(secret, self.command, key, body, self.headers.get("Incident-Commander-Signature", "")):
                self.reply(403, "The signature is wrong or too old.")
            elif self.command == "GET":
                self.reply(200, deployer.result(key))
            else:
                self.reply(200, self.carry_out(key, json.loads(body)))

        do_GET = do_POST

        def carry_out(self, key: str, request: dict[str, str]) -> Result:
            try:
                if self.path == "/deploy":
                    return deployer.deploy(request["release"])
                return deployer.run_once(key, request["action"], request["service"])
            except ShopError as error:
                return {"status": "failed", "detail": str(error)}

    return Server(port, Requests)
