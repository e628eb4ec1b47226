"""Kestrel Cloud's escalation chains, integrations, routes and webhooks, and example alerts."""

from ..pages import ExpectedPage, alertmanager
from ..people import code, squads
from ..times import TUE, upcoming
from .staff import key, team_id

OPS, SUN = "Customer Ops 🛟", "Compute follow-the-sun"


def wait(minutes):
    return {"type": "wait", "duration": minutes * 60}


def on_call(name, important=False):
    kind = "notify_on_call_from_schedule"
    return {"type": kind, kind: key("S", name), "important": important}


def persons(handles, important=False):
    users = [key("U", handle) for handle in handles.split()]
    return {"type": "notify_persons", "persons_to_notify": users, "important": important}


def everyone(team):
    return {"type": "notify_team_members", "team_to_notify": team_id(team), "important": False}


class Alerting:
    def __init__(self, staff, url):
        self.url = url
        self.chains, self.policies, self.integrations, self.routes = [], [], [], []
        self.webhooks = [
            {
                "id": key("WH", "ticket"),
                "name": "Open a ticket",
                "is_webhook_enabled": True,
                "team": None,
                "url": "https://tickets.example.com/hook",
                "http_method": "POST",
                "trigger_type": "escalation",
                "forward_all": True,
                "authorization_header": "****************",
                **dict.fromkeys(("data", "username", "password", "trigger_template", "headers", "integration_filter")),
            }
        ]
        self.add_chains()
        self.add_integrations()
        for team, _, _ in squads(staff.people):
            self.chain(team, team, on_call(f"{team} primary"), wait(15), everyone(team))
            self.integration(f"{team} alerts", "alertmanager", team, team)

    def chain(self, name, team, *steps):
        self.chains.append({"id": key("F", name), "name": name, "team_id": team_id(team)})
        for n, step in enumerate(steps):
            self.policies.append(
                {"id": key("E", name, n), "escalation_chain_id": key("F", name), "position": n, **step}
            )

    def add_chains(self):
        add = self.chain
        add(
            "Compute critical",
            "Compute",
            on_call(SUN, True),
            on_call("Compute backup"),
            wait(5),
            persons("annika", True),
            wait(15),
            on_call("Duty manager"),
            {"type": "repeat_escalation"},
        )
        add("Compute default", "Compute", on_call(SUN), wait(15), wait(15), everyone("Compute"))
        add(
            "Network",
            "Network",
            on_call("Network (Terraform)"),
            persons("mariag"),
            wait(10),
            {"type": "notify_user_group", "group_to_notify": key("G", "noc"), "important": False},
        )
        add(
            "Storage",
            "Storage",
            {"type": "trigger_webhook", "action_to_trigger": self.webhooks[0]["id"]},
            wait(1),
            on_call("Storage"),
            wait(30),
            persons("hank june"),
        )
        add(
            "Observability", "Observability", on_call("Observability pairs"), wait(30), {"type": "notify_whole_channel"}
        )
        add(
            "Office hours only",
            "Observability",
            {"type": "notify_if_time_from_to", "notify_if_time_from": "08:00:00Z", "notify_if_time_to": "17:00:00Z"},
            persons("kofi"),
            wait(60),
            {"type": "resolve"},
        )
        add(
            "Flapping",
            "Storage",
            {"type": "notify_if_num_alerts_in_window", "num_alerts_in_window": 3, "num_minutes_in_window": 10},
            on_call("Storage"),
        )
        add(
            "Customer Ops",
            OPS,
            on_call("Customer Ops NZ"),
            wait(15),
            {
                "type": "notify_person_next_each_time",
                "important": False,
                "persons_to_notify_next_each_time": [key("U", handle) for handle in ("moana", "leo", "gwen")],
            },
            wait(15),
            on_call("deleted") | {"notify_on_call_from_schedule": None},
        )
        add("Empty chain", None)

    def integration(self, name, kind, team, default, *routes, heartbeat=False, grouping=None):
        """Routes are (routing type, term, chain), tried in order before the default chain."""
        for n, (routing, term, chain) in enumerate([*routes, ("regex", None, default)]):
            self.routes.append(
                {
                    "id": key("R", name, n),
                    "integration_id": key("C", name),
                    "position": n,
                    "routing_type": routing,
                    "routing_regex": term,
                    "escalation_chain_id": chain and key("F", chain),
                    "is_the_last_route": not term,
                    "slack": {"channel_id": "C0ALERTS", "enabled": True},
                    "telegram": {"id": None, "enabled": False},
                }
            )
        link = f"{self.url}/integrations/v1/{kind}/{code('', 25, name)}/"
        templates = dict.fromkeys(("resolve_signal", "acknowledge_signal", "source_link")) | {"grouping_key": grouping}
        templates |= {place: dict.fromkeys(("title", "message", "image_url")) for place in ("web", "slack", "telegram")}
        self.integrations.append(
            {
                "id": key("C", name),
                "name": name,
                "description_short": None,
                "team_id": team_id(team),
                "type": kind,
                "link": None if kind in ("inbound_email", "direct_paging") else link,
                "inbound_email": "help@oncall.example.com" if kind == "inbound_email" else None,
                "default_route": {f: self.routes[-1][f] for f in ("id", "escalation_chain_id", "slack", "telegram")},
                "templates": templates | {"sms": {"title": None}, "phone_call": {"title": None}},
                "heartbeat": {"link": f"{link}heartbeat/"} if heartbeat else None,
                **dict.fromkeys(("maintenance_mode", "maintenance_started_at", "maintenance_end_at")),
            }
        )

    def add_integrations(self):
        add = self.integration
        add(
            "Prod Alertmanager",
            "alertmanager",
            "Compute",
            "Compute default",
            ("jinja2", '{{ payload.commonLabels.env == "staging" }}', None),
            ("jinja2", '{{ payload.commonLabels.team == "network" }}', "Network"),
            ("regex", '"team": "(storage|backup)"', "Storage"),
            (
                "jinja2",
                '{{ payload.commonLabels.severity in ["critical", "page"] and '
                '"Test" not in payload.commonLabels.alertname }}',
                "Compute critical",
            ),
            heartbeat=True,
        )
        add(
            "Grafana Alerting",
            "grafana_alerting",
            "Observability",
            "Observability",
            ("jinja2", '{{ payload.commonLabels.get("severity", "") | lower == "warning" }}', "Office hours only"),
        )
        add(
            "Backup jobs",
            "webhook",
            "Storage",
            "Storage",
            ("regex", "retrying", "Flapping"),
            heartbeat=True,
            grouping="{{ payload.job }}",
        )
        add("Status checks", "formatted_webhook", OPS, "Customer Ops")
        add("Help inbox", "inbound_email", OPS, "Customer Ops")
        add("Core routers", "zabbix", "Network", "Network")
        add("Direct paging (Compute team)", "direct_paging", "Compute", "Compute critical")
        add("Trial webhook", "webhook", None, "Empty chain")


