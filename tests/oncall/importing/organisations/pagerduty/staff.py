"""Tidewater Market's people, their contact methods and notification rules, and its teams."""

from ..people import by_team, code, roster
from ..server import pick

TEAMS = {
    "SRE": "Nora Feld/LA, Marcus Oyelaran/LA, Jin Park/NY, Siobhán Daly/LON, Piet Hoekstra/BER, Anaïs Girard/BER,"
    "Bec Thornton/SYD, Kiri Waaka/AKL, Chris Lee/LA/clee, Arjun Nair/IND",
    "Checkout": "Dana Kowalski/NY, José Ibáñez/NY, Chris Lee/NY/chrislee, Imani Ford/NY, Walt Greer/CHI,"
    "Leah Stein/NY/Leah.Stein, Minh Đặng/NY/minh.dang, Rosa Quintero/NY, Toby Marsh/NY",
    "Search & Discovery": "Jürgen Maas/BER, Elif Demir/BER, Matteo Bassi/BER, Hanna Nyström/BER, Radek Novák/BER,"
    "Chloé Petit/BER, Sam D'Arcy/LON",
    "Databases": "Gloria Hamm/CHI, Ed Voss/CHI, Lakshmi Iyer/IND, Karthik Pillai/IND, Renée Cole/CHI, Ulrich Benz/BER",
    "Fulfilment": "Darcy Flynn/SYD, Talia Moss/SYD, Wei Zhang/SYD, Angus Rae/SYD, Mele Fifita/AKL, Noah Pike/SYD,"
    "Isla Grant/SYD, Victor Hale/LA",
}
DELETED = {"gary": "Gary Plimpton", "olga": "Olga Renner"}
SECOND_TEAMS = {"Databases": ["jin"], "Checkout": ["nora"]}
ROLES = {"nora": "owner", "dana": "admin", "victor": "read_only_user", "toby": "limited_user", "sam": "observer"}


def entity(kind, name, identity=None, **fields):
    """The fields that every object has. The API fills in the host of `self`."""
    key = code("P", 6, kind, identity or name)
    path = f"/{kind.replace('policy', 'policie')}s/{key}"
    common = {
        "id": key,
        "type": kind,
        "summary": name,
        "self": path,
        "html_url": f"https://tidewater.example.com{path}",
    }
    return common | fields


def ref(record):
    return pick(record, "id", "summary", "self", "html_url", "deleted_at") | {"type": record["type"] + "_reference"}


def named(kind, name):
    return ref(entity(kind, name))


class Staff:
    def __init__(self, extra_people):
        self.people = roster(TEAMS, extra_people)
        self.users = {handle: user(person) for handle, person in self.people.items()}
        self.teams, self.members = [], {}
        for name, members in by_team(self.people).items():
            team = entity("team", name) | {"name": name, "description": None, "parent": None}
            handles = [member.handle for member in members] + SECOND_TEAMS.get(name, [])
            self.teams.append(team)
            self.members[team["id"]] = [
                {"user": self.ref(handle), "role": "responder" if n else "manager"} for n, handle in enumerate(handles)
            ]
            for handle in handles:
                self.users[handle]["teams"].append(ref(team))

    def ref(self, handle):
        if handle in DELETED:
            gone = {"self": None, "deleted_at": "2025-06-30T17:02:11-07:00"}
            return ref(entity("user", DELETED[handle], handle) | gone)
        return ref(self.users[handle])


def user(person):
    record = entity("user", person.name, person.handle)

    def part(kind, summary, collection, identity, **fields):
        made = entity(kind, summary, (person.handle, identity), **fields)
        return made | {"self": f"{record['self']}/{collection}/{made['id']}", "html_url": None}

    def contact(kind, label, address, **fields):
        return part(f"{kind}_contact_method", label, "contact_methods", label, label=label, address=address, **fields)

    methods = {"email": contact("email", "Default", person.email, send_short_email=False, enabled=True)}
    if person.phone:
        country, number = person.phone
        methods["phone"] = contact("phone", "Mobile", number, country_code=country, blacklisted=False)
        blocked = person.handle == "walt"
        methods["sms"] = contact("sms", "Mobile", number, country_code=country, blacklisted=blocked, enabled=True)
    if person.number % 2 == 0:
        methods["push"] = contact("push_notification", "Pixel", code("", 40, person.handle), device_type="android")
    if person.number % 9 == 4:
        methods["home"] = contact("email", "Home", f"{person.handle}.home@example.com", enabled=True)
    plan = [
        ("high", "push", 0),
        ("high", "email", 0),
        ("high", "sms", person.number % 3),
        ("high", "phone", 5),
        ("high", "phone", 10),
        ("high", "home", 15),
        ("low", "email", 0),
    ]
    rules = [
        part(
            "assignment_notification_rule",
            f"{delay} minutes: channel {methods[method]['id']}",
            "notification_rules",
            (urgency, method, delay),
            urgency=urgency,
            start_delay_in_minutes=delay,
            contact_method=methods[method],
        )
        for urgency, method, delay in plan
        if method in methods and person.handle != "victor"
    ]
    return record | {
        "name": person.name,
        "email": person.email,
        "time_zone": person.zone,
        "color": "teal",
        "description": None,
        "role": ROLES.get(person.handle, "user"),
        "job_title": None,
        "invitation_sent": person.handle == "noah",
        "contact_methods": list(methods.values()),
        "notification_rules": rules,
        "teams": [],
    }
