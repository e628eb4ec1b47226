"""Generates the configuration snippets and commands that the Setup page and `init` offer for copying."""

from urllib.parse import urlsplit

SECRET = "YOUR_ALERT_SECRET"

NOTIFICATION_EXAMPLES = {
    "Slack": "https://hooks.slack.com/services/T000/B000/XXXX",
    "Microsoft Teams": "https://example.logic.azure.com/workflows/ID/triggers/manual/paths/invoke?sig=XXXX",
    "Discord": "https://discord.com/api/webhooks/0000/XXXX",
    "Google Chat": "https://chat.googleapis.com/v1/spaces/SPACE/messages?key=KEY&token=TOKEN",
    "Email": "mailtos://USER:PASSWORD@example.com?smtp=smtp.example.com&to=oncall@example.com",
    "ntfy": "https://ntfy.sh/TOPIC",
    "Webhook": "https://hooks.example.com/incidents",
}

AMTOOL = """amtool alert add TestAlert service=setup-test severity=critical \\
  --annotation=summary='"This is a test."' \\
  --alertmanager.url=http://localhost:9093"""


def build_alertmanager_snippet(origin: str, *, with_secret: bool) -> str:
    """Return a valid alertmanager.yml, with comments that explain how to merge it into an existing file."""
    secret = f"\n        http_config:\n          authorization:\n            credentials: {SECRET}"
    return f"""route:
  receiver: default  # Keep your own default receiver.
  routes:
    - receiver: incident-commander  # Put this route first.
      continue: true
      group_by: [alertname]
      group_wait: 1s
      group_interval: 10s
    # Your own routes go here.
    - continue: false  # Put this last, so that your default receiver still gets alerts.
receivers:
  - name: default
  - name: incident-commander
    webhook_configs:
      - url: {origin}/api/alerts/alertmanager
        send_resolved: true{secret if with_secret else ""}"""


def build_prometheus_snippet(origin: str, *, with_secret: bool) -> str:
    """Return the prometheus.yml lines that make Prometheus send alerts directly to this server."""
    scheme, address, path, *_ = urlsplit(origin)
    options = {
        "scheme: https": scheme == "https",
        f"path_prefix: {path}": bool(path),
        f"authorization:\n        credentials: {SECRET}": with_secret,
    }
    lines = "".join(f"\n      {option}" for option, applies in options.items() if applies)
    return f'alerting:\n  alertmanagers:\n    - static_configs:\n        - targets: ["{address}"]{lines}'


def build_curl_command(origin: str, *, with_secret: bool) -> str:
    """Return a curl command that sends an alert."""
    secret = f"  -H 'Authorization: Bearer {SECRET}' \\\n" if with_secret else ""
    body = '[{"labels": {"alertname": "TestAlert", "service": "setup-test", "severity": "critical"}}]'
    return f"curl {origin}/api/v2/alerts \\\n  -H 'Content-Type: application/json' \\\n{secret}  -d '{body}'"


def build_deployment_command(origin: str, *, with_secret: bool) -> str:
    """Return a curl command that reports a deployment."""
    secret = f"  -H 'Authorization: Bearer {SECRET}' \\\n" if with_secret else ""
    body = """{
  "routing_key": "0123456789abcdef0123456789abcdef",
  "payload": {"summary": "checkout 4.2 is live", "custom_details": {"service": "checkout", "version": "4.2"}}
}"""
    return f"curl {origin}/v2/change/enqueue \\\n{secret}  -d '{body}'"
