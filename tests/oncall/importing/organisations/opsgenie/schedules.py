"""Larkspur Pay's schedules, overrides and forwarding rules."""

from ..people import ZONES, guid, squads
from ..server import pick
from ..times import DAY, FRI, HOUR, MON, SAT, SUN, THU, TUE, WED, parse, stamp, upcoming
from .staff import every_day, team_ref, weekdays, weekly


class Schedules:
    def __init__(self, staff, now):
        self.staff, self.now = staff, now
        self.all, self.overrides, self.forwardings = [], {}, []
        self.platform()
        self.payments()
        self.other_teams()
        for team, zone, handles in squads(staff.people):
            self.schedule(f"{team}_schedule", team, zone)
            self.rotation("Weekdays", "2024-01-08T09:00", "weekly", handles, weekly((MON, 9, FRI, 17)))
            self.rotation("Weekend", "2024-01-19T17:00", "weekly", handles, weekly((FRI, 17, MON, 9)))
            self.override(handles.split()[0], self.at(2, TUE, 9), self.at(2, WED, 9))

    def at(self, weeks, weekday, hour):
        return upcoming(self.now, self.all[-1]["timezone"], weeks, weekday, hour)

    def schedule(self, name, team, zone, enabled=True):
        """Start a schedule, to which the rotations and overrides that follow belong."""
        record = {"id": guid("schedule", name), "name": name, "description": "", "timezone": zone, "enabled": enabled}
        self.all.append(record | {"rotations": []} | ({"ownerTeam": team_ref(team)} if team else {}))
        self.overrides[record["id"]] = []

    def rotation(self, name, start, kind, who, restriction=None, length=1, end=None):
        schedule = self.all[-1]
        rotation = {
            "id": guid(schedule["name"], name),
            "name": name,
            "type": kind,
            "length": length,
            "startDate": stamp(parse(start, schedule["timezone"]) if isinstance(start, str) else start),
            "participants": [self.staff.recipient(word) for word in who.split()],
        }
        if restriction:
            rotation["timeRestriction"] = restriction
        if end:
            rotation["endDate"] = stamp(end)
        schedule["rotations"].append(rotation)

    def override(self, who, start, end, *rotations):
        schedule = self.all[-1]
        self.overrides[schedule["id"]].append(
            {
                "alias": guid(schedule["name"], who, stamp(start)),
                "user": self.staff.recipient(who),
                "startDate": stamp(start),
                "endDate": stamp(end),
                "rotations": [pick(r, "id", "name") for r in schedule["rotations"] if r["name"] in rotations],
            }
        )

    def forward(self, giver, taker, start, end):
        self.forwardings.append(
            {
                "id": guid("forward", giver),
                "alias": f"{giver}-leave",
                "fromUser": self.staff.ref(giver),
                "toUser": self.staff.ref(taker),
                "startDate": stamp(start),
                "endDate": stamp(end),
            }
        )

    def platform(self):
        self.schedule("Platform_schedule", "Platform", ZONES["LON"])
        self.rotation("Rota 2021", "2021-03-08T09:00", "weekly", "maren gone dale", end=parse("2023-05-01T08:00"))
        self.rotation("APAC", "2023-05-01T00:00", "weekly", "lachlan mei", weekdays(0, 8))
        self.rotation("EMEA", "2023-05-01T08:00", "weekly", "maren tomas aoife soren", weekdays(8, 16))
        evenings = weekly(*[(day, 16, day + 1, 0) for day in range(5)])
        self.rotation("Americas", "2023-05-01T16:00", "weekly", "dale keisha ruben alexk", evenings)
        self.rotation("Weekend", "2023-05-06T00:00", "weekly", "tomas dale mei aoife ruben", weekly((SAT, 0, MON, 0)))
        self.override("soren", self.at(1, MON, 0), self.at(1, SAT, 0), "EMEA")
        self.override("keisha", self.at(3, SAT, 0), self.at(3, SUN, 12))
        self.override("maren", self.at(-6, TUE, 8), self.at(-6, TUE, 16))
        self.schedule("Platform_secondary", "Platform", ZONES["NY"])
        self.rotation("Fortnightly", "2022-11-02T10:00", "weekly", "keisha maren ruben", length=2)
        hour = self.now.replace(minute=0, second=0, microsecond=0)
        self.override("dale", hour - 5 * HOUR, hour + DAY)

    def payments(self):
        self.schedule("Payments_schedule", "Payments", ZONES["LON"])
        self.rotation("Office hours", "2024-02-05T09:00", "daily", "priya oliver zoe akim2", weekdays(9, 17.5))
        nights = weekly(*[(day, 17.5, day + 1, 9) for day in range(4)], (FRI, 17.5, MON, 9))
        self.rotation("Out of hours", "2024-02-05T17:30", "weekly", "bjorn fatima callum bjorn oliver", nights)
        self.rotation("Shadow", self.at(2, MON, 9), "weekly", "noemie", weekdays(9, 17.5), end=self.at(6, MON, 9))
        self.override("zoe", self.at(10, FRI, 17.5), self.at(11, MON, 9), "Out of hours")
        self.override("none", self.at(4, WED, 12), self.at(4, WED, 15), "Office hours")
        self.forward("oliver", "tomas", self.at(5, MON, 0), self.at(7, MON, 0))
        self.schedule("Payments_legacy", "Payments", ZONES["LON"], enabled=False)
        self.rotation("Rot1", "2021-06-07T09:00", "weekly", "priya callum")

    def other_teams(self):
        self.schedule("Data_schedule", "Data", ZONES["NY"])
        self.rotation("US days", "2024-09-02T09:00", "weekly", "wendy ignacio gone tariq grace", every_day(9, 21))
        self.rotation("India nights", "2024-09-02T21:00", "daily", "sunita vikram", every_day(21, 9), length=3)
        self.override("grace", self.at(8, SAT, 21), self.at(8, SUN, 9))
        self.schedule("Security_schedule", "Security", ZONES["BER"])
        self.rotation("Twelve hours", "2025-01-06T07:00", "hourly", "ilse dmitri yasmin lukasz carla", length=12)
        self.override("ben", self.at(2, MON, 7), self.at(2, FRI, 7))
        self.override("maren", self.at(2, WED, 18), self.at(2, THU, 6))
        self.schedule("Merchant Support_schedule", "Merchant Support", ZONES["SYD"])
        self.rotation("Desk", "2024-07-01T08:00", "hourly", "tess hamish jun ravi elise", weekdays(8, 20), length=4)
        self.rotation("Weekend", "2024-07-06T08:00", "weekly", "ngaire none owen", weekly((SAT, 8, SUN, 20)))
        self.override("tess", self.at(11, SAT, 18), self.at(11, SUN, 22))
        self.schedule("Incident commanders", None, "UTC")
        self.rotation("Until the reorg", "2022-01-03T12:00", "weekly", "maren priya wendy", end=self.at(7, MON, 12))
        self.rotation("After the reorg", self.at(7, MON, 12), "weekly", "ilse priya team:Security tess")
