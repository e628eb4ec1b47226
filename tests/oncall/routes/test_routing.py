"""Who is notified: by service, place, severity and hour, and whoever is on call, also when their calendar is away."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from pydantic import SecretStr

from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.routing import Recipients, RouteCriteria, Routing
from incident_commander.oncall.routes.routing_file import RoutingError, load_routing

from ..schedules.on_call_sites import Site, calendar, site

FRIDAY_NOON = datetime(2026, 12, 18, 12, tzinfo=UTC)
FILE = """
[people.ana]
notify = ["json://ana.example"]
names = ["Ana Lopez", "ana@shop.example"]

[people.ben]
notify = "json://ben.example"

[channels]
chat = "json://chat.example"

[schedules.shop]
ical = "https://calendar.example/shop.ics"

[[routes]]
environments = "staging*"
notify = []

[[routes]]
services = ["checkout", "pay-*"]
severities = ["critical", "high"]
hours = "Mon-Fri 08:00-18:00 UTC"
notify = ["chat", "shop"]
then = ["ben", "ana"]
take_within_minutes = 5

[[routes]]
notify = "chat"
"""


def routing(folder: Path, text: str = FILE) -> Routing:
    """The file's routing; its schedules are not read yet."""
    (folder / "notify.toml").write_text(text)
    file = load_routing(folder / "notify.toml")
    return Routing((), file, OnCall(file.schedules, file.people, folder, "", None))


def people(names: tuple[str, ...]) -> tuple[str, ...]:
    """`ana: json://ana.example` as `ana`."""
    return tuple(name.split(":")[0] for name in names)


@pytest.fixture
def there() -> Iterator[Site]:
    with site() as running:
        yield running


async def read(folder: Path, there: Site) -> Recipients:
    """Who is notified of a critical trouble of checkout, after the schedules were read."""
    chosen = routing(folder, FILE.replace("https://calendar.example", there.url).replace("hours", "#"))
    assert chosen.on_call is not None
    await chosen.on_call.refresh()
    return chosen.recipients(RouteCriteria("critical", ("checkout",)), datetime.now(UTC))


@pytest.mark.parametrize(
    ("concern", "at", "told"),
    [
        (RouteCriteria("low", ("search",)), FRIDAY_NOON, ("chat",)),
        (RouteCriteria("medium", ("checkout",)), FRIDAY_NOON, ("chat",)),
        (RouteCriteria("high", ("pay-cards",)), FRIDAY_NOON, ("chat", "ben")),
        (RouteCriteria("high", ("pay-cards",)), FRIDAY_NOON + timedelta(days=1), ("chat",)),
        (RouteCriteria("critical", ("checkout",), ("eu-1", "staging-2")), FRIDAY_NOON, ()),
    ],
)
def test_the_first_route_that_covers_an_incident_counts(
    tmp_path: Path, concern: RouteCriteria, at: datetime, told: tuple[str, ...]
) -> None:
    assert people(routing(tmp_path).recipients(concern, at).first) == told


async def test_who_is_on_call_is_notified_and_the_others_in_turn(tmp_path: Path, there: Site) -> None:
    now = datetime.now(UTC)
    there.calendar = calendar(("On call: Ana Lopez", now - timedelta(hours=2)), ("ben", now + timedelta(hours=22)))
    found = await read(tmp_path, there)
    assert people(found.first) == ("chat", "ana")
    assert [people(turn) for turn in found.then] == [("ben",)]
    assert found.every == timedelta(minutes=5)


async def test_a_shift_that_recurs_counts(tmp_path: Path, there: Site) -> None:
    week_ago = datetime.now(UTC) - timedelta(days=7, hours=1)
    there.calendar = calendar(("ana", week_ago), rule="RRULE:FREQ=WEEKLY\r\n")
    assert people((await read(tmp_path, there)).first) == ("chat", "ana")


async def test_the_last_good_copy_is_used_while_a_calendar_does_not_answer(tmp_path: Path, there: Site) -> None:
    there.calendar = calendar(("ana@shop.example", datetime.now(UTC) - timedelta(hours=1)))
    await read(tmp_path, there)
    there.down = True
    assert people((await read(tmp_path, there)).first) == ("chat", "ana")


async def test_where_a_schedule_names_nobody_the_next_people_are_notified_at_once(tmp_path: Path, there: Site) -> None:
    there.calendar = calendar(("Zoe", datetime.now(UTC) - timedelta(hours=1)))
    found = await read(tmp_path, there)
    assert (people(found.first), [people(turn) for turn in found.then]) == (("chat", "ben"), [("ana",)])


async def test_pagerduty_says_who_is_on_call(tmp_path: Path, there: Site) -> None:
    there.people = ("Ana Lopez",)
    (tmp_path / "notify.toml").write_text(
        FILE.replace('ical = "https://calendar.example/shop.ics"', 'pagerduty = "PSHOP"')
    )
    file = load_routing(tmp_path / "notify.toml")
    on_call = OnCall(file.schedules, file.people, tmp_path, there.url, SecretStr("k3y"))
    await on_call.refresh()
    assert (on_call.people_of("shop", datetime.now(UTC)), on_call.troubles) == (("ana",), {})
    refused = OnCall(file.schedules, file.people, tmp_path, there.url, SecretStr("wr0ng"))
    await refused.refresh()
    assert "127.0.0.1 answered 503" in refused.troubles["shop"]
    assert "wr0ng" not in refused.troubles["shop"]


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ("severities =", "severites =", r"toml:21: routes.1.severites: unknown key; do you mean 'severities'"),
        ('then = ["ben"', 'then = ["bne"', r"toml:24: a route notifies 'bne', which is not a .* channel; .*'ben'"),
        ('"high"]', '"hihg"]', r"toml:21: routes.1.severities.1: "),
        ("Mon-Fri 08", "Mon-Fry 08", r"toml:22: .*'Fry' is not a day"),
        ("https://calendar", "http://calendar", r"toml:13: schedules.shop.ical"),
        ('notify = "chat"\n', 'notify = "chat"\nservices = "x"\n', r"toml:27: the last route has conditions"),
        ("[channels]\nchat", "[channels]\nben", r"'ben' is used twice"),
        ("[people.ana]", "[peple.ana]", r"toml:2: peple: unknown key; do you mean 'people'"),
        ("[people.ana]", "[people.ana", "is not TOML"),
    ],
)
def test_a_mistake_is_refused_with_its_line(tmp_path: Path, old: str, new: str, says: str) -> None:
    assert old in FILE
    with pytest.raises(RoutingError, match=says):
        routing(tmp_path, FILE.replace(old, new, 1))
