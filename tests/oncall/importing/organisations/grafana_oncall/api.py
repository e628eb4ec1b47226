"""Grafana OnCall's public API for reading, after its views and serializers.

As in the source, `perpage` has no ceiling although the reported `page_size` stops at 100, a page past the end
repeats the last one, final shifts come unpaged, and swaps that have begun are listed only on asking with
`starting_after`. The wording of errors is inferred. The mock also hosts the calendar that the iCal schedule reads.
"""

import math
from datetime import UTC, datetime

from ..people import guid
from ..server import Reply, Routes, omit
from ..times import DAY, MINUTE, as_shifts, clip, instant, parse, stamp
from . import shifts
from .alerting import Alerting, expected_pages
from .schedules import Schedules
from .staff import Staff, key

get = Routes()
PAGE_SIZES = {"users": 100, "routes": 25, "organizations": 25}
FILTERS = {
    "users": ["username", "email"],
    "teams": ["name"],
    "schedules": ["name"],
    "on_call_shifts": ["name", "schedule_id"],
    "escalation_chains": ["name"],
    "escalation_policies": ["escalation_chain_id"],
    "integrations": ["name"],
    "routes": ["integration_id", "routing_regex"],
    "personal_notification_rules": ["user_id", "important"],
    "shift_swaps": ["schedule_id", "beneficiary", "benefactor"],
    "webhooks": ["name"],
}


def matches(record, name, wanted):
    value = record["schedule" if name == "schedule_id" else name]
    return wanted is None or wanted == (str(value).lower() if isinstance(value, bool) else value)


