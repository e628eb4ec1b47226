"""Opsgenie's read API, after its OpenAPI description and Go SDK.

A timeline starts at local midnight on the first day of the day, week or month that holds `date`, as recorded
responses do for weeks and months. The wording of errors, the largest page sizes, and the leaving out of overrides
that have ended are inferred.
"""

import uuid

from ..people import guid
from ..server import Reply, Routes, omit, pick
from ..times import DAY, MINUTE, WEEK, as_shifts, clip, instant, monday, parse, stamp, wall
from . import timeline
from .alerting import Alerting, actions, expected_pages
from .schedules import Schedules
from .staff import Staff

get = Routes()


def envelope(**fields):
    return fields | {"took": 0.012, "requestId": str(uuid.uuid4())}


def error(status, message, headers=None):
    return Reply(status, envelope(message=message), headers)


class Api:
    key = guid("Larkspur Pay read-only key")

    def __init__(self, url, now, extra_people):
        self.url, self.now = url, now
        self.staff = Staff(extra_people)
        self.schedules, self.alerting = Schedules(self.staff, now), Alerting(self.staff, now)
        self.expected_pages = expected_pages(now)

    def final(self, schedule, start, end):
        overrides = self.schedules.overrides[schedule["id"]]
        return timeline.final(schedule, overrides, self.schedules.forwardings, start, end)

    def expected_shifts(self, start, end):
        return {
            s["name"]: as_shifts([span for _, row in self.final(s, start, end) for span in row], timeline.label)
            for s in self.schedules.all
        }

    def answer(self, method, query, headers):
        if headers.get("Authorization") != f"GenieKey {self.key}":
            raise error(401, "Could not authenticate")
        if method != "GET" or query.path.endswith("/ping"):
            raise error(403, "You are not authorized for this operation!")
        return get.answer(self, query)

    def not_found(self):
        return error(404, "No handler found")

    def throttled(self, seconds):
        headers = {"X-RateLimit-State": "THROTTLED", "X-RateLimit-Reason": "ACCOUNT"}
        return error(429, "You are making too many requests!", headers | {"X-RateLimit-Period-In-Sec": seconds})

    def find(self, records, value, *fields):
        for record in records:
            if any(record[field] == value for field in fields or ["id"]):
                return record
        raise error(404, f"No entity exists with identifier [{value}]")

    def number(self, query, name, default, least):
        text = query.get(name, str(default))
        if not text.isdecimal() or int(text) < least:
            raise error(422, f"Invalid value for [{name}]")
        return int(text)

    def date(self, query):
        try:
            return parse(query.get("date", self.now.isoformat()))
        except ValueError:
            raise error(422, "Invalid value for [date]") from None

    def page(self, query, records, default, most):
        limit, offset = min(self.number(query, "limit", default, 1), most), self.number(query, "offset", 0, 0)
        offsets = {"first": 0, "last": max(len(records) - 1, 0) // limit * limit}
        if offset:
            offsets["prev"] = max(offset - limit, 0)
        if offset + limit < len(records):
            offsets["next"] = offset + limit
        paging = {name: query.link(self.url, limit=limit, offset=at) for name, at in offsets.items()}
        return envelope(data=records[offset : offset + limit], totalCount=len(records), paging=paging)

    def user(self, name):
        return self.find(self.staff.users, name, "id", "username")

    def team(self, query, name, parameter="teamIdentifierType"):
        return self.find(self.staff.teams, name, "name" if query.get(parameter) == "name" else "id")

    def schedule(self, query, name, parameter="scheduleIdentifierType"):
        return self.find(self.schedules.all, name, "name" if query.get(parameter) == "name" else "id")

    def one_or_all(self, records, name, *fields):
        return envelope(data=self.find(records, name, *fields) if name else records)

    @get("/v2/account")
    def account(self, query):
        plan = {"maxUserCount": len(self.staff.users) + 10, "name": "Enterprise", "isYearly": True}
        return envelope(data={"name": "larkspur", "userCount": len(self.staff.users), "plan": plan})

    @get("/v2/users")
    def users(self, query):
        users = sorted(self.staff.users, key=lambda user: user["username"], reverse=query.get("order") == "desc")
        return self.page(query, users, 100, 500)

    @get("/v2/users/*")
    def user_detail(self, query, name):
        user = dict(self.user(name))
        if "contact" in query.all("expand"):
            user["userContacts"] = [
                pick(c, "id", "to") | c["status"] | {"contactMethod": c["method"]}
                for c in self.staff.contacts[user["id"]]
            ]
        return envelope(data=user, expandable=["contact"])

    @get("/v2/users/*/contacts")
    @get("/v2/users/*/contacts/*")
    def contacts(self, query, name, contact=None):
        return self.one_or_all(self.staff.contacts[self.user(name)["id"]], contact)

    @get("/v2/users/*/notification-rules")
    @get("/v2/users/*/notification-rules/*")
    def notification_rules(self, query, name, rule=None):
        rules = self.staff.rules[self.user(name)["id"]]
        brief = [pick(r, "id", "name", "actionType", "order", "enabled") for r in rules]
        return self.one_or_all(rules if rule else brief, rule)

    @get("/v2/users/*/notification-rules/*/steps")
    @get("/v2/users/*/notification-rules/*/steps/*")
    def steps(self, query, name, rule, step=None):
        return self.one_or_all(self.find(self.staff.rules[self.user(name)["id"]], rule)["steps"], step)

    @get("/v2/users/*/(teams|schedules|escalations|forwarding-rules)")
    def belonging_to_user(self, query, name, kind):
        records = {
            "teams": self.staff.teams,
            "schedules": self.schedules.all,
            "escalations": self.alerting.escalations,
            "forwarding-rules": self.schedules.forwardings,
        }[kind]
        user = self.user(name)["id"]
        found = [record for record in records if user in repr(omit(record, "toUser"))]
        return envelope(data=[pick(r, "id", "name", "enabled") if kind in ("teams", "schedules") else r for r in found])

    @get("/v2/roles")
    @get("/v2/roles/*")
    def roles(self, query, name=None):
        role = {"id": guid("role", "Support lead"), "name": "Support lead"}
        rights = {"extendedRole": "user", "grantedRights": ["reports-access"], "disallowedRights": []}
        return self.one_or_all([role | rights if name else role], name, "id", "name")

    @get("/v2/teams")
    def teams(self, query):
        return envelope(data=[omit(team, "members") for team in self.staff.teams])

    @get("/v2/teams/*")
    def team_detail(self, query, name):
        return envelope(data=self.team(query, name, "identifierType"))

    @get("/v2/teams/*/roles")
    def team_roles(self, query, name):
        self.team(query, name)
        return envelope(data=[])

    @get("/v2/teams/*/routing-rules")
    @get("/v2/teams/*/routing-rules/*")
    def routing_rules(self, query, name, rule=None):
        return self.one_or_all(self.alerting.routing[self.team(query, name)["id"]], rule)

    @get("/v2/schedules")
    def schedule_list(self, query):
        hidden = {} if "rotation" in query.all("expand") else {"rotations": []}
        return envelope(data=[schedule | hidden for schedule in self.schedules.all], expandable=["rotation"])

    @get("/v2/schedules/on-calls")
    @get("/v2/schedules/*/on-calls")
    def on_calls(self, query, name=None):
        def describe(schedule):
            rows = self.final(schedule, self.date(query), self.date(query) + MINUTE / 60)
            found = list(dict.fromkeys(span.who for _, spans in rows for span in spans))
            if query.get("flat") == "true":
                return {"_parent": parent(schedule), "onCallRecipients": [who[2] for who in found if who[2]]}
            return {"_parent": parent(schedule), "onCallParticipants": [recipient(who) for who in found]}

        return envelope(data=describe(self.schedule(query, name)) if name else list(map(describe, self.schedules.all)))

    @get("/v2/schedules/*")
    def schedule_detail(self, query, name):
        return envelope(data=self.schedule(query, name, "identifierType"))

    @get("/v2/schedules/*/rotations")
    @get("/v2/schedules/*/rotations/*")
    def rotations(self, query, name, rotation=None):
        schedule = self.schedule(query, name)
        extra = {"_parent": parent(schedule)} if rotation else {}
        return self.one_or_all([r | extra for r in schedule["rotations"]], rotation)

    @get("/v2/schedules/*/overrides")
    @get("/v2/schedules/*/overrides/*")
    def overrides(self, query, name, alias=None):
        schedule = self.schedule(query, name)
        current = [o for o in self.schedules.overrides[schedule["id"]] if parse(o["endDate"]) > self.now]
        return self.one_or_all([o | {"_parent": parent(schedule)} for o in current], alias, "alias")

    @get("/v2/schedules/*/timeline")
    def schedule_timeline(self, query, name):
        schedule = self.schedule(query, name, "identifierType")
        zone, count = schedule["timezone"], self.number(query, "interval", 1, 1)
        start, end = period(self.date(query), zone, count, query.get("intervalUnit", "weeks"))
        rows = self.final(schedule, start, end)
        data = {"_parent": parent(schedule), "startDate": stamp(start), "endDate": stamp(end)}
        data["finalTimeline"] = self.render(rows, start, end)
        if "base" in query.all("expand"):
            plain = timeline.final(schedule, [], [], start, end)
            data["baseTimeline"] = self.render(plain, start, end)
        for kind in {"override", "forwarding"} & set(query.all("expand")):
            only = [(rotation, [span for span in spans if span.kind == kind]) for rotation, spans in rows]
            data[f"{kind}Timeline"] = self.render(only, start, end)
        return envelope(data=data, expandable=["base", "forwarding", "override"])

    def render(self, rows, start, end):
        """Rotations and their periods. What has passed is "historical", and an empty rotation has no periods key."""
        rotations = []
        for order, (rotation, spans) in enumerate(rows, 1):
            past = [span._replace(kind="historical") for span in clip(spans, start, self.now)]
            periods = [
                {"startDate": stamp(s.start), "endDate": stamp(s.end), "type": s.kind, "recipient": recipient(s.who)}
                for s in past + clip(spans, self.now, end)
            ]
            row = pick(rotation, "id", "name") | {"order": float(order)}
            rotations.append(row | {"periods": periods} if periods else row)
        return {"rotations": rotations}

    @get("/v2/escalations")
    @get("/v2/escalations/*")
    def escalations(self, query, name=None):
        field = "name" if query.get("identifierType") == "name" else "id"
        return self.one_or_all(self.alerting.escalations, name, field)

    @get("/v2/forwarding-rules")
    @get("/v2/forwarding-rules/*")
    def forwardings(self, query, name=None):
        return self.one_or_all(self.schedules.forwardings, name, "id", "alias")

    @get("/v2/integrations")
    def integrations(self, query):
        found = [
            pick(i, "id", "name", "enabled", "type", "teamId")
            for i in self.alerting.integrations
            if query.get("type") in (None, i["type"])
            and query.get("teamId") in (None, i.get("teamId"))
            and query.get("teamName") in (None, i.get("ownerTeam", {}).get("name"))
        ]
        return envelope(data=found)

    @get("/v2/integrations/*")
    def integration(self, query, name):
        return envelope(data=omit(self.find(self.alerting.integrations, name), "teamId"))

    @get("/v2/integrations/*/actions")
    def integration_actions(self, query, name):
        found = self.find(self.alerting.integrations, name)
        return envelope(data={"_parent": pick(found, "id", "name", "enabled", "type"), **actions(found)})

    @get("/v2/heartbeats")
    @get("/v2/heartbeats/*")
    def heartbeats(self, query, name=None):
        records = self.alerting.heartbeats
        return envelope(data=self.find(records, name, "name") if name else {"heartbeats": records})

    @get("/v2/policies/*")
    def policies(self, query, name):
        visible = [p for p in self.alerting.policies if p.get("teamId") == query.get("teamId")]
        if name == "notification" and not query.get("teamId"):
            raise error(422, "teamId is required for notification policies")
        if name in ("alert", "notification"):
            return envelope(
                data=[pick(p, "id", "name", "type", "order", "enabled") for p in visible if p["type"] == name]
            )
        return envelope(data=self.find(visible, name))

    @get("/v1/maintenance")
    @get("/v1/maintenance/*")
    def maintenance(self, query, name=None):
        records = [] if query.get("type") == "past" else self.alerting.maintenance
        return self.one_or_all(records if name else [omit(record, "rules") for record in records], name)

    @get("/v1/services")
    @get("/v1/services/*")
    def services(self, query, name=None):
        records = self.alerting.services
        return self.one_or_all(records, name) if name else self.page(query, records, 20, 100)


def parent(schedule):
    return pick(schedule, "id", "name", "enabled")


def recipient(who):
    return {field: value for field, value in zip(("type", "id", "name"), who, strict=True) if value}


def period(date, zone, count, unit):
    day = wall(date, zone).replace(hour=0, minute=0, second=0, microsecond=0)
    if unit == "days":
        ends = day, day + count * DAY
    elif unit == "weeks":
        ends = monday(day), monday(day) + count * WEEK
    elif unit == "months":
        years, month = divmod(day.month - 1 + count, 12)
        ends = day.replace(day=1), day.replace(year=day.year + years, month=month + 1, day=1)
    else:
        raise error(422, "intervalUnit should be one of [days, weeks, months]")
    return [instant(clock, zone) for clock in ends]
