"""Kestrel Cloud's schedules, shifts and swaps. The handle "gone" is a deleted user.

Shifts made in the web interface are stored in UTC whatever their schedule's zone. Those of "calendar" schedules,
which come from Terraform, are wall-clock times in the shift's zone or else the schedule's.
"""

from datetime import datetime

from ..people import ZONES, squads
from ..times import DAY, FRI, HOUR, MON, SAT, SUN, THU, TUE, WED, WEEK, Span, upcoming, wall
from .staff import key, team_id

WEEKDAYS = ["MO", "TU", "WE", "TH", "FR"]


class Schedules:
    def __init__(self, staff, now, url):
        self.now = now
        self.all, self.shifts, self.swaps, self.feeds = [], [], [], {}
        self.compute()
        self.network()
        self.other_teams()
        self.schedule("Duty manager", None, None, "ical")
        self.all[-1] |= {"ical_url_primary": f"{url}/calendars/{self.all[-1]['id']}.ics", "ical_url_overrides": None}
        managers = ["annika", "etienne", "hank", "vera", "moana"]
        self.feeds[self.all[-1]["id"]] = [
            Span(key("U", managers[week % 5]), *(upcoming(now, "UTC", w, MON, 9) for w in (week, week + 1)))
            for week in range(-4, 26)
        ]
        for team, zone, handles in squads(staff.people):
            self.schedule(f"{team} primary", team, zone)
            self.rotation("Week", "2024-01-08T09:00", WEEK, "weekly", handles)
            self.rotation("Weekend", "2024-01-20T00:00", 2 * DAY, "weekly", handles, level=2)
            self.once("override", handles.split()[0], self.at(2, TUE, 9), DAY)

    def at(self, weeks, weekday, hour):
        """A time in UTC without a zone, as shifts store it."""
        return wall(upcoming(self.now, "UTC", weeks, weekday, hour), "UTC")

    def schedule(self, name, team, zone, kind="web"):
        """Start a schedule, to which the shifts and swaps that follow belong."""
        record = {"id": key("S", name), "name": name, "team_id": team_id(team), "type": kind}
        record["slack"] = {"channel_id": None, "user_group_id": None}
        if kind != "ical":
            record |= {"time_zone": zone, "shifts": []}
        if kind == "calendar":
            record |= {"ical_url_overrides": None, "enable_web_overrides": True}
        self.all.append(record)

    def shift(self, kind, name, start, duration, **fields):
        schedule = self.all[-1]
        self.shifts.append(
            {
                "id": key("O", len(self.shifts)),
                "team_id": schedule["team_id"],
                "schedule": schedule["id"],
                "name": name,
                "type": kind,
                "time_zone": None,
                "start": start,
                "rotation_start": start,
                "duration": int(duration.total_seconds()),
                **fields,
            }
        )
        if schedule["type"] == "web" or kind != "override":
            schedule["shifts"].append(self.shifts[-1]["id"])

    def rotation(self, name, start, duration, frequency, who, kind="rolling_users", **options):
        """Groups in `who` are separated by spaces, and the people in a group by plus signs."""
        groups = [[key("U", handle) for handle in group.split("+")] for group in who.split()]
        fields = {"level": 1, "frequency": frequency, "interval": 1}
        fields |= dict.fromkeys(("until", "by_day", "by_month", "by_monthday"))
        if frequency == "weekly":
            fields["week_start"] = "MO"
        if kind == "rolling_users":
            fields |= {"rolling_users": groups, "start_rotation_from_user_index": None}
        else:
            fields["users"] = groups[0]
        self.shift(kind, name, datetime.fromisoformat(start), duration, **fields | options)

    def once(self, kind, who, start, duration, **fields):
        self.shift(kind, None, start, duration, users=[key("U", handle) for handle in who.split("+")], **fields)

    def swap(self, giver, taker, start, end):
        self.swaps.append(
            {
                "id": key("SSR", len(self.swaps)),
                "schedule": self.all[-1]["id"],
                "swap_start": start,
                "swap_end": end,
                "beneficiary": key("U", giver),
                "benefactor": taker and key("U", taker),
                "description": "Away",
                "status": "taken" if taker else "open",
                "created_at": self.at(-3, MON, 9),
                "updated_at": self.at(-3, TUE, 9),
            }
        )

    def compute(self):
        add = self.rotation
        self.schedule("Compute follow-the-sun", "Compute", ZONES["BER"])
        add(
            "Original",
            "2022-10-03T08:00",
            WEEK,
            "weekly",
            "annika gone deb",
            until=datetime.fromisoformat("2024-04-08T00:00"),
        )
        add("APAC", "2024-04-08T00:00", 8 * HOUR, "weekly", "tama pippa rohan", by_day=WEEKDAYS)
        add("EMEA", "2024-04-08T08:00", 8 * HOUR, "daily", "annika mateusz fionn mgarcia", by_day=WEEKDAYS)
        add("AMER", "2024-04-08T16:00", 8 * HOUR, "weekly", "deb andre yuki", by_day=WEEKDAYS)
        add("Weekend", "2024-04-13T00:00", 2 * DAY, "weekly", "fionn deb pippa mateusz yuki", level=2)
        self.once("override", "goran", self.at(1, WED, 6), 12 * HOUR)
        self.once("override", "andre+rohan", self.at(8, SAT, 12), DAY)
        self.once("override", "deb", self.at(-5, TUE, 0), DAY)
        self.swap("mateusz", "fionn", self.at(3, MON, 0), self.at(4, MON, 0))
        self.swap("annika", None, self.at(5, MON, 0), self.at(6, MON, 0))
        self.schedule("Compute backup", "Compute", ZONES["NY"])
        edited = self.at(4, WED, 14.5)
        add("Backup", "2024-01-08T15:00", WEEK, "weekly", "deb annika andre", until=edited)
        add("Backup", "2024-01-08T15:00", WEEK, "weekly", "deb annika andre yuki", rotation_start=edited)
        self.swap("deb", "yuki", self.at(-1, FRI, 0), self.at(3, FRI, 0))

    def network(self):
        add = self.rotation
        self.schedule("Network (Terraform)", "Network", ZONES["BER"], "calendar")
        add(
            "net-week",
            "2023-09-04T09:00",
            WEEK,
            "weekly",
            "etienne saskia goran niall",
            start_rotation_from_user_index=2,
            level=0,
        )
        add("net-weekend", "2023-09-08T18:00", 63 * HOUR, "weekly", "petra omar lotte", level=2)
        add(
            "net-new-york",
            "2024-05-06T13:00",
            5 * HOUR,
            "weekly",
            "mariag",
            "recurrent_event",
            by_day=["MO", "WE"],
            time_zone=ZONES["NY"],
            week_start="SU",
        )
        self.once("single_event", "saskia+goran", self.at(2, THU, 22), 6 * HOUR, level=3)
        self.once("override", "niall", self.at(10, SAT, 20), 14 * HOUR)

    def other_teams(self):
        add = self.rotation
        self.schedule("Storage", "Storage", ZONES["CHI"])
        add("Safety net", "2023-02-06T15:00", WEEK, "weekly", "hank")
        add(
            "12 hours",
            "2025-01-06T13:00",
            12 * HOUR,
            "hourly",
            "june ishaan felix gone cora abe tina",
            interval=12,
            level=2,
        )
        self.once("override", "tina", wall(self.now, "UTC").replace(minute=0, second=0, microsecond=0) - HOUR, DAY)
        self.schedule("Observability pairs", "Observability", ZONES["LON"])
        add("Pairs", "2024-02-05T10:00", 2 * WEEK, "weekly", "vera+quinn kofi+bea lars+uma", interval=2)
        add("First of the month", "2024-03-01T08:00", 10 * HOUR, "monthly", "xavier annika")
        self.schedule("Customer Ops NZ", "Customer Ops 🛟", ZONES["AKL"], "calendar")
        add("ops-days", "2024-06-03T07:00", 12 * HOUR, "daily", "moana scott hemi", by_day=WEEKDAYS, interval=2)
        add("ops-nights", "2024-06-03T19:00", 12 * HOUR, "daily", "leo ivan")
        add("ops-weekend", "2024-06-08T07:00", 12 * HOUR, "weekly", "ruby gwen", by_day=["SA", "SU"])
        self.once("override", "scott", self.at(11, SUN, 3), 8 * HOUR)
        self.schedule("test schedule", None, "UTC")
