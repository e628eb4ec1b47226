"""Tidewater Market's escalation policies, services, event rules and maintenance, and example alerts."""

from ..pages import ExpectedPage
from ..people import ZONES, code, guid, squads
from ..times import SUN, TUE, stamp, upcoming
from .staff import entity, named, ref

EVENTS, SEARCH = "events_api_v2_inbound_integration", "Search \N{EN DASH} Bereitschaft"
ROUTER, RULESET = "Production events", "Default Global Ruleset"


def routing_key(name):
    return code("R", 31, name) if name in (ROUTER, RULESET) else guid("key", name).replace("-", "")


def service_id(name):
    return named("service", name)["id"]


def rule(label, actions, *expressions, **more):
    conditions = [{"expression": expression} for expression in expressions]
    return {"id": guid(label)[:8], "label": label, "conditions": conditions, "actions": actions, **more}


def path(kind, parent, rules=(), otherwise=None):
    sets = [{"id": "start", "rules": list(rules)}]
    return {"type": kind, "parent": parent, "sets": sets, "catch_all": {"actions": otherwise or {}}, "version": "1"}


class Alerting:
    def __init__(self, staff, now):
        self.staff, self.policies, self.services = staff, {}, []
        self.add_policies()
        self.add_services()
        for team, _, handles in squads(staff.people):
            self.policy(team, team, (15, f"{team} Primary"), (15, handles.split()[0]))
            self.service(f"{team} service", team, f"{team} events")
        self.add_event_rules()
        start, end = (stamp(upcoming(now, ZONES["CHI"], 2, SUN, hour)) for hour in (1, 4))
        self.maintenance = [
            entity(
                "maintenance_window",
                "Postgres upgrade",
                sequence_number=41,
                description="Postgres upgrade",
                start_time=start,
                end_time=end,
                services=[named("service", "Postgres")],
                teams=[named("team", "Databases")],
                created_by=staff.ref("gloria"),
            )
        ]

    def policy(self, name, team, *levels, loops=0, round_robin=False):
        """Levels are (minutes until the next level, target, ...). Targets in lower case are people."""
        strategy = {"type": "round_robin" if round_robin else "assign_to_everyone"}
        rules = [
            {
                "id": code("P", 6, name, n),
                "escalation_delay_in_minutes": delay,
                "targets": [self.staff.ref(t) if t.islower() else named("schedule", t) for t in targets],
                "escalation_rule_assignment_strategy": strategy,
            }
            for n, (delay, *targets) in enumerate(levels)
        ]
        self.policies[name] = entity("escalation_policy", name) | {
            "name": name,
            "description": None,
            "escalation_rules": rules,
            "num_loops": loops,
            "services": [],
            "teams": [named("team", team)] if team else [],
            "on_call_handoff_notifications": "if_has_services",
        }

    def add_policies(self):
        add = self.policy
        add("SRE", "SRE", (10, "SRE Primary"), (15, "SRE Secondary", "nora"), (30, "Duty Managers"), loops=2)
        add("Checkout", "Checkout", (5, "Checkout", "chrislee"), (10, "dana", "SRE Primary"), loops=9)
        add("Search", "Search & Discovery", (30, SEARCH), (30, "jurgen", "olga"))
        add("Databases", "Databases", (15, "DBA 12h"), (15, "gloria", "ed", "jin"), loops=1)
        add("Warehouse", "Fulfilment", (20, "Warehouse Hours"), (20, "Duty Managers"))
        add("Carrier triage", "Fulfilment", (30, "talia", "wei", "angus"), round_robin=True)
        add("Default", None, (30, "OLD Monolith (do not use)"), (30, "nora"))

    def service(self, name, policy, *integrations, urgency="high", **settings):
        """An integration is a name, or (name, type, vendor)."""
        policy = self.policies[policy]
        service = entity("service", name) | {
            "name": name,
            "description": None,
            "status": "active",
            "created_at": "2022-04-05T15:00:00Z",
            "auto_resolve_timeout": None,
            "acknowledgement_timeout": None,
            "integrations": [],
            "alert_creation": "create_alerts_and_incidents",
            "escalation_policy": ref(policy),
            "teams": policy["teams"],
            "incident_urgency_rule": {"type": "constant", "urgency": urgency},
            "support_hours": None,
            "scheduled_actions": [],
            **settings,
        }
        for item in integrations:
            label, kind, vendor = (item, EVENTS, None) if isinstance(item, str) else item
            made = entity(kind, label) | {"name": label, "service": ref(service)}
            made |= {
                "vendor": vendor and named("vendor", vendor),
                "self": f"{service['self']}/integrations/{made['id']}",
            }
            if "email" in kind:
                made["integration_email"] = "carriers@tidewater.example.com"
            else:
                made["integration_key"] = routing_key(label)
            service["integrations"].append(made)
        policy["services"].append(ref(service))
        self.services.append(service)

    def add_services(self):
        add = self.service
        add("Kubernetes", "SRE", ("Prometheus", EVENTS, "Prometheus"), acknowledgement_timeout=1800)
        add("Edge", "SRE", ("CloudWatch", "aws_cloudwatch_inbound_integration", "Amazon CloudWatch"), "Edge events")
        add(
            "Checkout API",
            "Checkout",
            "Checkout events",
            ("Datadog", "generic_events_api_inbound_integration", "Datadog"),
            alert_grouping_parameters={"type": "time", "config": {"timeout": 5}},
        )
        add("Search", "Search", "Search events", urgency="severity_based", auto_resolve_timeout=14400)
        add("Postgres", "Databases", "Postgres events")
        add("Slow queries", "Databases", urgency="low")
        add(
            "Warehouse robots",
            "Warehouse",
            "Robot events",
            incident_urgency_rule={
                "type": "use_support_hours",
                "during_support_hours": {"type": "constant", "urgency": "high"},
                "outside_support_hours": {"type": "constant", "urgency": "low"},
            },
            support_hours={
                "type": "fixed_time_per_day",
                "time_zone": ZONES["SYD"],
                "start_time": "06:00:00",
                "end_time": "20:00:00",
                "days_of_week": [1, 2, 3, 4, 5],
            },
            scheduled_actions=[
                {
                    "type": "urgency_change",
                    "to_urgency": "high",
                    "at": {"type": "named_time", "name": "support_hours_start"},
                }
            ],
        )
        add("Carriers", "Carrier triage", ("Carrier email", "generic_email_inbound_integration", "Email"))
        add("Monolith", "Default", "Nagios", status="disabled")

    def add_event_rules(self):
        def to(name):
            return {"route_to": service_id(name)}

        parent = {"id": guid(ROUTER), "type": "event_orchestration_reference"}
        routes = [
            rule("Old catch-all", to("Monolith"), "event.source exists", disabled=True),
            rule("Databases", to("Postgres"), "event.summary matches part 'postgres'", "event.class matches 'db'"),
            rule(
                "Checkout",
                to("Checkout API"),
                "event.custom_details.team matches 'checkout' and not event.severity matches 'info'",
            ),
            rule("Nodes", to("Kubernetes"), "event.source matches regex '^node-[0-9]+'"),
        ]
        inlet = {"id": guid(ROUTER, "inlet"), "label": f"{ROUTER} Default Integration"}
        self.orchestrations = [
            {
                "id": parent["id"],
                "name": ROUTER,
                "description": None,
                "team": named("team", "SRE"),
                "routes": len(routes),
                "integrations": [inlet | {"parameters": {"routing_key": routing_key(ROUTER), "type": "global"}}],
            }
        ]
        self.paths = {
            "router": path("router", parent, routes, {"route_to": "unrouted"}),
            "global": path("global", parent, [rule("Load tests", {"drop_event": True}, "event.group matches 'load'")]),
            "unrouted": path("unrouted", parent, otherwise={"suppress": True}),
        }
        staging = rule("Staging", {"suppress": True}, "event.custom_details.env matches 'staging'")
        self.service_rules = {service_id("Kubernetes"): [staging]}
        self.rulesets = [
            {
                "id": guid(RULESET),
                "name": RULESET,
                "type": "default_global",
                "team": None,
                "routing_keys": [routing_key(RULESET)],
            }
        ]
        solr = {"operator": "contains", "parameters": {"path": "summary", "value": "solr"}}
        self.ruleset_rules = [
            {
                "id": guid("solr"),
                "position": 0,
                "disabled": False,
                "catch_all": False,
                "time_frame": None,
                "conditions": {"operator": "and", "subconditions": [solr]},
                "actions": {"route": {"value": service_id("Search")}, "extractions": []},
            },
            {
                "id": guid("rest"),
                "position": 1,
                "disabled": False,
                "catch_all": True,
                "time_frame": None,
                "conditions": None,
                "actions": {"route": None, "suppress": {"value": True}, "extractions": []},
            },
        ]

    def expected_pages(self, now):
        teams = {s["name"]: s["teams"][0]["summary"] for s in self.services if s["teams"]}
        at = upcoming(now, ZONES["SYD"], 1, TUE, 10)

        def page(why, integration, service, targets, summary, **fields):
            key, details = routing_key(integration), {"summary": summary, "source": "monitor", "severity": "critical"}
            event = {"routing_key": key, "event_action": "trigger", "dedup_key": guid(why), "payload": details | fields}
            return ExpectedPage(why, integration, "pagerduty", event, at, targets, teams.get(service), service, key)

        checkout, owner = ["Checkout", "chrislee@example.com"], {"team": "checkout"}
        return [
            page("A service's own key", "Prometheus", "Kubernetes", ["SRE Primary"], "Pods restarting"),
            page(
                "A service rule suppresses it",
                "Prometheus",
                "Kubernetes",
                [],
                "Pods restarting",
                custom_details={"env": "staging"},
            ),
            page("Two targets", "Checkout events", "Checkout API", checkout, "Card errors"),
            page("Urgency by severity", "Search events", "Search", [SEARCH], "Index stale", severity="error"),
            page("During support hours", "Robot events", "Warehouse robots", ["Warehouse Hours"], "Picker stalled"),
            page("A disabled service", "Nagios", "Monolith", [], "Host down"),
            page("Matching ignores case", ROUTER, "Postgres", ["DBA 12h"], "Postgres replica lag"),
            page("A rule's second condition", ROUTER, "Postgres", ["DBA 12h"], "Locks", **{"class": "db"}),
            page("Both halves hold", ROUTER, "Checkout API", checkout, "Basket errors", custom_details=owner),
            page("Left unrouted", ROUTER, None, [], "Deployed", severity="info", custom_details=owner),
            page("A regular expression", ROUTER, "Kubernetes", ["SRE Primary"], "Not ready", source="node-17"),
            page("An old ruleset", RULESET, "Search", [SEARCH], "solr heap full"),
        ]