def expected_pages(now):
    at = upcoming(now, "UTC", 1, TUE, 10)

    def prod(why, targets, name, integration="Prod Alertmanager", owner="Compute", **labels):
        return ExpectedPage(
            why, integration, "alertmanager", alertmanager(at, alertname=name, **labels), at, targets, owner
        )

    def hook(why, integration, team, targets, **payload):
        return ExpectedPage(why, integration, "webhook", payload, at, targets, team)

    grafana = "Grafana Alerting", "Observability"
    return [
        prod("The default route", [SUN], "HighLoad", severity="warning"),
        prod("Two steps before the first wait", [SUN, "Compute backup"], "HostDown", severity="critical"),
        prod("The second half of a template fails", [SUN], "TestAlert", severity="critical"),
        prod("A route without a chain", [], "HostDown", severity="critical", env="staging"),
        prod(
            "The first match wins",
            ["Network (Terraform)", "mariag@example.com"],
            "BgpDown",
            severity="critical",
            team="network",
        ),
        prod("A regular expression over the JSON", ["Storage"], "DiskFailed", team="backup"),
        prod("A pair on call", ["Observability pairs"], "IngestStopped", *grafana),
        prod("Within the step's hours", ["kofi.mensah@example.com"], "SlowQueries", *grafana, severity="Warning"),
        hook("A webhook and a wait come first", "Backup jobs", "Storage", ["Storage"], job="nightly", message="failed"),
        hook("Too few alerts in the window", "Backup jobs", "Storage", [], job="hourly", message="retrying"),
        hook(
            "A formatted webhook",
            "Status checks",
            OPS,
            ["Customer Ops NZ"],
            alert_uid="portal",
            title="Portal down",
            state="alerting",
        ),
        hook("An empty chain", "Trial webhook", None, [], message="Hello"),
    ]
