"""Larkspur Pay's people, their contacts and notification rules, and its teams."""

from ..people import by_team, guid, roster

TEAMS = {
    "Platform": "Maren Vogt/BER, Tomás Ferreira/LON, Aoife O'Rourke/LON, Dale Whitcomb/NY, Keisha Brandt/NY,"
    "Ruben Salas/LA, Lachlan Pryor/SYD, Mei Tanaka/SYD, Alex Kim/NY/alexk, Søren Dahl/BER/soren.dahl",
    "Payments": "Priya Raman/LON, Oliver Nwosu/LON, Zoë Hartley/LON, Alex Kim/LON/akim2, Björn Ek/BER,"
    "Fatima Qureshi/LON/Fatima.Qureshi, Callum Reid/LON, Noémie Roux/BER, Henry Adeyemi/LON",
    "Data": "Wendy Marsh/NY, Ignacio Peña/NY, Tariq Bell/CHI, Sunita Rao/IND, Vikram Joshi/IND, Grace Odom/NY,"
    "Paul Lindqvist/NY",
    "Security": "Ilse Krüger/BER, Dmitri Orlov/BER, Yasmin Ayd\u0131n/BER, Łukasz Wrona/BER/lukasz.wrona,"
    " Carla Neri/BER,Ben Ashby/LON/ben.ashby+oncall",
    "Merchant Support": "Tess Calloway/SYD, Hamish Boyd/SYD, Ngaire Parata/AKL, Jun Seo/SYD, Ravi Menon/SYD,"
    "Elise Moreau/SYD, Owen Tull/SYD, Marta Silva/LON",
}
SECOND_TEAMS = {"Security": ["maren"], "Payments": ["tomas"]}
ROLES = {"maren": "Owner", "priya": "Admin", "ilse": "Admin", "henry": "Stakeholder", "marta": "Support lead"}
DAYS = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"]


def minutes(amount):
    return {"timeAmount": amount, "timeUnit": "minutes"}


def hours(start, end):
    return {"startHour": int(start), "startMin": int(start % 1 * 60), "endHour": int(end), "endMin": int(end % 1 * 60)}


def every_day(start, end):
    return {"type": "time-of-day", "restriction": hours(start, end)}


def weekly(*periods):
    """A restriction from (first day, hour, last day, hour) tuples."""
    parts = [{"startDay": DAYS[a], "endDay": DAYS[b], **hours(start, end)} for a, start, b, end in periods]
    return {"type": "weekday-and-time-of-day", "restrictions": parts}


def weekdays(start, end):
    return weekly(*[(day, start, day, end) for day in range(5)])


def condition(field, operation, value, negate=False, **more):
    return {"field": field, "operation": operation, "expectedValue": value, "not": negate, **more}


def criteria(*conditions, any_of=False):
    if not conditions:
        return {"type": "match-all", "conditions": []}
    kind = "match-any-condition" if any_of else "match-all-conditions"
    return {"type": kind, "conditions": [c | {"order": n} for n, c in enumerate(conditions)]}


def team_ref(name):
    return {"id": guid("team", name), "name": name}


class Staff:
    def __init__(self, extra_people):
        self.people = roster(TEAMS, extra_people)
        self.users, self.contacts, self.rules = [], {}, {}
        for person in self.people.values():
            self.add(person)
        self.teams = []
        for name, members in by_team(self.people).items():
            handles = [member.handle for member in members] + SECOND_TEAMS.get(name, [])
            rows = [{"user": self.ref(h), "role": "user" if n else "admin"} for n, h in enumerate(handles)]
            self.teams.append(team_ref(name) | {"description": f"{name} on-call", "members": rows})

    def ref(self, handle):
        return {"id": guid("user", handle), "username": self.people[handle].email}

    def recipient(self, word):
        """A recipient from a handle, "none", "gone" (a deleted user) or "type:name"."""
        if word == "none":
            return {"type": "none"}
        if word == "gone":
            return {"type": "user", "id": guid("user", word)}
        kind, _, name = word.partition(":")
        return {"type": kind, "id": guid(kind, name), "name": name} if name else {"type": "user", **self.ref(word)}

    def add(self, person):
        role = ROLES.get(person.handle, "User")
        user = self.ref(person.handle) | {
            "fullName": person.name,
            "role": {"id": guid("role", role) if " " in role else role, "name": role},
            "blocked": person.handle == "paul",
            "verified": person.handle != "owen",
            "timeZone": person.zone,
            "locale": "en_US",
            "createdAt": "2021-03-08T10:14:52.318Z",
            "tags": [],
            "details": {},
            "userAddress": dict.fromkeys(("country", "state", "city", "line", "zipCode"), ""),
        }
        addresses = {"email": person.email}
        if person.phone:
            addresses |= dict.fromkeys(("sms", "voice"), "{}-{}".format(*person.phone))
        if person.number % 3 == 0:
            addresses["mobile"] = "iPhone"
        self.users.append(user)
        self.contacts[user["id"]] = [
            {
                "id": guid(person.handle, method),
                "method": method,
                "to": to,
                "applyOrder": order,
                "status": {"enabled": (person.handle, method) != ("dale", "sms")},
            }
            for order, (method, to) in enumerate(addresses.items())
        ]
        self.rules[user["id"]] = notification_rules(person, addresses)


def notification_rules(person, addresses):
    rules = []

    def add(name, action, delays, **more):
        parent = {"id": guid(person.handle, name), "name": name}
        steps = [
            {
                "_parent": parent,
                "id": guid(person.handle, name, method),
                "enabled": True,
                "contact": {"method": method, "to": addresses[method]},
                **({"sendAfter": minutes(delay)} if action == "create-alert" else {}),
            }
            for method, delay in delays.items()
            if method in addresses
        ]
        usual = {"actionType": action, "order": len(rules), "enabled": True, "criteria": criteria(), "steps": steps}
        rules.append(parent | usual | more)

    if person.number % 5 == 1:
        urgent = criteria(condition("priority", "equals", "P1"))
        add(
            "P1 rings",
            "create-alert",
            {"voice": 0, "email": 0},
            criteria=urgent,
            repeat={"loopAfter": 5, "enabled": True},
        )
    if person.number % 10 == 2:
        add("Nights", "create-alert", {"voice": 0}, timeRestriction=every_day(22, 7))
    if person.number % 10 == 4:
        add("Holiday mode", "create-alert", {"email": 30}, enabled=False)
    add("New Alert", "create-alert", {"email": 0, "mobile": 0, "sms": 1 + person.number % 3, "voice": 5})
    add("Closed Alert", "closed-alert", {"email": 0})
    add("Schedule Start", "schedule-start", {"email": 0}, notificationTime=["1-hour-ago"], schedules=[])
    return rules
