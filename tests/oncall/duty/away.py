"""A team whose members go away, on a clock that the test sets."""

from datetime import timedelta

from incident_commander.core.oncall.override import Override
from incident_commander.oncall.duty.absences.requests import AbsenceAsked, Actor, CoverAsked
from incident_commander.oncall.duty.absences.service import Absences
from incident_commander.oncall.duty.absences.shifts import list_absence_shifts
from incident_commander.oncall.duty.overrides import Overrides
from incident_commander.oncall.duty.stored_overrides import generate_override_id, load_stored_overrides, store_overrides
from incident_commander.oncall.routes.routing_file import load_routing
from tests.oncall.team import MONDAY_NOON, PEOPLE, Team


def rotation(name, *people, turns="weekly"):
    """A rotation whose first turn begins at MONDAY_NOON."""
    layer = f'{{ people = {list(people)}, start = 2080-01-01, handover = "12:00", rotation = "{turns}" }}'
    return f'schedules.{name} = {{ time_zone = "UTC", layers = [{layer}] }}\n'


def routes(*schedules):
    return "".join(schedules) + 'schedules.backup.backup_of = "shop"\n[[routes]]\nnotify = "shop"\nthen = "backup"\n'


def day(number):
    return MONDAY_NOON + timedelta(days=number)


def own(person):
    return Actor(person, person)


class AwayTeam(Team):
    def start(self):
        super().start()
        self.overrides = Overrides(self.database, self.notifications.routing)
        self.absences = Absences(self.database, self.notifications, self.overrides)

    @property
    def on_call(self):
        return self.notifications.routing.on_call

    def who(self, schedule, *days):
        return [" ".join(self.on_call.people_of(schedule, day(each))) for each in days]

    def shifts(self, absence):
        """Each shift as its schedule, its first day and who covers it."""
        (stored,) = (each for each in self.on_call.away if each.id == absence)
        found = list_absence_shifts(self.on_call, stored, self.now)
        return [(each.schedule, (each.start - MONDAY_NOON).days, " ".join(each.covered_by)) for each in found]

    async def go_away(self, person, first, last, confirmed=None, **fields):
        asked = AbsenceAsked(starts_at=day(first), ends_at=day(last), **fields)
        actor = Actor(person, person, acts_for_others=bool(asked.cover))  # so that the cover applies at once
        return (await self.absences.add(actor, asked, confirmed)).absence.id

    async def accept(self, person, absence, schedule=None, confirmed=None):
        return await self.absences.accept(own(person), absence, CoverAsked(schedule=schedule), confirmed)

    async def override(self, person, schedule, first, last, replaces=None):
        period = {"starts_at": day(first), "ends_at": day(last)}
        added = Override(
            id=generate_override_id(), schedule=schedule, person=person, replaces=replaces, by="Ada", **period
        )
        async with self.database.write() as unit:
            await store_overrides(unit, [*await load_stored_overrides(unit), added], self.now)
        await self.overrides.load()

    def edit(self, text, people=PEOPLE):
        self.file.write_text(people + text)
        self.notifications.routing.switch_to(load_routing(self.file))

    async def messages(self, days=0):
        """Let time pass, and return the subject and the body of what each person is sent."""
        before = len(self.attempts)
        self.clock.at += timedelta(days=days)
        await self.absences.look()
        await self.settle()
        sent = {}
        for each in self.attempts[before:]:
            assert not each.message.urgent
            sent[each.to] = f"{sent.get(each.to, '')}{each.message.subject}\n{each.message.body}\n"
        return sent
