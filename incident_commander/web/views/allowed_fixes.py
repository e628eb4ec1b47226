"""Builds the table of allowed fixes for one viewer."""

import asyncio
import hashlib
from collections.abc import Iterable, Sequence

from incident_commander.core.access import Operator
from incident_commander.core.access.accounts import Accounts
from incident_commander.core.access.holders import list_approvers
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import TRUST_RULE
from incident_commander.core.fixes.policy import FIX_LEVEL_WORDS, FIX_LEVELS, FixLevel
from incident_commander.core.store.repositories.accounts import Account
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import capitalise_first_letter, format_count
from incident_commander.core.utilities.grouping import group_by
from incident_commander.fixes.allowed.targets import FixBlocker, FixTarget
from incident_commander.fixes.catalogue import Catalogue

from ..setup.allowed_fixes import AllowedFix, AllowedFixes
from ..setup.fix_inventory import FixRow
from .operations import Operations

MAX_PAGE_ROWS = 20
"""How many services one page shows. Each has a dialog for every fix."""
MAX_SHOWN_PROBLEMS = 3
MAX_NAMED_APPROVERS = 5
_WAIT_SECONDS = 0.25
"""How long a page waits for a survey, so that one that needs no network is shown at once."""
_MEANINGS: dict[FixLevel, str] = {
    "off": "This fix never runs.",
    "ask": "It runs after a person approves it.",
    "automatic": "It runs when the agents agree, and is undone if it does not help.",
}
_NO_APPROVER = FixBlocker(
    label="No approver",
    sentence="Nobody with an account can approve this fix. Invite somebody with the approver role under Account and "
    "people, and have them accept the invitation.",
)


class FixChoiceView(Value):
    """A level that a cell's dialog offers. If it cannot be chosen, `sentence` says why."""

    level: str
    word: str
    sentence: str
    is_current: bool
    is_offered: bool


class FixCellView(Value):
    """A cell. Its `id` is empty if the fix does not apply to the service. `caption` names its first blocker.

    Only a screen reader is told the `subject`.
    """

    id: str = ""
    action: str = ""
    fix: str = ""
    level: str = ""
    word: str = ""
    caption: str = ""
    subject: str = ""


class FixDialogView(Value):
    """What the dialog of a cell says. `is_distrusted` says that the fix is on, but its trust level stops it."""

    id: str
    title: str
    description: str
    action: str
    is_distrusted: bool
    blockers: tuple[FixBlocker, ...]
    notes: tuple[str, ...]
    choices: tuple[FixChoiceView, ...]


class FixRowView(Value):
    """A service. `batch_level` is the level to which one button sets all its fixes, if there is such a button."""

    id: str
    service: str
    where: str
    namesake: str
    batch_level: str
    cells: tuple[FixCellView, ...]


class FixGroupView(Value):
    title: str
    columns: tuple[str, ...]
    rows: tuple[FixRowView, ...]


class AllowedFixesView(Value):
    """One page of the table.

    Attributes:
        refused_groups: The columns that are folded away, because the hosts refuse all their fixes.
        selection: Identifies all rows that match the search, so that a batch never includes one that is new.
        total, matching: How many rows the viewer may see, and how many of them match the search.
        locked: Why an admin cannot change the table. It is empty for everybody else.
    """

    groups: tuple[FixGroupView, ...] = ()
    refused_groups: tuple[FixGroupView, ...] = ()
    dialogs: tuple[FixDialogView, ...] = ()
    selection: str = ""
    total: int = 0
    matching: int = 0
    page: int = 0
    has_next_page: bool = False
    position: str = ""
    can_edit: bool = False
    locked: str = ""
    problems: tuple[str, ...] = ()
    is_waiting: bool = False


