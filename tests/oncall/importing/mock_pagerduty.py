"""A mock PagerDuty account with one service, for which the first three people take weekly turns."""

from .mock_api import KEY, MockApi
from .mock_opsgenie import FIRST_TURN_AT, weekly_turns

ROUTING_KEY = "0123456789abcdef0123456789abcdef"


def user(number):
    return {"id": f"U{number}", "type": "user_reference", "summary": f"Person {number}"}


def layer(name, people, **fields):
    return {
        "name": name,
        "start": FIRST_TURN_AT.isoformat(),
        "end": None,
        "rotation_virtual_start": FIRST_TURN_AT.isoformat(),
        "rotation_turn_length_seconds": 604800,
        "users": [{"user": user(number)} for number in people],
        **fields,
    }


def person(number):
    email = {"id": "C1", "type": "email_contact_method", "address": f"person{number}@example.com"}
    sms = {"id": "C2", "type": "sms_contact_method", "address": f"415555{number:04}", "country_code": 1}
    return {
        "id": f"U{number}",
        "name": f"Person {number}",
        "email": email["address"],
        "teams": [{"id": "T1", "type": "team_reference"}] if number < 3 else [],
        "contact_methods": [email, sms],
        "notification_rules": [
            {"urgency": "high", "start_delay_in_minutes": 0, "contact_method": email},
            {"urgency": "high", "start_delay_in_minutes": 2, "contact_method": {"id": "C2"}},
            {"urgency": "low", "start_delay_in_minutes": 30, "contact_method": email},
        ],
    }


def paged(name, entries):
    def page(query):
        offset = int(query.get("offset", 0))
        end = offset + min(100, int(query.get("limit", 25)))
        total = len(entries) if query.get("total") else None
        return {name: entries[offset:end], "more": end < len(entries), "offset": offset, "total": total}

    return page


def pagerduty(people=3, *, layers=None, time_zone="UTC", service=None) -> MockApi:
    """Return an account with at least three people. `service` holds further fields of its service."""

    def schedule(query):
        turns = weekly_turns(query["since"])
        entries = [{"user": user(number), "start": start, "end": end} for number, start, end in turns]
        fields = {"id": "S1", "name": "Payments schedule", "time_zone": time_zone}
        fields["schedule_layers"] = layers or [layer("Weekly", range(3))]
        return {"schedule": {**fields, "final_schedule": {"rendered_schedule_entries": entries}}}

    levels = [
        {"escalation_delay_in_minutes": 10, "targets": [{"id": "S1", "type": "schedule_reference"}]},
        {"escalation_delay_in_minutes": 20, "targets": [user(0)]},
    ]
    policy = {"id": "E1", "name": "Payments escalation", "num_loops": 2, "escalation_rules": levels}
    checkout = {"id": "V1", "name": "checkout", "escalation_policy": {"id": "E1"}, "acknowledgement_timeout": None}
    checkout["integrations"] = [{"id": "I1", "integration_key": ROUTING_KEY}]
    paths = {
        "/users": paged("users", [person(number) for number in range(people)]),
        "/teams": paged("teams", [{"id": "T1", "name": "Payments"}]),
        "/schedules": paged("schedules", [{"id": "S1"}]),
        "/schedules/S1": schedule,
        "/schedules/S1/overrides": {"overrides": []},
        "/v3/schedules": paged("schedules", []),
        "/escalation_policies": paged("escalation_policies", [policy]),
        "/services": paged("services", [checkout | (service or {})]),
        "/event_orchestrations": paged("orchestrations", []),
        "/event_orchestrations/services/V1": {"orchestration_path": {"sets": [{"id": "start", "rules": []}]}},
        "/webhook_subscriptions": paged("webhook_subscriptions", []),
        "/rulesets": paged("rulesets", []),
        "/maintenance_windows": paged("maintenance_windows", []),
    }
    return MockApi(f"Token token={KEY}", paths)
