"""`notify test` sends a real page, and `notify explain` says who would get one."""

from datetime import UTC, datetime, timedelta

import pytest

from tests.loopback.receiver import receiving
from tests.oncall.schedules.on_call_sites import site
from tests.oncall.schedules.teams import event, ics, routes_file

from .test_mistakes import run

pytestmark = pytest.mark.usefixtures("processes")

ROUTES = """
people.ana = { notify = "json://HOST/ana", then = [{ after_minutes = 2, notify = "json://localhost:1/sms" }] }
people.ben.notify = "json://HOST/ben"
routes = [
  { services = "batch-*", hours = "Sat-Sun 00:00-24:00 Europe/Berlin", notify = [] },
  { services = "queue", notify = ["ana", "ben"], page_any_severity = true, repeat = false, steps = [
    { number = 1, wait_for_hours = "Mon-Fri 08:00-18:00 UTC", take_turns = true },
  ] },
  { notify = "ana", then = "ben", take_within_minutes = 5 },
]
"""


@pytest.fixture
def notify(tmp_path):
    with receiving() as receiver:
        (tmp_path / "notify.toml").write_text(ROUTES.replace("HOST", receiver.url.removeprefix("http://")))

        def command(*arguments):
            return run(tmp_path, "notify", *arguments, IC_NOTIFY_FILE="notify.toml")

        command.receiver = receiver
        yield command


def test_a_test_page_goes_to_every_channel_of_a_person_and_a_failure_is_the_exit_status(notify):
    done = notify("test", "ana", "--by", "Grace")
    assert (done.returncode, [line.split()[0] for line in done.stdout.splitlines()]) == (1, ["delivered", "failed"])
    assert notify.receiver.posted("/ana")[0]["message"].startswith("Grace sent this page")
    assert notify("test", "ben").returncode == 0


@pytest.mark.full
@pytest.mark.parametrize(("days", "says"), [(60, "ben"), (120, "is read only 90 days ahead")])
def test_explain_names_who_is_in_a_calendar_or_says_that_it_is_not_known_yet(tmp_path, days, says):
    at = (datetime.now(UTC) + timedelta(days=days)).isoformat()
    with site() as there:
        there.calendar = ics(event("ben", "DTSTART:20260101T000000Z", "DURATION:P1D", "RRULE:FREQ=DAILY"))
        routes_file(tmp_path, f'[schedules.shop]\nical = "{there.url}/s3cret.ics"\n')
        done = run(tmp_path, "notify", "explain", "severity=critical", "--at", at, IC_NOTIFY_FILE="notify.toml")
    assert says in done.stdout


def test_explain_follows_an_alert_through_quiet_hours_and_up_the_chain(notify):
    done = notify("explain", "service=batch-report", "severity=critical", "--at", "2027-01-09T03:00+01:00")
    assert [line.partition(" json://")[0].split() for line in done.stdout.splitlines()[2:]] == [
        line.split()
        for line in (
            "Route 1 matches (services: batch-*; hours: Sat-Sun 00:00-24:00 Europe/Berlin).",
            "Nobody is notified.",
            "",
            "From Mon 00:00: Route 3 matches (it has no conditions).",
            "Mon 00:00 at once ana:",
            "Mon 00:02 after 2 min ana:",
            "Mon 00:05 after 5 min ben:",
            "Mon 00:10 The chain starts again. It is repeated until somebody acknowledges.",
        )
    ]
    assert notify.receiver.posted("/ana") == []


def test_explain_shows_a_step_that_waits_and_takes_turns_for_a_low_alert(notify):
    done = notify("explain", "service=queue", "severity=info", "--at", "2027-01-11T03:00")
    assert [" ".join(line.partition(" json://")[0].split()) for line in done.stdout.splitlines()[2:6]] == [
        "Route 2 matches (services: queue).",
        "Step 1 takes turns, so the next alert pages somebody else.",
        "Step 1 (ana, ben) is held until Mon 11 Jan 08:00 UTC.",
        "Mon 08:00 after 5 h ana:",
    ]


def test_explain_reads_payload_fields_and_describes_a_step_that_counts(notify, tmp_path):
    (tmp_path / "notify.toml").write_text("""
people.ana.notify = "json://localhost:1/ana"
[[routes]]
matchers = ['payload:failed:above/5="true"', 'payload:commonLabels.team="night"']
notify = "ana"
steps = [{ number = 1, min_alerts = 4, take_turns = true }]
[[routes]]
notify = "ana"
""")
    done = notify("explain", "oncall:integration=Billing", "failed=9", "payload:commonLabels.team=night")
    route, *steps = done.stdout.split("\n\n")[1].splitlines()
    assert route.startswith("Route 1 matches")
    assert steps == [
        "  Step 1 (ana) is held until there are 4 alerts.",
        "  The first page is sent when that wait ends.",
    ]


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (("test", "anna"), "do you mean 'ana'?"),
        (("explain", "checkout"), "write it as service=checkout"),
        (("explain", "service=a", "--at", "tomorrow"), "is not a time"),
    ],
)
def test_a_mistake_is_named(notify, arguments, says):
    done = notify(*arguments)
    assert (done.returncode, says in done.stderr) == (2, True)