async def build_allowed_fixes_view(
    operations: Operations, accounts: Accounts, who: Operator, search: str = "", page: int = 0
) -> AllowedFixesView:
    """Return a page of the services that a viewer may read. Rows name hosts and accounts, so a visitor gets none."""
    if not who.is_signed_in:
        return AllowedFixesView()
    table = operations.allowed_fixes
    await table.inventory.update(_WAIT_SECONDS)
    is_surveying = table.inventory.is_surveying  # A survey may end while the page is built.
    total, matching = len(list_fix_rows(table, who)), list_fix_rows(table, who, search)
    page = max(0, min(page, (len(matching) - 1) // MAX_PAGE_ROWS))
    start = page * MAX_PAGE_ROWS
    shown = matching[start : start + MAX_PAGE_ROWS]
    table.inventory.check_permissions(shown)
    situation = await table.read_situation()
    rows = await asyncio.to_thread(lambda: [table.compute_row(*row, situation) for row in shown])
    async with operations.database.read() as unit:
        everybody = await unit.accounts.all()
    is_admin = who.rights.has("administer")
    locked = await operations.setup.sections.explain_locked("policy") if is_admin else ""
    builder = _PageBuilder(situation.catalogue, accounts, everybody, table.inventory.list_targets())
    offered, refused = _split_off_refused_columns([fix for row in rows for fix in row])
    return AllowedFixesView(
        groups=builder.build_groups(offered),
        refused_groups=builder.build_groups(refused),
        dialogs=tuple(builder.build_dialog(fix) for row in rows for fix in row),
        selection=identify_fix_rows(matching),
        total=total,
        matching=len(matching),
        page=page,
        has_next_page=start + MAX_PAGE_ROWS < len(matching),
        position=f"{start + 1:,} to {start + len(shown):,} of {len(matching):,}",
        can_edit=is_admin and not locked,
        locked=locked,
        problems=_shorten_problems(table.inventory.list_problems()) if who.rights.has("read") else (),
        is_waiting=is_surveying and not total,
    )


def list_fix_rows(table: AllowedFixes, who: Operator, search: str = "") -> list[FixRow]:
    """Return the rows that a viewer may read and that have every word of a search, sorted by their groups."""
    words = search.casefold().split()
    rows = []
    for systems, target in table.inventory.list_targets():
        text = f"{target.service} {target.where} {target.group}".casefold()
        if target.uses and who.rights.has("read", [target.service]) and all(word in text for word in words):
            rows.append((systems, target))
    return sorted(rows, key=lambda row: (row[1].is_machine, row[1].group, row[1].service, row[1].where))


def identify_fix_rows(rows: Iterable[FixRow]) -> str:
    """Return a short name for some rows, which is safe to use in HTML."""
    return _hash_targets(target for _, target in rows)


def _hash_targets(targets: Iterable[FixTarget]) -> str:
    names = [(target.place.system, target.place.service) for target in targets]
    return hashlib.sha256(repr(names).encode()).hexdigest()[:20]


def _split_off_refused_columns(fixes: list[AllowedFix]) -> tuple[list[AllowedFix], list[AllowedFix]]:
    """Return the fixes to show, and those of the columns in which every fix is off and refused by its host.

    If that is true of all columns, they are all shown, because their cells say how to allow a fix.
    """
    shown_columns = {
        (fix.target.group, fix.action)
        for fix in fixes
        if fix.cell.level != "off" or not fix.target.uses[fix.action].lacks_consent
    }
    shown = [fix for fix in fixes if (fix.target.group, fix.action) in shown_columns]
    refused = [fix for fix in fixes if (fix.target.group, fix.action) not in shown_columns]
    return (shown, refused) if shown else (refused, [])


def _shorten_problems(problems: Sequence[str]) -> tuple[str, ...]:
    if (more := len(problems) - MAX_SHOWN_PROBLEMS) <= 0:
        return tuple(problems)
    return (*problems[:MAX_SHOWN_PROBLEMS], f"The services of {format_count(more, 'more system')} may be missing.")


class _PageBuilder:
    def __init__(
        self,
        catalogue: Catalogue,
        accounts: Accounts,
        everybody: Sequence[Account],
        all_rows: Sequence[FixRow],
    ) -> None:
        self._catalogue, self._accounts, self._everybody = catalogue, accounts, everybody
        self._by_service = group_by((target for _, target in all_rows), lambda target: target.service)

    def build_groups(self, fixes: Sequence[AllowedFix]) -> tuple[FixGroupView, ...]:
        rows = group_by(fixes, lambda fix: fix.target.place).values()
        return tuple(map(self._build_group, group_by(rows, lambda row: row[0].target.group).values()))

    def _build_group(self, rows: Sequence[Sequence[AllowedFix]]) -> FixGroupView:
        used = {fix.action for row in rows for fix in row}
        actions = [action for action in self._catalogue.actions if action in used]
        return FixGroupView(
            title=rows[0][0].target.group,
            columns=tuple(map(self._name_fix, actions)),
            rows=tuple(self._build_row(row, actions) for row in rows),
        )

    def build_dialog(self, fix: AllowedFix) -> FixDialogView:
        cell, notes = fix.cell, fix.cell.notes
        if cell.level == "ask" and (approvers := self._list_approvers(fix)):
            notes = (*notes, f"Who can approve: {format_shortened_list(approvers, MAX_NAMED_APPROVERS)}.")
        choices = (
            FixChoiceView(
                level=level,
                word=FIX_LEVEL_WORDS[level],
                sentence=f"Not available. {cell.why_not[level]}" if level in cell.why_not else _MEANINGS[level],
                is_current=level == cell.level,
                is_offered=level not in cell.why_not,
            )
            for level in FIX_LEVELS
        )
        return FixDialogView(
            id=_identify_cell(fix),
            title=f"{self._name_fix(fix.action)}: {fix.target.service}",
            description=f"{capitalise_first_letter(fix.target.where)}. {self._catalogue[fix.action].description}",
            action=fix.action,
            is_distrusted=cell.level != "off" and (cell.decided.decision, cell.decided.rule) == ("deny", TRUST_RULE),
            blockers=self._list_blockers(fix),
            notes=notes,
            choices=tuple(choices),
        )

    def _build_row(self, row: Sequence[AllowedFix], actions: Sequence[str]) -> FixRowView:
        target, cells = row[0].target, {fix.action: self._build_cell(fix) for fix in row}
        possible = [fix for fix in row if not fix.is_refused_by_system and "ask" not in fix.cell.why_not]
        batch_level = "off" if any(fix.cell.level != "off" for fix in row) else ""
        if any(fix.cell.level == "off" for fix in possible):
            batch_level = "ask"
        others = [
            other.place.system
            for other in self._by_service.get(target.service, ())
            if other.place.system != target.place.system
        ]
        return FixRowView(
            id=_hash_targets([target]),
            service=target.service,
            where=target.where,
            namesake=f"same name in {format_shortened_list(others, 1)}" if others else "",
            batch_level=batch_level,
            cells=tuple(cells.get(action, FixCellView()) for action in actions),
        )

    def _build_cell(self, fix: AllowedFix) -> FixCellView:
        name, word = self._name_fix(fix.action), FIX_LEVEL_WORDS[fix.cell.level]
        caption = next((blocker.label for blocker in self._list_blockers(fix)), "")
        return FixCellView(
            id=_identify_cell(fix),
            action=fix.action,
            fix=name,
            level=fix.cell.level,
            word=word,
            caption=caption,
            subject=f" for {fix.target.service}, {fix.target.where}: ",
        )

    def _list_blockers(self, fix: AllowedFix) -> tuple[FixBlocker, ...]:
        is_asking = fix.cell.decided.decision == "needs_approval"
        return (*fix.cell.blockers, _NO_APPROVER) if is_asking and not self._list_approvers(fix) else fix.cell.blockers

    def _list_approvers(self, fix: AllowedFix) -> list[str]:
        teams, roles = self._accounts.teams, self._accounts.group_roles
        named, is_written = fix.cell.decided.approvers, self._catalogue[fix.action].is_written
        return list_approvers(self._everybody, fix.target.service, named, teams, roles, is_written=is_written)

    def _name_fix(self, action: str) -> str:
        return capitalise_first_letter(self._catalogue[action].word)


def _identify_cell(fix: AllowedFix) -> str:
    return f"{_hash_targets([fix.target])}-{fix.action}"
