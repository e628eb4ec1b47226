"""Imports an organisation from another on-call tool, for the On call page and the command line.

An import has three steps: `read_organisation`, which alone sees the API key, `Importer.preview` and `Importer.save`.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from zoneinfo import ZoneInfo

from pydantic import Field

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.oncall.override import Override
from incident_commander.core.store.encrypted import EncryptedValues
from incident_commander.core.texts.messages import format_as_sentence

from ..duty.changes import require_confirmation
from ..duty.stored_overrides import load_stored_overrides
from ..duty.threads import compute_in_thread
from ..routes.documents import Document
from ..routes.editor import Outdated, ReadOnly, RoutesEditor, Unconfirmed
from ..routes.review import RoutesReview
from ..schedules.model import Schedule
from .client import ImportFailed, open_import_client
from .comparison import LocalChanges, compare_schedule
from .conversion.heartbeats import plan_heartbeats
from .conversion.integrations import plan_integrations
from .conversion.memory import ImportMemory
from .conversion.merging import ORIGIN
from .conversion.overrides import plan_overrides
from .conversion.people import INVITE_THEM
from .conversion.plan import ImportPlan, plan_import
from .conversion.questions import apply_matcher_answers
from .conversion.schedules import is_imported
from .model import Organisation
from .report import ImportProof, ImportReport, describe_schedule_comparisons, split_import_findings
from .route_proof import compare_recent_alerts
from .sources.source import ImportSource, ProgressWithWaits, ReportProgress
from .stored import Imported, LastImport, read_imported, read_last_import

MAX_KEY_CHARACTERS = 1000
HAS_ROUTES_FILE = (
    "the import cannot be saved, because the routes come from the file in IC_NOTIFY_FILE. Unset that variable, "
    "restart, import the file on the On call page, and then run this import again"
)


class ImportProposal(Value):
    """An import that waits to be saved. It does not contain the API key.

    Attributes:
        revision: The revision of the routes that it was merged into.
        before, after: What imports have stored besides the routes, at the time of the preview and after saving.
        invited: The people who are linked to a new account. The caller creates these accounts after saving.
    """

    revision: int
    routes: JsonObject = Field(repr=False)
    before: Imported
    after: Imported
    invited: tuple[str, ...]
    report: ImportReport


async def read_organisation(
    source: ImportSource, key: str, now: datetime, report: ReportProgress, *, region: str = "", address: str = ""
) -> Organisation:
    """Read an organisation from an address, or else from a region of the tool. Raises ImportFailed."""
    if not 1 <= len(key.strip()) <= MAX_KEY_CHARACTERS:
        raise ImportFailed(f"enter an API key of at most {MAX_KEY_CHARACTERS:,} characters")
    progress, headers = ProgressWithWaits(report, source.title), source.headers(key.strip())
    async with open_import_client(
        source.title, resolve_api_address(source, region, address), headers, progress.waiting
    ) as client:
        return await source.read(client, now, progress.report)


def resolve_api_address(source: ImportSource, region: str, address: str) -> str:
    """Return the address if there is one, or else that of the region or the default region. Raises ImportFailed."""
    if address.strip():
        return address
    if not source.regions:
        raise ImportFailed(f"enter the address of the {source.title} API")
    if region and region.upper() not in source.regions:
        raise ImportFailed(f"the regions of {source.title} are {' and '.join(source.regions)}")
    return source.regions[region.upper() or next(iter(source.regions))]


@dataclass(frozen=True, slots=True)
class Importer:
    """Previews and saves imports. `RoutesEditor.undo` reverts them."""

    editor: RoutesEditor

    async def preview(
        self,
        organisation: Organisation,
        *,
        invite: bool = False,
        same_people: Sequence[str] = (),
        matchers: Mapping[str, str] | None = None,
    ) -> tuple[ImportProposal, RoutesReview]:
        """Merge an organisation into the routes, and compare its shifts and recent alerts. Nothing is saved or sent.

        Args:
            invite: Whether to link each imported person who has no account to a new one.
            same_people: The pairs `USER=PERSON` of which the admin has confirmed that each is one person.
            matchers: The answers to the report's questions, by their IDs. Saving remembers them for later imports.

        Raises:
            RoutingError: The organisation cannot be turned into valid routes, or a pair or an answer is not valid.
        """
        database, tool = self.editor.database, organisation.tool
        current, now = await self.editor.current(), database.now()
        async with database.read() as unit:
            accounts = [each.name for each in await unit.accounts.all()]
            before, stored = await read_imported(unit, now), await load_stored_overrides(unit)
        memory = before.memories.get(tool, ImportMemory())
        organisation, questions = await compute_in_thread(
            partial(apply_matcher_answers, organisation, memory.answers, matchers or {})
        )
        answers = {question.id: question.answer for question in questions if question.answer}
        own = (each for each in stored if not is_imported(each) and each.ends_at > now)
        in_overrides = {name for each in own for name in (each.person, each.schedule)}
        plan = await compute_in_thread(
            lambda: plan_import(organisation, current.routes, now, accounts, memory, in_overrides, same_people)
        )
        invited = _link_accounts(plan, accounts) if invite else ()
        overrides = plan_overrides(tool, plan, stored, memory.overrides, now)
        heartbeats = plan_heartbeats(organisation, before.heartbeats, before.active)
        override_ids = frozenset(each.id for each in (*overrides.overrides, *overrides.removed_here))
        memories = before.memories | {tool: plan.memory.updated({"overrides": override_ids, "answers": answers})}
        after = Imported(
            overrides=overrides.overrides,
            heartbeats=heartbeats.heartbeats,
            integrations=plan_integrations(organisation, before.integrations),
            memories=memories,
        )
        effect = await self.editor.review(plan.routes, imported=after)
        converted = (each for each in plan.findings if not (invite and each.advice == INVITE_THEM))
        findings = (*converted, *overrides.findings, *heartbeats.findings)
        missing, urgent, other = split_import_findings(findings)
        overwrites = plan.overwrites if effect.changes else ()
        read_only = [format_as_sentence(HAS_ROUTES_FILE)] if current.source == "file" else []
        report = ImportReport(
            tool=tool,
            read_at=now,
            counts=_counts(organisation, plan, after),
            changes=effect.sentences,
            proof=await compute_in_thread(
                lambda: _proof(organisation, plan, after.among(stored, now), overrides.removed_here)
            ),
            routes=await compute_in_thread(
                lambda: compare_recent_alerts(organisation, effect.draft, plan.people, plan.schedules)
            ),
            questions=questions,
            missing=missing,
            urgent=urgent,
            other=other,
            to_confirm=(*overwrites, *effect.risks, *effect.side_effects),
            warnings=(*read_only, *effect.warnings),
        )
        proposal = ImportProposal(
            revision=current.revision,
            routes=plan.routes,
            before=before,
            after=after,
            invited=invited,
            report=report,
        )
        return proposal, effect

    async def save(self, by: str, proposal: ImportProposal, confirmed: Collection[str]) -> None:
        """Save the routes, the overrides, the heartbeats and the report in one transaction.

        Args:
            confirmed: The sentences of `report.to_confirm` that the admin has accepted.

        Raises:
            ReadOnly, Outdated, Unconfirmed: Nothing was saved.
        """
        if self.editor.notifications.has_routes_file:
            raise ReadOnly(HAS_ROUTES_FILE)
        require_confirmation(proposal.report.to_confirm, confirmed)
        database, report = self.editor.database, proposal.report
        async with database.read() as unit:
            encrypted = EncryptedValues(database, unit).encrypt(report.text().encode())
        verdicts = f"{report.proof.verdict} {report.routes.verdict}"
        last = LastImport(tool=report.tool, by=by, at=database.now(), proof=verdicts, encrypted_report=encrypted)
        after = proposal.after.updated({"last": last})
        try:
            await self.editor.save_import(by, proposal.revision, proposal.routes, proposal.before, after, confirmed)
        except Unconfirmed:  # it has effects that the preview did not show, for example after a new override
            raise Outdated from None

    async def last_report(self) -> str:
        """Return the report of the last import that was saved. Raises ValueError if there is none."""
        async with self.editor.database.read() as unit:
            if (last := await read_last_import(unit)) is None:
                raise ValueError("no import has been saved")
            return last.report(self.editor.database, unit)


def _link_accounts(plan: ImportPlan, accounts: Sequence[str]) -> tuple[str, ...]:
    """Give each imported person without an account one with their name. A name that is in use is never linked."""
    people, taken = plan.routes["people"], {each.casefold() for each in accounts}
    names = dict.fromkeys(name for name in plan.people.values() if name in people)
    invited = tuple(name for name in names if not people[name].get("account") and name.casefold() not in taken)
    for name in invited:
        people[name]["account"] = name
    return invited


def _counts(organisation: Organisation, plan: ImportPlan, after: Imported) -> dict[str, int]:
    """Count what is saved, including the backups, the teams of steps and the last route that the import adds."""

    def imported(entries: Iterable[Document]) -> int:
        return sum(each.get(ORIGIN, "").startswith(f"{organisation.tool} ") for each in entries)

    schedules = set(plan.schedules.values())
    counts = {
        "People": len(plan.routes["people"].keys() & plan.people.values()),
        "Teams": imported(plan.routes.get("teams", {}).values()),
        "Schedules": imported(plan.routes.get("schedules", {}).values()),
        "Routes": imported(plan.routes["routes"]),
        "Overrides": sum(each.schedule in schedules for each in after.overrides),
        "Heartbeats": sum(each.tool == organisation.tool for each in after.heartbeats.values()),
    }
    if organisation.integrations:  # each has a heartbeat, which exists only from its first ping
        counts["Heartbeat URLs"] = len(organisation.integrations)
        if not counts["Heartbeats"]:
            del counts["Heartbeats"]
    return counts


def _proof(
    organisation: Organisation, plan: ImportPlan, overrides: Sequence[Override], removed: Sequence[Override]
) -> ImportProof:
    routes = plan.routing_file()
    start, end = organisation.compared_from, organisation.compared_until
    unedited = {name: Schedule.model_validate(each) for name, each in plan.unedited.items() if "layers" in each}
    local = LocalChanges(unedited, removed)
    comparisons = [
        compare_schedule(
            old, plan.schedules.get(old.id, ""), plan.people, routes, overrides, start, end, local
        ).updated({"schedule": plan.schedules.get(old.id, old.name)})
        for old in organisation.schedules
    ]
    zones = {name: ZoneInfo(each.time_zone or "UTC") for name, each in routes.schedules.items()}
    return describe_schedule_comparisons(organisation.tool, comparisons, zones, start)
