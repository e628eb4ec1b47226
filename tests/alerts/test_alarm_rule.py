"""Which alarms a composite alarm waits for."""

import pytest

from incident_commander.core.aws.alarm_rule import find_child_alarms


@pytest.mark.parametrize(
    ("rule", "names"),
    [
        ("ALARM(seats-errors) OR alarm( 'seats slow' )", ["seats-errors", "seats slow"]),
        ('ALARM("seats (all)") AND NOT ALARM(maintenance) AND OK(gate)', ["seats (all)"]),
        ("ALARM(arn:aws:cloudwatch:eu-west-1:111122223333:alarm:seats)", ["seats"]),
        ("INSUFFICIENT_DATA(seats)", ["seats"]),
        ('AT_LEAST(2, ALARM, (seats, "lifts (north)", arn:aws:x:alarm:huts))', ["seats", "lifts (north)", "huts"]),
        ("AT_LEAST(60%, NOT OK, (seats, lifts)) OR ALARM(huts)", ["huts", "seats", "lifts"]),
        ("AT_LEAST(1, OK, (seats)) AND NOT AT_LEAST(1, ALARM, (lifts))", []),
        ("", []),
        ("TRUE", []),
        ("ALARM(", []),
    ],
)
def test_a_rule_names_the_alarms_whose_trouble_it_waits_for(rule: str, names: list[str]) -> None:
    assert list(find_child_alarms(rule)) == names
