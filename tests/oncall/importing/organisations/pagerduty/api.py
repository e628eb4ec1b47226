"""PagerDuty's REST API for reading, after its OpenAPI description.

The wording of errors, the rate limit headers, the list of abilities, and `time_zone` echoing the requested zone are
inferred. The account has no shift-based (v3) schedules.
"""

from datetime import datetime
from functools import partial
from urllib.parse import urljoin
from zoneinfo import ZoneInfo

from ..people import DELETED_USER, code
from ..server import Reply, Routes, omit
from ..times import DAY, MINUTE, WEEK, as_shifts, clip, parse, stamp
from . import rendering
from .alerting import Alerting, path
from .schedules import Schedules
from .staff import DELETED, Staff, entity, ref

get = Routes()
ABILITIES = ["sso", "teams", "read_only_users", "urgencies", "service_support_hours", "event_rules"]
MARGIN = 5 * WEEK
"""Longer than any turn, so that entries which overflow a period can be found whole."""


def error(status, number, message, *errors, headers=None):
    details = {"errors": list(errors)} if errors else {}
    return Reply(status, {"error": {"message": message, "code": number, **details}}, headers)


def invalid(reason):
    return error(400, 2001, "Invalid Input Provided", reason)


class Api:
    key = code("u+", 18, "Tidewater Market read-only key")

    def __init__(self, url, now, extra_people):
        self.url, self.now = url, now
        self.staff = Staff(extra_people)
        self.schedules, self.alerting = Schedules(self.staff, now), Alerting(self.staff, now)
        self.users, self.policies = list(self.staff.users.values()), list(self.alerting.policies.values())
        records = self.users + self.policies + self.staff.teams + self.schedules.all + self.alerting.services
        self.by_id = {record["id"]: record for record in records}
        self.user_refs = {r["id"]: r for r in map(self.staff.ref, [*self.staff.users, *DELETED])}
        self.expected_pages = self.alerting.expected_pages(now)
        self.finals = {}

    def final(self, schedule, start, end):
        return rendering.final(schedule, self.schedules.overrides[schedule["id"]], start, end)

    def expected_shifts(self, start, end):
        def email(key):
            return self.by_id[key]["email"] if key in self.by_id else DELETED_USER

        return {s["name"]: as_shifts(self.final(s, start, end), email) for s in self.schedules.all}

    def answer(self, method, query, headers):
        if headers.get("Authorization") != f"Token token={self.key}":
            raise Reply(401)
        if method != "GET":
            raise error(403, 2010, "Access Denied")
        return self.written(get.answer(self, query), self.zone(query, "UTC"))

    def written(self, value, zone):
        """The value with its times as text and its `self` links made absolute."""
        if isinstance(value, dict):
            return {k: urljoin(self.url, v) if k == "self" and v else self.written(v, zone) for k, v in value.items()}
        if isinstance(value, list):
            return [self.written(item, zone) for item in value]
        return stamp(value, zone) if isinstance(value, datetime) else value

    def not_found(self):
        return error(404, 2100, "Not Found")

    def throttled(self, seconds):
        headers = {"ratelimit-limit": 960, "ratelimit-remaining": 0, "ratelimit-reset": seconds}
        return error(429, 2020, "Rate Limit Exceeded", headers=headers)

    def find(self, records, key):
        for record in records:
            if record["id"] == key:
                return record
        raise self.not_found()

    def zone(self, query, default):
        try:
            return ZoneInfo(query.get("time_zone", default)).key
        except KeyError, ValueError, OSError:
            raise invalid("Time zone is invalid.") from None

    def period(self, query, zone="UTC"):
        try:
            since, until = (query.get(name) and parse(query.get(name), zone) for name in ("since", "until"))
        except ValueError:
            raise invalid("Since and until must be valid times.") from None
        if since and until and until < since:
            raise invalid("Until cannot be before since.")
        return (since or until - 2 * WEEK, until or since + 2 * WEEK) if since or until else None

    def page(self, query, name, records, show=dict):
        limit, offset = query.get("limit", "25"), query.get("offset", "0")
        if not (limit.isdecimal() and offset.isdecimal() and int(limit)):
            raise invalid("Limit and offset must be positive integers.")
        limit, offset = min(int(limit), 100), int(offset)
        if offset + limit > 10000:
            raise invalid("Offset plus limit must not exceed 10000.")
        return {
            name: [show(record) for record in records[offset : offset + limit]],
            "limit": limit,
            "offset": offset,
            "more": offset + limit < len(records),
            "total": len(records) if query.get("total") == "true" else None,
        }

    def listing(self, query, name, records, show=dict):
        """A page of the records that match `query` and `team_ids[]`, in order of name."""
        text, teams = query.get("query", "").lower(), set(query.all("team_ids[]"))
        found = [
            record
            for record in records
            if text in (record["summary"] + record.get("email", "")).lower()
            and (not teams or teams & {team["id"] for team in record.get("teams", [])})
        ]
        return self.page(query, name, sorted(found, key=lambda record: record["summary"].lower()), show)

    def included(self, query, name, reference):
        """The whole object in place of a reference to it, if the request includes `name`."""
        if not reference or name not in query.all("include[]") or reference["id"] not in self.by_id:
            return reference
        record = omit(self.by_id[reference["id"]], "schedule_layers")
        parts = {"contact_methods", "notification_rules", "integrations"} & set(record)
        return record | {part: list(map(ref, record[part])) for part in parts}

    def show(self, query, record):
        """A user, policy, service or maintenance window, with references for whatever the request leaves out."""
        record, wanted = dict(record), query.all("include[]")
        for name in {"contact_methods", "notification_rules", "integrations"} & set(record) - set(wanted):
            record[name] = list(map(ref, record[name]))
        for name in {"teams", "services"} & set(record):
            record[name] = [self.included(query, name, item) for item in record[name]]
        if "escalation_policy" in record:
            record["escalation_policy"] = self.included(query, "escalation_policies", record["escalation_policy"])
        if "escalation_rules" in record:
            hidden = "" if "escalation_rule_assignment_strategies" in wanted else "escalation_rule_assignment_strategy"
            record["escalation_rules"] = [
                omit(rule, hidden) | {"targets": [self.included(query, "targets", t) for t in rule["targets"]]}
                for rule in record["escalation_rules"]
            ]
        return record

    @get("/abilities")
    @get("/abilities/*")
    def abilities(self, query, name=None):
        if name:
            raise Reply(204 if name in ABILITIES else 402)
        return {"abilities": ABILITIES}

    @get("/users/me")
    def me(self, query):
        raise invalid("An account-level access token does not identify a user.")

    @get("/(users|teams|escalation_policies|services|maintenance_windows|priorities)")
    @get("/(users|teams|escalation_policies|services|maintenance_windows)/*")
    def objects(self, query, kind, key=None):
        records = {
            "users": self.users,
            "teams": self.staff.teams,
            "escalation_policies": self.policies,
            "services": self.alerting.services,
            "maintenance_windows": [] if query.get("filter") in ("past", "ongoing") else self.alerting.maintenance,
            "priorities": [entity("priority", f"P{n}") | {"name": f"P{n}", "description": ""} for n in range(1, 6)],
        }[kind]
        if key:
            record = self.find(records, key)
            return {record["type"]: self.show(query, record)}
        return self.listing(query, kind, records, partial(self.show, query))

    @get("/users/*/(contact_methods|notification_rules)")
    @get("/users/*/(contact_methods|notification_rules)/*")
    def user_parts(self, query, user, kind, key=None):
        records = self.find(self.users, user)[kind]
        if kind == "notification_rules":
            if "contact_methods" not in query.all("include[]"):
                records = [rule | {"contact_method": ref(rule["contact_method"])} for rule in records]
            if not key:
                records = [rule for rule in records if query.get("urgency", "high") in ("all", rule["urgency"])]
        return {kind[:-1]: self.find(records, key)} if key else {kind: records, "total": len(records)}

    @get("/users/*/oncall_handoff_notification_rules")
    def handoff_rules(self, query, user):
        email = ref(self.find(self.users, user)["contact_methods"][0])
        rule = {"id": code("P", 6, user), "handoff_type": "both", "notify_advance_in_minutes": 60}
        return {"oncall_handoff_notification_rules": [rule | {"contact_method": email}]}

    @get("/teams/*/members")
    def members(self, query, team):
        rows = self.staff.members[self.find(self.staff.teams, team)["id"]]
        return self.page(query, "members", rows, lambda row: row | {"user": self.included(query, "users", row["user"])})

    def schedule_users(self, schedule):
        layers = [layer for layer in schedule["schedule_layers"] if not layer["end"] or layer["end"] > self.now]
        return list({row["user"]["id"]: row["user"] for layer in layers for row in layer["users"]}.values())

    def show_schedule(self, query, parts, schedule):
        home = schedule["time_zone"]
        zone = self.zone(query, home)
        period = self.period(query, zone)

        def rendered(compute):
            if not period or period[0] == period[1]:
                return {"rendered_schedule_entries": [], "rendered_coverage_percentage": None}
            start, end = period
            spans = compute(start, end)
            share = sum((span.end - span.start) / (end - start) for span in spans)
            if query.get("overflow") == "true":
                spans = [s for s in compute(start - MARGIN, end + MARGIN) if s.start < end and s.end > start]
            entries = [
                {
                    "id": code("Q", 13, s.who, stamp(s.start)),
                    "start": s.start,
                    "end": s.end,
                    "user": self.user_refs[s.who],
                }
                for s in spans
            ]
            return {"rendered_schedule_entries": entries, "rendered_coverage_percentage": round(100 * share, 2)}

        record = omit(schedule, "schedule_layers") | {"time_zone": zone, "users": self.schedule_users(schedule)}
        record["escalation_policies"] = [
            ref(policy)
            for policy in self.policies
            if any(t["id"] == schedule["id"] for rule in policy["escalation_rules"] for t in rule["targets"])
        ]
        if "schedule_layers" in parts:
            record["schedule_layers"] = [
                layer
                | rendered(partial(rendering.layer_entries, layer, home))
                | {"restrictions": [rendering.restated(r, home, zone, self.now) for r in layer["restrictions"]]}
                for layer in schedule["schedule_layers"]
            ]
        if "overrides_subschedule" in parts:
            entries = partial(rendering.override_entries, self.schedules.overrides[schedule["id"]])
            record["overrides_subschedule"] = {"name": "Overrides", **rendered(entries)}
        if "final_schedule" in parts:
            record["final_schedule"] = {"name": "Final Schedule", **rendered(partial(self.final, schedule))}
        return self.written(record, zone)

    @get("/schedules")
    def schedule_list(self, query):
        show = partial(self.show_schedule, query, query.all("include[]"))
        return self.listing(query, "schedules", self.schedules.all, show)

    @get("/schedules/*")
    def schedule(self, query, key):
        parts = "schedule_layers", "overrides_subschedule", "final_schedule"
        return {"schedule": self.show_schedule(query, parts, self.find(self.schedules.all, key))}

    @get("/schedules/*/users")
    def users_of_schedule(self, query, key):
        schedule, period = self.find(self.schedules.all, key), self.period(query)
        keys = (
            [s.who for s in self.final(schedule, *period)]
            if period
            else [u["id"] for u in self.schedule_users(schedule)]
        )
        return {"users": [self.show(query, self.by_id[key]) for key in dict.fromkeys(keys) if key in self.by_id]}

    @get("/schedules/*/overrides")
    def overrides(self, query, key):
        zone = self.find(self.schedules.all, key)["time_zone"]
        if not (query.get("since") and query.get("until")):
            raise invalid("Since and until are required.")
        start, end = self.period(query, zone)
        found = [o for o in self.schedules.overrides[key] if o["start"] < end and o["end"] > start]
        if query.get("editable") == "true":
            found = [o for o in found if o["end"] > self.now]
        if query.get("overflow") != "true":
            found = [o | {"start": max(o["start"], start), "end": min(o["end"], end)} for o in found]
        return {"overrides": self.written(found, self.zone(query, zone)), "total": len(found)}

    def on_call_for(self, target, start, end):
        """(user, schedule, start, end) for one target of an escalation rule."""
        if target["type"] == "user_reference":
            return [] if "deleted_at" in target else [(target, None, None, None)]
        cached = target["id"], start, end
        if cached not in self.finals:
            spans = self.final(self.by_id[target["id"]], start - MARGIN, end + MARGIN)
            self.finals[cached] = [s for s in spans if clip([s], start, end) and s.who in self.by_id]
        return [(self.user_refs[s.who], target, s.start, s.end) for s in self.finals[cached]]

    @get("/oncalls")
    def oncalls(self, query):
        def wanted(name, reference):
            return not query.all(name) or (reference or {}).get("id") in query.all(name)

        def show(row):
            names = {"user": "users", "schedule": "schedules", "escalation_policy": "escalation_policies"}
            return row | {field: self.included(query, name, row[field]) for field, name in names.items()}

        start, end = self.period(query) or (self.now, self.now)
        start, end = start if query.get("since") else self.now, end if query.get("until") else start
        end, rows = min(max(end, start + MINUTE / 60), self.now + 90 * DAY), {}
        for policy in (ref(p) for p in self.policies if wanted("escalation_policy_ids[]", p)):
            for level, rule in enumerate(self.by_id[policy["id"]]["escalation_rules"], 1):
                for target in (t for t in rule["targets"] if wanted("schedule_ids[]", t)):
                    for user, schedule, opens, closes in self.on_call_for(target, start, end):
                        key = (policy["id"], level, user["id"]) if query.get("earliest") == "true" else len(rows)
                        if wanted("user_ids[]", user):
                            row = {"escalation_policy": policy, "escalation_level": level, "schedule": schedule}
                            rows.setdefault(key, row | {"user": user, "start": opens, "end": closes})
        return self.page(query, "oncalls", list(rows.values()), show)

    @get("/services/*/integrations/*")
    def integration(self, query, service, key):
        return {"integration": self.find(self.find(self.alerting.services, service)["integrations"], key)}

    @get("/services/*/rules")
    def service_event_rules(self, query, service):
        self.find(self.alerting.services, service)
        return self.page(query, "rules", [])

    @get("/vendors")
    @get("/vendors/*")
    def vendors(self, query, key=None):
        names = {i["vendor"]["summary"] for s in self.alerting.services for i in s["integrations"] if i["vendor"]}
        records = [entity("vendor", name) | {"name": name} for name in names]
        return {"vendor": self.find(records, key)} if key else self.listing(query, "vendors", records)

    @get("/rulesets")
    @get("/rulesets/*")
    def rulesets(self, query, key=None):
        records = self.alerting.rulesets
        return {"ruleset": self.find(records, key)} if key else self.page(query, "rulesets", records)

    @get("/rulesets/*/rules")
    @get("/rulesets/*/rules/*")
    def ruleset_rules(self, query, ruleset, key=None):
        self.find(self.alerting.rulesets, ruleset)
        records = self.alerting.ruleset_rules
        return {"rule": self.find(records, key)} if key else self.page(query, "rules", records)

    @get("/event_orchestrations")
    @get("/event_orchestrations/*")
    def orchestrations(self, query, key=None):
        if key:
            return {"orchestration": self.find(self.alerting.orchestrations, key)}
        return self.page(query, "orchestrations", self.alerting.orchestrations, lambda o: omit(o, "integrations"))

    @get("/event_orchestrations/*/(router|global|unrouted|integrations)")
    def orchestration_part(self, query, key, part):
        inlets = self.find(self.alerting.orchestrations, key)["integrations"]
        if part == "integrations":
            return {"integrations": inlets, "total": len(inlets)}
        return {"orchestration_path": self.alerting.paths[part]}

    @get("/event_orchestrations/services/*")
    @get("/event_orchestrations/services/*/(active)")
    def service_orchestration(self, query, key, active=None):
        service, rules = ref(self.find(self.alerting.services, key)), self.alerting.service_rules.get(key, [])
        return {"active": True} if active else {"orchestration_path": path("service", service, rules)}

    @get("/(tags|extensions|addons|business_services|webhook_subscriptions|incident_workflows)")
    @get("/v3/(schedules)")
    def unused_features(self, query, name):
        return self.page(query, name, [])
