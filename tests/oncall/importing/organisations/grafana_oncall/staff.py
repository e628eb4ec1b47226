"""Kestrel Cloud's people, their notification rules, and its teams. The API reveals no names or phone numbers."""

from ..people import by_team, code, roster

TEAMS = {
    "Compute": "Annika Sjöberg/BER, Mateusz Król/BER, Fionn Kerr/LON, Deb Larkin/NY, Andre Boone/NY, Yuki Mori/LA,"
    "Tama Reweti/AKL, Pippa Lowe/SYD, Maria García/BER/mgarcia, Rohan Shah/IND",
    "Network": "Étienne Blanc/BER, Saskia Vos/BER, Goran Ilić/BER, Maria García/NY/mariag, Niall Byrne/LON,"
    "Petra Kunz/BER, Omar Said/BER/Omar.Said, Lotte Smit/BER",
    "Storage": "Hank Dorsey/CHI, June Abara/CHI, Felix Ortega/NY, Cora Whitt/CHI, Ishaan Bose/IND, Tina Roark/CHI,"
    "Abe Lerner/NY",
    "Observability": "Vera Lindt/BER, Kofi Mensah/LON, Bea Castaño/BER, Lars Holm/BER, Uma Desai/LON, Xavier Puig/BER,"
    "Quinn Avery/LON",
    "Customer Ops 🛟": "Moana Keil/AKL, Scott Baird/AKL, Hemi Tane/AKL, Ruby Nash/AKL, Leo Fong/SYD, Gwen Pratt/AKL,"
    "Ivan Marić/SYD, Cathy Bloom/LA",
}
SECOND_TEAMS = {"annika": ["Observability"], "goran": ["Compute"]}
ROLES = {"annika": "admin", "vera": "admin", "cathy": "viewer", "abe": "viewer"}


def key(prefix, *parts):
    return code(prefix, 12, prefix, *parts)


def team_id(name):
    return name and key("T", name)


class Staff:
    def __init__(self, extra_people):
        self.people = roster(TEAMS, extra_people)
        self.teams = [
            {"id": team_id(name), "grafana_id": n, "name": name, "email": "", "avatar_url": f"/avatar/{n}"}
            for n, name in enumerate(by_team(self.people), 1)
        ]
        self.users = [user(person) for person in self.people.values()]
        self.rules = [rule for person in self.people.values() for rule in notification_rules(person)]


def user(person):
    slack = {"user_id": code("U", 10, person.handle), "team_id": "T0KESTREL"}
    return {
        "id": key("U", person.handle),
        "grafana_id": person.number + 2,
        "email": person.email,
        "username": person.email if person.number % 4 == 3 else person.handle,
        "slack": slack if person.number % 5 else None,
        "role": ROLES.get(person.handle, "editor"),
        "is_phone_number_verified": bool(person.phone),
        "timezone": person.zone if person.number % 6 else None,
        "teams": [team_id(name) for name in [person.team, *SECOND_TEAMS.get(person.handle, [])]],
    }


def notification_rules(person):
    """Each step is a channel, or a wait in seconds. Some people never set up any."""
    usual = [["slack", 300, "sms", 600, "phone_call"], ["mobile_app", 60, "email"], ["telegram"], ["email"]]
    plans = {False: usual[person.number % 4], True: ["mobile_app_critical", "phone_call", 300, "phone_call"]}
    return [
        {
            "id": key("N", person.handle, important, n),
            "user_id": key("U", person.handle),
            "position": n,
            "important": important,
            **({"type": "wait", "duration": step} if isinstance(step, int) else {"type": f"notify_by_{step}"}),
        }
        for important, plan in plans.items()
        for n, step in enumerate(plan)
        if person.number % 13 != 12
    ]
