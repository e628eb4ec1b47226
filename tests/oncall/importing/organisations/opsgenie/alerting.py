"""Larkspur Pay's escalations, routing rules, integrations, policies and heartbeats, and example alerts."""

from ..pages import ExpectedPage
from ..people import ZONES, guid, squads
from ..times import SAT, TUE, WED, stamp, upcoming
from .staff import condition, criteria, every_day, minutes, team_ref, weekdays

TEAM_INTEGRATIONS = [
    ("Platform Prometheus", "Prometheus", "Platform"),
    ("Platform API", "API", "Platform"),
    ("CloudWatch eu-west-1", "CloudWatch", "Platform"),
    ("Payments API", "API", "Payments"),
    ("Payments Datadog", "Datadog", "Payments"),
    ("Airflow", "API", "Data"),
    ("SIEM", "API", "Security"),
    ("Support inbox", "Email", "Merchant Support"),
    ("Support API", "API", "Merchant Support"),
    ("Old Pingdom", "PingdomWebhook", "Platform"),
    ("Slack alerts", "SlackApp", None),
    ("Default API", "API", None),
]


class Alerting:
    def __init__(self, staff, now):
        self.staff = staff
        self.escalations, self.routing, self.integrations = [], {}, []
        self.add_escalations()
        self.add_routing()
        for row in TEAM_INTEGRATIONS:
            self.integration(*row)
        for team, _, _ in squads(staff.people):
            self.escalation(f"{team}_escalation", team, (0, f"schedule:{team}_schedule"), (10, f"team:{team}", "all"))
            self.route(team, "Default Routing Rule", f"escalation:{team}_escalation")
            self.integration(f"{team} API", "API", team)
        self.heartbeats = [
            heartbeat("settlement-batch", "Payments", 1, "days", "P1"),
            heartbeat("prometheus-watchdog", "Platform", 5, "minutes", "P2"),
            heartbeat("warehouse load", "Data", 6, "hours", "P3") | {"expired": True},
            heartbeat("old-backup", None, 25, "hours", "P3") | {"enabled": False},
        ]
        self.policies = [
            policy(
                "Staging is P5",
                "alert",
                None,
                condition("tags", "contains", "staging"),
                priority="P5",
                message="{{message}}",
                **{"continue": True},
            ),
            policy("Drop sandbox", "notification", "Payments", condition("entity", "equals", "sandbox"), suppress=True),
            policy(
                "P4 waits for morning",
                "notification",
                "Data",
                condition("priority", "equals", "P4"),
                delayAction={"delayOption": "next-weekday", "untilHour": 9, "untilMinute": 0},
            ),
        ]
        start, end = (stamp(upcoming(now, "UTC", 3, SAT, hour)) for hour in (1, 5))
        self.maintenance = [
            {
                "id": guid("maintenance"),
                "status": "planned",
                "description": "Ledger upgrade",
                "time": {"type": "schedule", "startDate": start, "endDate": end},
                "rules": [
                    {
                        "state": "disabled",
                        "entity": {"id": guid("integration", "Payments Datadog"), "type": "integration"},
                    }
                ],
            }
        ]
        self.services = [
            {"id": guid("service", name), "name": name, "description": "", "teamId": guid("team", team), "tags": []}
            for name, team in (("Card processing", "Payments"), ("API gateway", "Platform"))
        ]

    def escalation(self, name, team, *steps, repeat=0):
        """Steps are (minutes since the alert, recipient[, notify type[, condition]])."""

        def rule(delay, who, notify="default", when="if-not-acked"):
            recipient = self.staff.recipient(who)
            return {"condition": when, "notifyType": notify, "delay": minutes(delay), "recipient": recipient}

        record = {"id": guid("escalation", name), "name": name, "description": "", "rules": [rule(*s) for s in steps]}
        if team:
            record["ownerTeam"] = team_ref(team)
        if repeat:
            record["repeat"] = {
                "waitInterval": 10,
                "count": repeat,
                "resetRecipientStates": False,
                "closeAlertAfterAll": False,
            }
        self.escalations.append(record)

    def add_escalations(self):
        add, platform, payments = self.escalation, "schedule:Platform_schedule", "schedule:Payments_schedule"
        backup, commanders = "schedule:Platform_secondary", "schedule:Incident commanders"
        add("Platform_escalation", "Platform", (0, platform), (5, backup), (15, "team:Platform", "all"), repeat=2)
        add("Platform_P1", "Platform", (0, platform), (0, backup), (0, "maren"), (10, commanders))
        add(
            "Payments_escalation",
            "Payments",
            (0, payments),
            (5, payments, "next"),
            (20, "team:Payments", "admins"),
            (120, "priya", "default", "if-not-closed"),
        )
        add("Card schemes", "Payments", (0, "akim2"), (0, "fatima"), (10, payments))
        add("Data_escalation", "Data", (3, "schedule:Data_schedule"), (30, "paul"), (30, "wendy"))
        add("Security_escalation", "Security", (0, "schedule:Security_schedule"), (10, "team:Security", "users"))
        add("Support_escalation", "Merchant Support", (0, "schedule:Merchant Support_schedule"), (15, "tess"))
        add("Major incident", None, (0, commanders), (5, "team:Platform"))

    def route(self, team, name, notify, *conditions, any_of=False, during=None, zone="Europe/London"):
        rules = self.routing.setdefault(guid("team", team), [])
        rules.append(
            {
                "id": guid("route", team, name),
                "name": name,
                "isDefault": name.startswith("Default"),
                "order": len(rules),
                "criteria": criteria(*conditions, any_of=any_of),
                "timezone": zone,
                "notify": self.staff.recipient(notify),
                **({"timeRestriction": during} if during else {}),
            }
        )

    def add_routing(self):
        add, when, default = self.route, condition, "Default Routing Rule"
        add("Platform", "Staging", "none", when("tags", "contains", "staging"))
        add("Platform", "P1", "escalation:Platform_P1", when("priority", "equals", "P1"))
        add("Platform", default, "escalation:Platform_escalation")
        add(
            "Payments",
            "Schemes",
            "escalation:Card schemes",
            when("message", "matches", ".*(Visa|Amex).*"),
            when("extra-properties", "equals", "acquiring", key="component"),
            any_of=True,
        )
        add("Payments", default, "escalation:Payments_escalation")
        add(
            "Data",
            "Quiet nights",
            "none",
            when("priority", "equals", "P1", True),
            when("source", "starts-with", "airflow"),
            during=every_day(22, 6),
            zone=ZONES["NY"],
        )
        add("Data", default, "escalation:Data_escalation")
        add("Security", default, "escalation:Security_escalation")
        add(
            "Merchant Support",
            "Desk hours",
            "schedule:Merchant Support_schedule",
            during=weekdays(8, 20),
            zone=ZONES["SYD"],
        )
        add("Merchant Support", default, "escalation:Support_escalation")

    def integration(self, name, kind, team):
        record = {
            "id": guid("integration", name),
            "name": name,
            "type": kind,
            "enabled": not name.startswith("Old"),
            "suppressNotifications": False,
            "ignoreRespondersFromPayload": False,
            "responders": [],
            "isAdvanced": False,
        }
        if team:
            record |= {"teamId": guid("team", team), "ownerTeam": team_ref(team), "assignedTeam": team_ref(team)}
        if kind == "Email":
            record |= {"emailUsername": "support", "emailAddress": "support@larkspur.example.com"}
        else:
            record |= {"allowReadAccess": True, "allowWriteAccess": True, "allowConfigurationAccess": False}
        self.integrations.append(record | {"isAdvanced": name == "SIEM"})


