"""What the checks of an AWS account conclude from log lines, and how they title it."""

from datetime import UTC, datetime, timedelta

import pytest
from pydantic import ValidationError

from incident_commander.core.aws.account import AccountSnapshot, Link, Resource
from incident_commander.core.telemetry import LogRecord
from incident_commander.platforms.aws.defects.defects import find_account_causes
from incident_commander.platforms.aws.defects.signatures import Signature
from incident_commander.platforms.aws.defects.view import InspectedAccount

NOW = datetime(2026, 3, 4, 12, 15, tzinfo=UTC)
BEGAN = NOW - timedelta(minutes=4)


def resource(kind, name, **fields):
    return Resource(kind=kind, noun=kind.replace("_", " "), id=name, name=name, is_current=True, **fields)


def defects(line, *others, links=()):
    """Return the defects with an impact while the service orders repeats a line."""
    orders = resource("ecs_service", "orders", service="orders", links=links)
    logs = [LogRecord(BEGAN + timedelta(seconds=10 * index), "orders", "ERROR", line) for index in range(10)]
    state = AccountSnapshot("111122223333", "eu-west-1", NOW, (orders, *others))
    account = InspectedAccount(state, logs, alerting=frozenset({"orders"}), began=BEGAN.timestamp())
    return [defect.stored for defect in find_account_causes(account) if not defect.is_latent]


def after_new_secret(line, rotated="2026-03-04T12:10:01+00:00"):
    status = {"LastChangedDate": "2026-03-04T12:10:01+00:00", "LastRotatedDate": rotated}
    return defects(line, resource("secret", "login", status=status), links=(Link(kind="uses", to="login"),))


@pytest.mark.parametrize(
    "line",
    [
        "password authentication failed for user orders",
        "ORA-01017: invalid username/password; logon denied",
        "ACCESS_REFUSED - Login was refused using authentication mechanism PLAIN",
    ],
)
def test_any_refused_login_shows_a_stale_secret(line):
    [defect] = after_new_secret(line)
    assert defect.title == "orders still uses the old value of a changed secret"
    assert f'still uses the old value: orders logs "{line}"' in defect.what


def test_a_number_that_looks_like_a_status_shows_no_stale_secret():
    assert after_new_secret("could not price the cart: 401 items") == []


@pytest.mark.parametrize(
    ("rotated", "says"),
    [("2026-03-04T12:09:59+00:00", "was rotated"), ("2026-03-04T11:10:01+00:00", "was given a new value")],
)
def test_a_change_is_a_rotation_if_it_is_close_to_one(rotated, says):
    [defect] = after_new_secret("WRONGPASS invalid username-password pair", rotated)
    assert says in defect.what


@pytest.mark.parametrize(
    ("line", "is_failing"),
    [
        ("POST https://pay.example.com/charge: socket hang up", True),
        ("POST https://pay.example.com/charge: read ECONNRESET", True),
        ("POST https://pay.example.com/charge returned 503", True),
        ("getaddrinfo ENOTFOUND pay.example.com", False),
        ("pay.example.com declined the amount of 500 EUR", False),
    ],
)
def test_an_external_host_fails_only_if_the_errors_say_so(line, is_failing):
    found = defects(line, resource("host", "pay.example.com"), links=(Link(kind="calls", to="pay.example.com"),))
    expected = ["requests from orders to the external host pay.example.com fail"] if is_failing else []
    assert [defect.title for defect in found] == expected


def test_a_blocked_connection_is_titled_with_what_blocks_it():
    group = Link(kind="uses", to="sg-1")
    database = resource("db_instance", "orders-db", service="orders-db", settings={"port": "5432"}, links=(group,))
    links = (group, Link(kind="calls", to="orders-db"))
    [defect] = defects("connect ETIMEDOUT 10.0.1.5:5432", database, resource("security_group", "sg-1"), links=links)
    assert defect.title == "a security group blocks orders from reaching orders-db"


@pytest.mark.parametrize(
    ("fields", "says"),
    [
        ({"title": "the {noun} of {service} has had far too many errors since noon"}, "can have 14 words"),
        ({"title": "The tasks of {service} crash"}, "lower case"),
        ({"title": "{service} crashes."}, "full stop"),
        ({"title": "{service} fails with {report}"}, "and no other"),
        ({"title": "something is wrong"}, "one or more of"),
        ({"title": "{service} crashes", "errors": ["crashing"]}, "not a kind of error"),
    ],
)
def test_a_signature_with_a_mistake_is_refused(fields, says):
    with pytest.raises(ValidationError, match=says):
        Signature(fault="bad_config", what="It fails", fix="Fix it.", **fields)
