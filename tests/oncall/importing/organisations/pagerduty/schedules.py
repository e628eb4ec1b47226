"""Tidewater Market's schedules. Layers are written lowest first and kept highest first, as the API lists them."""

from ..people import ZONES, code, squads
from ..times import DAY, FRI, HOUR, MON, SAT, SUN, THU, TUE, WED, WEEK, parse, upcoming
from .staff import entity, named


def daily(time, hours):
    return [{"type": "daily_restriction", "start_time_of_day": f"{time}:00", "duration_seconds": int(hours * 3600)}]


def weekly(days, time, hours):
    return [daily(time, hours)[0] | {"type": "weekly_restriction", "start_day_of_week": day + 1} for day in days]


class Schedules:
    def __init__(self, staff, now):
        self.staff, self.now = staff, now
        self.all, self.overrides = [], {}
        self.sre()
        self.checkout()
        self.other_teams()
        for team, zone, handles in squads(staff.people):
            self.schedule(f"{team} Primary", team, zone)
            self.layer("Layer 1", "2024-01-08T09:00", WEEK, handles)
            self.layer("Weekend", "2024-01-19T17:00", WEEK, handles, weekly([FRI], "17:00", 64))
            self.override(handles.split()[0], self.at(2, TUE, 9), self.at(2, WED, 9))

    def at(self, weeks, weekday, hour):
        return upcoming(self.now, self.all[-1]["time_zone"], weeks, weekday, hour)

    def schedule(self, name, team, zone):
        """Start a schedule, to which the layers and overrides that follow belong."""
        fields = {"name": name, "time_zone": zone, "description": None, "schedule_layers": []}
        self.all.append(entity("schedule", name) | fields | {"teams": [named("team", team)] if team else []})
        self.overrides[self.all[-1]["id"]] = []

    def layer(self, name, first, turn, who, restrictions=(), start=None, end=None):
        schedule = self.all[-1]
        first = parse(first, schedule["time_zone"])
        schedule["schedule_layers"].insert(
            0,
            {
                "id": code("P", 6, schedule["name"], name),
                "name": name,
                "start": start or first,
                "end": end,
                "rotation_virtual_start": first,
                "rotation_turn_length_seconds": int(turn.total_seconds()),
                "users": [{"user": self.staff.ref(handle)} for handle in who.split()],
                "restrictions": list(restrictions),
            },
        )

    def override(self, who, start, end):
        overrides = self.overrides[self.all[-1]["id"]]
        key = code("Q", 13, self.all[-1]["name"], len(overrides))
        overrides.append({"id": key, "start": start, "end": end, "user": self.staff.ref(who)})

    def sre(self):
        self.schedule("SRE Primary", "SRE", ZONES["LA"])
        changed = parse("2023-08-14T17:42:19")
        self.layer("Layer 1", "2020-02-03T10:00", WEEK, "nora gary marcus", end=changed)
        self.layer("Americas", "2023-08-14T09:00", WEEK, "nora marcus jin clee", daily("09:00", 8), changed)
        self.layer("APAC", "2023-08-14T17:00", WEEK, "bec kiri arjun", daily("17:00", 8))
        self.layer("EMEA", "2023-08-15T01:00", WEEK, "siobhan piet anais", daily("01:00", 8))
        self.layer("Weekend", "2023-08-18T17:00", WEEK, "marcus piet bec jin anais", weekly([FRI], "17:00", 48))
        self.override("nora", self.at(8, SAT, 20), self.at(8, SUN, 8))
        self.override("clee", self.at(1, WED, 11.5), self.at(1, WED, 13.25))
        self.override("jin", self.at(-4, MON, 9), self.at(-4, TUE, 9))
        self.schedule("SRE Secondary", "SRE", ZONES["LA"])
        self.layer("Layer 1", "2021-05-05T10:00", 2 * WEEK, "jin nora siobhan nora", start=parse("2024-10-17T21:08:33"))
        hour = self.now.replace(minute=0, second=0, microsecond=0)
        self.override("marcus", hour - 3 * HOUR, hour + 2 * DAY)

    def checkout(self):
        self.schedule("Checkout", "Checkout", ZONES["NY"])
        switch = self.at(5, TUE, 11)
        self.layer("Layer 1", "2022-04-05T11:00", WEEK, "dana jose chrislee imani", end=switch)
        self.layer("Layer 2", "2022-04-05T11:00", WEEK, "dana jose chrislee imani minh", start=switch)
        self.layer("Office hours", "2024-03-04T09:30", DAY, "walt leah rosa", weekly(range(5), "09:30", 8))
        self.layer(
            "Sale week",
            "2024-01-01T00:00",
            8 * HOUR,
            "dana toby jose imani",
            (),
            self.at(3, MON, 0),
            self.at(4, MON, 0),
        )
        self.override("rosa", self.at(2, MON, 11), self.at(3, MON, 11))
        self.override("leah", self.at(2, THU, 18), self.at(2, FRI, 6))

    def other_teams(self):
        self.schedule("Search \N{EN DASH} Bereitschaft", "Search & Discovery", ZONES["BER"])
        self.layer("Woche", "2023-01-09T10:00", WEEK, "jurgen elif olga matteo hanna")
        self.layer("Nächte", "2024-06-03T22:00", DAY, "radek chloe elif", daily("22:00", 9))
        self.layer("Sonntag", "2024-06-09T08:00", WEEK, "hanna matteo", weekly([SUN], "08:00", 26))
        self.override("chloe", self.at(10, SAT, 12), self.at(10, SUN, 12))
        self.schedule("DBA 12h", "Databases", ZONES["CHI"])
        self.layer("Layer 1", "2024-11-04T07:00", 12 * HOUR, "gloria lakshmi ed karthik renee lakshmi")
        self.override("ulrich", self.at(6, MON, 7), self.at(6, THU, 19))
        self.schedule("Warehouse Hours", "Fulfilment", ZONES["SYD"])
        self.layer("Floor", "2024-02-05T06:00", 3 * DAY, "darcy talia wei angus", weekly(range(5), "06:00", 14))
        self.layer("Weekend", "2024-02-10T06:00", WEEK, "mele noah isla", weekly([SAT], "06:00", 38))
        self.override("darcy", self.at(11, SAT, 22), self.at(11, SUN, 23))
        self.schedule("Duty Managers", None, "Etc/UTC")
        self.layer("Layer 1", "2022-01-03T00:00", 4 * WEEK, "nora dana jurgen gloria darcy")
        self.schedule("OLD Monolith (do not use)", None, ZONES["NY"])
        self.layer("Layer 1", "2019-09-02T09:00", WEEK, "gary olga dana", end=parse("2022-04-05T15:00"))
