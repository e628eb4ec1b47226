"""A mock Opsgenie account with one team, in which the first three people take weekly turns."""

from datetime import UTC, datetime, timedelta

from .mock_api import KEY, MockApi

FIRST_TURN_AT = datetime(2024, 1, 1, 9, tzinfo=UTC)
TEAM = {"type": "team", "id": "t1", "name": "Payments"}
SCHEDULE = {"type": "schedule", "id": "s1", "name": "Payments schedule"}
ESCALATION = {"type": "escalation", "id": "e1", "name": "Payments escalation"}


def user(number):
    return {"type": "user", "id": f"u{number}", "username": f"person{number}@example.com"}


def step(method, to, minutes=0, enabled=True):
    return {"contact": {"method": method, "to": to}, "sendAfter": {"timeAmount": minutes}, "enabled": enabled}


def weekly_turns(since):
    """Yield the number of the person, the start and the end of each turn in the 15 weeks from a time."""
    first = (datetime.fromisoformat(since) - FIRST_TURN_AT).days // 7
    for week in range(first, first + 15):
        start = FIRST_TURN_AT + timedelta(weeks=week)
        yield week % 3, start.isoformat(), (start + timedelta(weeks=1)).isoformat()


def opsgenie(people=3) -> MockApi:
    """Return an account with at least three people."""
    api = MockApi(f"GenieKey {KEY}")
    users = [{**user(number), "fullName": f"Person {number}", "blocked": False} for number in range(people)]

    def list_users(query):
        offset = int(query.get("offset", 0))
        end = offset + min(100, int(query.get("limit", 100)))
        paging = {"next": f"{api.address}/v2/users?limit=100&offset={end}"} if end < people else {}
        return {"data": users[offset:end], "paging": paging, "totalCount": people}

    def timeline(query):
        periods = [
            {"startDate": start, "endDate": end, "type": "default", "recipient": user(number)}
            for number, start, end in weekly_turns(query["date"])
        ]
        return {"data": {"finalTimeline": {"rotations": [{"id": "r1", "periods": periods}]}}}

    rotation = {"id": "r1", "name": "Weekly", "type": "weekly", "startDate": FIRST_TURN_AT.isoformat(), "endDate": None}
    rotation["participants"] = [user(number) for number in range(3)]
    levels = [
        {"delay": {"timeAmount": 0}, "recipient": SCHEDULE},
        {"delay": {"timeAmount": 10, "timeUnit": "minutes"}, "notifyType": "next", "recipient": SCHEDULE},
    ]
    heartbeat = {"name": "backup", "interval": 25, "intervalUnit": "hours", "alertPriority": "P2", "ownerTeam": TEAM}
    data = {
        "/v2/teams": [TEAM],
        "/v2/teams/t1": {**TEAM, "members": [{"user": user(n), "role": "user" if n else "admin"} for n in range(3)]},
        "/v2/teams/t1/routing-rules": [{"name": "Default", "isDefault": True, "notify": ESCALATION}],
        "/v2/schedules": [{**SCHEDULE, "timezone": "UTC", "enabled": True, "rotations": [rotation]}],
        "/v2/schedules/s1/overrides": [],
        "/v2/escalations": [{**ESCALATION, "rules": levels}],
        "/v2/forwarding-rules": [],
        "/v2/integrations": [{"id": "i1", "name": "Prometheus", "type": "Prometheus", "teamId": "t1"}],
        "/v2/heartbeats": {"heartbeats": [heartbeat]},
        "/v2/policies/alert": [],
        "/v2/policies/notification": [],
        "/v1/maintenance": [],
    }
    for number, each in enumerate(users):
        path = f"/v2/users/{each['id']}/notification-rules"
        data[path] = [{"id": "closed", "actionType": "closed-alert"}, {"id": "new", "actionType": "create-alert"}]
        steps = [step("email", each["username"]), step("sms", f"1-415555{number:04}", 2)]
        data[f"{path}/new"] = {"id": "new", "steps": steps}
    api.paths = {path: {"data": value} for path, value in data.items()}
    api.paths |= {"/v2/users": list_users, "/v2/schedules/s1/timeline": timeline}
    return api