def actions(integration):
    """An integration's actions. The SIEM's first one ignores its own self-tests."""
    everything = {"conditionMatchType": "match-all", "conditions": []}
    common = {"order": 1, "filter": everything, "alias": "{{alias}}", "user": "{{user}}", "note": "{{note}}"}
    tests = {"conditionMatchType": "match-all-conditions", "conditions": [condition("message", "contains", "selftest")]}
    ignored = [{"type": "ignore", "name": "Self-tests", "order": 0, "filter": tests}]
    return {
        "ignore": ignored if integration["name"] == "SIEM" else [],
        "create": [common | {"type": "create", "name": "Create Alert", "message": "{{message}}", "responders": []}],
        "close": [common | {"type": "close", "name": "Close Alert"}],
        "acknowledge": [],
        "addNote": [],
    }


def heartbeat(name, team, interval, unit, priority):
    return {
        "name": name,
        "description": "",
        "interval": interval,
        "intervalUnit": unit,
        "enabled": True,
        "expired": False,
        "alertMessage": f"{name} is expired",
        "alertTags": ["heartbeat"],
        "alertPriority": priority,
        **({"ownerTeam": team_ref(team)} if team else {}),
    }


def policy(name, kind, team, when, **effects):
    record = {"id": guid("policy", name), "name": name, "type": kind, "order": 0, "enabled": True}
    return record | {"filter": criteria(when), **effects} | ({"teamId": guid("team", team)} if team else {})


def expected_pages(now):
    afternoon, night = upcoming(now, "UTC", 1, TUE, 15), upcoming(now, ZONES["NY"], 1, WED, 2)
    owners = {name: team for name, _, team in TEAM_INTEGRATIONS}

    def page(why, integration, targets, message, at=afternoon, **fields):
        team = owners[integration] or fields["responders"][0]["name"]
        payload = {"message": message, "alias": guid(why), **fields}
        return ExpectedPage(why, integration, "opsgenie", payload, at, targets, team)

    schemes = ["akim2@example.com", "Fatima.Qureshi@example.com"]
    everyone = ["Platform_schedule", "Platform_secondary", "maren.vogt@example.com"]
    security = [{"type": "team", "name": "Security"}]
    return [
        page("The default rule", "Platform API", ["Platform_schedule"], "Disk filling"),
        page("Three rules without delay", "Platform API", everyone, "Gateway down", priority="P1"),
        page("The first matching rule wins", "Platform API", [], "Gateway down", priority="P1", tags=["staging"]),
        page("A regular expression", "Payments API", schemes, "Timeouts from Visa link"),
        page("An extra property", "Payments API", schemes, "Declines up", details={"component": "acquiring"}),
        page("Neither condition holds", "Payments API", ["Payments_schedule"], "Refund queue slow"),
        page("A policy suppresses it", "Payments API", [], "Refund queue slow", entity="sandbox"),
        page("Outside the rule's hours", "Airflow", ["Data_schedule"], "Load failed", source="airflow-prod"),
        page("Inside the rule's hours", "Airflow", [], "Load failed", night, source="airflow-prod"),
        page(
            "A negated condition", "Airflow", ["Data_schedule"], "Load failed", night, source="airflow", priority="P1"
        ),
        page("The payload names the team", "Default API", ["Security_schedule"], "Root login", responders=security),
        page(
            "Straight to a schedule",
            "Support API",
            ["Merchant Support_schedule"],
            "Merchant locked out",
            upcoming(now, ZONES["SYD"], 1, TUE, 10),
        ),
    ]