class Api:
    key = (guid("Kestrel Cloud") + guid("read-only key")).replace("-", "")

    def __init__(self, url, now, extra_people):
        self.url, self.now = url, now
        staff = Staff(extra_people)
        self.schedules, alerting = Schedules(staff, now, url), Alerting(staff, url)
        self.users = {user["id"]: user for user in staff.users}
        self.eligible = {user["id"] for user in staff.users if user["role"] != "viewer"}
        self.expected_pages = expected_pages(now)
        group = {"id": key("G", "noc"), "type": "slack_based", "slack": {"id": "S0NOC", "name": "NOC", "handle": "noc"}}
        self.collections = {
            "users": staff.users,
            "teams": staff.teams,
            "personal_notification_rules": staff.rules,
            "schedules": self.schedules.all,
            "on_call_shifts": self.schedules.shifts,
            "shift_swaps": sorted(self.schedules.swaps, key=lambda swap: swap["swap_start"]),
            "escalation_chains": alerting.chains,
            "escalation_policies": alerting.policies,
            "integrations": alerting.integrations,
            "routes": alerting.routes,
            "webhooks": alerting.webhooks,
            "actions": alerting.webhooks,
            "user_groups": [group],
            "organizations": [{"id": key("O", "Kestrel")}],
            "slack_channels": [{"name": "alerts", "slack_id": "C0ALERTS"}],
            "alert_groups": [],
            "alerts": [],
            "resolution_notes": [],
        }

    def final(self, schedule, start, end):
        if schedule["type"] == "ical":
            return clip(self.schedules.feeds[schedule["id"]], start, end)
        own, swaps = (
            [record for record in records if record["schedule"] == schedule["id"]]
            for records in (self.schedules.shifts, self.schedules.swaps)
        )
        return shifts.final(schedule, own, swaps, self.eligible, start, end)

    def expected_shifts(self, start, end):
        return {
            schedule["name"]: as_shifts(self.final(schedule, start, end), lambda user: self.users[user]["email"])
            for schedule in self.schedules.all
        }

    def answer(self, method, query, headers):
        if not query.path.startswith("/calendars/") and headers.get("Authorization") != self.key:
            raise Reply(403, {"detail": "Invalid token."})
        if method != "GET":
            raise Reply(403, {"detail": "You do not have permission to perform this action."})
        return get.answer(self, query)

    def not_found(self):
        return Reply(404, "<h1>Not Found</h1>", {"Content-Type": "text/html; charset=utf-8"})

    def throttled(self, seconds):
        detail = f"Request was throttled. Expected available in {seconds} seconds."
        return Reply(429, {"detail": detail}, {"Retry-After": seconds})

    def records(self, query, kind):
        if kind not in self.collections:
            raise self.not_found()
        found = self.collections[kind]
        for name in FILTERS.get(kind, []):
            found = [record for record in found if matches(record, name, query.get(name))]
        if kind == "users" and query.get("team_id"):
            found = [user for user in found if query.get("team_id") in user["teams"]]
        if kind == "shift_swaps":
            try:
                after = parse(query.get("starting_after", self.now.isoformat()))
            except ValueError:
                raise Reply(400, ["Datetime has wrong format."]) from None
            found = [swap for swap in found if instant(swap["swap_start"], "UTC") >= after]
            found = [swap for swap in found if query.get("open_only") != "true" or not swap["benefactor"]]
        return found

    def find(self, query, kind, wanted):
        for record in self.records(query, kind):
            if record.get("id") == wanted:
                return record
        raise Reply(404, {"detail": "Not found."})

    def show(self, query, kind, record):
        if kind == "schedules":
            current = self.final(record, self.now, self.now + MINUTE / 60)
            return record | {"on_call_now": list(dict.fromkeys(span.who for span in current))}
        if kind == "users" and query.get("short") == "true":
            return omit(record, "slack", "timezone", "teams")
        form = "%Y-%m-%dT%H:%M:%S" + (".%fZ" if kind == "shift_swaps" else "")
        return {name: value.strftime(form) if isinstance(value, datetime) else value for name, value in record.items()}

    @get("/api/v1/info")
    def info(self, query):
        return {"url": "https://grafana.example.com"}

    @get("/api/v1/*")
    def listing(self, query, kind):
        def number(name, default):
            text = query.get(name, "")
            return int(text) if text.isdecimal() and int(text) else default

        records, size = self.records(query, kind), number("perpage", PAGE_SIZES.get(kind, 50))
        pages = max(math.ceil(len(records) / size), 1)
        page = min(number("page", 1), pages)
        return {
            "count": len(records),
            "next": query.link(self.url, page=page + 1) if page < pages else None,
            "previous": query.link(self.url, page=page - 1 if page > 2 else None) if page > 1 else None,
            "results": [self.show(query, kind, record) for record in records[(page - 1) * size : page * size]],
            "page_size": min(size, 100),
            "current_page_number": page,
            "total_pages": pages,
        }

    @get("/api/v1/*/*")
    def detail(self, query, kind, wanted):
        if (kind, wanted) == ("users", "current"):
            wanted = key("U", "annika")
        return self.show(query, kind, self.find(query, kind, wanted))

    @get("/api/v1/schedules/*/final_shifts")
    def final_shifts(self, query, wanted):
        schedule = self.find(query, "schedules", wanted)
        start, end = date(query, "start_date"), date(query, "end_date")
        if start > end:
            raise Reply(400, {"non_field_errors": ["start_date must be less than or equal to end_date"]})
        if end - start > 365 * DAY:
            raise Reply(400, {"non_field_errors": ["The dates must be less than one year (365 days) apart"]})
        results = [
            {
                "user_pk": s.who,
                "user_email": self.users[s.who]["email"],
                "user_username": self.users[s.who]["username"],
                "shift_start": stamp(s.start),
                "shift_end": stamp(s.end),
            }
            for s in self.final(schedule, start, end)
        ]
        paging = {"next": None, "previous": None, "current_page_number": 1, "page_size": 50, "total_pages": 1}
        return {"count": len(results), "results": results, **paging}

    @get(r"/calendars/*\.ics")
    def calendar(self, query, wanted):
        if wanted not in self.schedules.feeds:
            raise self.not_found()
        lines = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Kestrel Cloud//Duty manager//EN"]
        for n, span in enumerate(self.schedules.feeds[wanted]):
            lines += [
                "BEGIN:VEVENT",
                f"UID:duty-{n}@example.com",
                f"SUMMARY:{self.users[span.who]['username']}",
                f"DTSTART:{span.start:%Y%m%dT%H%M%SZ}",
                f"DTEND:{span.end:%Y%m%dT%H%M%SZ}",
                "END:VEVENT",
            ]
        raise Reply(200, "\r\n".join([*lines, "END:VCALENDAR", ""]), {"Content-Type": "text/calendar"})


def date(query, name):
    """A bound of the final shifts, in UTC. Seconds and offsets are refused."""
    if not query.get(name):
        raise Reply(400, {name: ["This field is required."]})
    for form in ("%Y-%m-%dT%H:%M", "%Y-%m-%d"):
        try:
            return datetime.strptime(query.get(name), form).replace(tzinfo=UTC)
        except ValueError:
            continue
    problem = "Datetime has wrong format. Use one of these formats instead: YYYY-MM-DDThh:mm, YYYY-MM-DD."
    raise Reply(400, {name: [problem]})
