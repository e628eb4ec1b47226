"""Starts a drill, takes its approval, and carries it through to the system. Each step is stored as it happens."""

import asyncio
import secrets
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Literal, cast

from incident_commander.core.access import Operator
from incident_commander.core.base import IncidentId, Value
from incident_commander.core.event import INSTALLATION
from incident_commander.core.extensions.entry_points import load_built_in_entry_points
from incident_commander.core.fixes.drill import DRILL_PREFIX, NOT_SENT, Drill, LinkName, LinkResult
from incident_commander.core.fixes.manual import Order
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.drills import LATEST_DRILL, read_latest_drill
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change
from incident_commander.core.texts import wording as text
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.fixes.policy.gate import Gate
from incident_commander.incidents.fixing.approvals import NotAwaiting, NotPermitted
from incident_commander.incidents.fixing.approvers import may_approve
from incident_commander.incidents.people.orders import ORDER_LIFE, explain_order_refusal
from incident_commander.oncall.service import Notifications
from incident_commander.platforms.drilling import DrillSystems
from incident_commander.platforms.platform import Platform

from ..live import LiveConnections
from .paging import add_delivery_result, queue_drill_page, withdraw_drill_pages
from .systems import DrilledSystem, explain_drill_refusal

MAX_WAIT_FOR_APPROVAL = timedelta(minutes=10)
"""This leaves time to sign in on a phone."""
MAX_WAIT_FOR_DELIVERY = timedelta(seconds=30)
"""How long after an approval on the Setup page the result of the page is still awaited."""
_NO_SYSTEM = "No system is connected. Connect a host, a cluster or an AWS account under Your systems."


class SystemChoice(Value):
    """A system that a drill can test. `key` is the platform's name and the system's, with a colon between them."""

    key: str
    label: str


@dataclass(slots=True)
class Drills:
    """Runs one drill at a time. Any worker starts and answers it, and the leader calls `advance`."""

    database: Database
    connections: LiveConnections
    notifications: Notifications
    catalogue: Catalogue
    gate: Gate
    _choices: tuple[Settings, tuple[SystemChoice, ...]] | None = field(default=None, init=False)

    async def read_latest(self) -> Drill | None:
        """Return the drill that is running or ran last. Its `has_passed` says whether the chain works."""
        async with self.database.read() as unit:
            return await read_latest_drill(unit.values, self.database.now())

    async def list_systems(self) -> tuple[SystemChoice, ...]:
        """Return the connected systems, without contacting any."""
        settings = self.connections.settings
        if self._choices is None or self._choices[0] is not settings:
            self._choices = settings, await asyncio.to_thread(self._load_choices)
        return self._choices[1]

    async def start(self, who: Operator, system: str = "", person: str = "") -> Drill:
        """Start a drill, and return it. It has already ended if there is no fix to rehearse.

        Args:
            system: The `key` of a system. The default is the first one.
            person: Whom to page if the admin has no channel of their own.

        Raises:
            NotPossible: Another drill is running, or the system is unknown.
        """
        _require_idle(await self.read_latest())
        drill = await self._choose_fix(who, system)
        own = self.notifications.routing.directory.anybody(who.name)
        paged = person if person and not (own and own.is_reachable) else who.name
        async with self.database.write() as unit:
            _require_idle(await read_latest_drill(unit.values, self.database.now()))
            await withdraw_drill_pages(unit)
            if drill.is_running:
                drill = await queue_drill_page(unit, drill, paged, self.notifications)
                drill = drill.with_links({"approval": self._predict_approval(drill, who, paged)})
            await _record(unit, drill, who.name, f"started a drill on {drill.system or 'no system'}")
            await _store(unit, drill)
        self.notifications.courier.wake()
        return drill

    async def cancel(self, by: str) -> None:
        """End the running drill, if there is one, without a result."""
        async with self.database.write() as unit:
            drill = await read_latest_drill(unit.values, self.database.now())
            if drill is not None and drill.is_running:
                await _store(unit, drill.end({}).updated({"phase": "cancelled"}), by)

    async def note_opening(self, drill: Drill, *, is_phone: bool, acknowledges: bool) -> Drill:
        """Record that a person has opened the link in the page, and return the drill as it is then."""

        def note(current: Drill) -> Drill:
            opened = current.updated({"is_acknowledged": current.is_acknowledged or acknowledges})
            if current.has_local_link:
                return opened.updated({"opened_on": "computer"})
            if is_phone or current.opened_on == "phone":
                link = LinkResult.passed("The link was opened on a phone.")
                return opened.updated({"opened_on": "phone"}).with_links({"link": link})
            link = LinkResult(detail="The link was opened on a computer, so no phone was tested.")
            return opened.updated({"opened_on": "computer"}).with_links({"link": link})

        return await self._change(drill, note) if drill.phase == "waiting" else drill

    async def answer(
        self, drill_id: str, plan: str, answer: Literal["approved", "denied"], who: Operator, *, is_phone: bool
    ) -> None:
        """Store an answer. An approval becomes a signed order, which is never accepted for a round of any incident.

        Raises:
            NotAwaiting: This drill is not waiting for an answer about this plan.
            NotPermitted: The person may not approve the fix.
        """
        async with self.database.write() as unit:
            now = self.database.now()
            drill = await read_latest_drill(unit.values, now)
            if drill is None or drill.plan is None or (drill.id, drill.plan.digest) != (drill_id, plan):
                raise NotAwaiting("this is not the fix of the latest drill")
            if not may_approve(who, drill.listed_targets, drill.approvers):
                raise NotPermitted(f"{who.name!r} is not an approver of this fix")
            if drill.order is not None and answer == "approved":
                return
            if drill.phase != "waiting":
                raise NotAwaiting("this drill is no longer waiting for an answer")
            if answer == "denied":
                denial = LinkResult.failed(f"{who.name} denied the fix. Run the drill again, and approve it.")
                await _store(unit, (await add_delivery_result(unit, drill)).end({"approval": denial}), who.name)
                return
            expiry = now + ORDER_LIFE
            order = Order(
                incident_id=drill.id, plan=drill.plan, by=who.name, reason="Drill", given_at=now, expires_at=expiry
            )
            await _record(unit, drill, who.name, "approved the fix of a drill, which changes nothing")
            await _store(unit, _add_approval(drill, unit.ledger.sign_order(order), is_phone=is_phone))

    async def advance(self) -> None:
        """Take the next step of the running drill. Any step can be repeated after a crash, because each only reads."""
        async with self.database.read() as unit:
            stored, now = await unit.values.get(LATEST_DRILL), self.database.now()
            if stored is None or not stored.is_running:
                return
            drill = await add_delivery_result(unit, stored)
        page = drill.get_link("page")
        if drill.as_of(now) != stored:
            await self._change(stored, lambda current: current.with_links({"page": page}).as_of(now))
        elif drill.order and (page.state != "waiting" or now - drill.order.given_at > MAX_WAIT_FOR_DELIVERY):
            links = await self._rehearse(drill, drill.order)
            if page.state == "waiting":
                links["page"] = LinkResult.failed(NOT_SENT)
            await self._change(drill, lambda current: current.end(links))

    async def _choose_fix(self, who: Operator, system: str) -> Drill:
        now, keys = self.database.now(), [choice.key for choice in await self.list_systems()]
        drill_id = IncidentId(DRILL_PREFIX + secrets.token_hex(6))
        drill = Drill(id=drill_id, by=who.name, started_at=now, expires_at=now + MAX_WAIT_FOR_APPROVAL)
        if not keys:
            return drill.end({"fix": LinkResult.failed(_NO_SYSTEM)})
        if system and system not in keys:
            raise NotPossible("That system is no longer connected. Choose another one.")
        platform, _, name = (system or keys[0]).partition(":")
        drill = drill.updated({"platform": platform, "system": name})
        return await DrilledSystem(self._load_platforms()[platform], name).choose_fix(drill, self.gate)

    def _predict_approval(self, drill: Drill, who: Operator, paged: str) -> LinkResult:
        """Say at once if the paged person cannot approve. Somebody else can then still test the remaining links."""
        account = self.notifications.routing.directory.account_of(paged)
        if paged != who.name:
            if account is None or not account.has_joined:
                return LinkResult.failed(f"{paged} cannot sign in to approve. Invite them under Team and phone.")
            who = Operator(account.name, who.proof, account.rights)
        if not may_approve(who, drill.listed_targets, ()):
            return LinkResult.failed(f"{paged} may not approve this fix. Give them the role approver.")
        if not may_approve(who, drill.listed_targets, drill.approvers):
            names = text.join_with_and(drill.approvers)
            return LinkResult.failed(f"The policy lets only {names} approve this fix. Add {paged} to its approvers.")
        return LinkResult(state="waiting", detail=f"Waiting for {paged} to approve.")

    async def _rehearse(self, drill: Drill, order: Order) -> dict[LinkName, LinkResult]:
        """Check the order as for an incident, with the configuration that is in effect now, and make the dry run."""
        async with self.database.read() as unit:
            if not unit.ledger.has_signed(order) or (order.incident_id, order.plan) != (drill.id, drill.plan):
                return {"policy": LinkResult.failed("The approval's signature is not valid. Run the drill again.")}
        await self.connections.reload()
        systems = self._load_platforms()[drill.platform]
        environment = systems.environment
        decided = await self.gate.decide(drill.build_incident(order.plan), order.plan, environment, ordered=True)
        if refusal := explain_drill_refusal(decided, drill, environment) or explain_order_refusal(decided, order):
            return {"policy": LinkResult.failed(refusal)}
        policy = LinkResult.passed("The signature is valid, and no rule, freeze, limit or kill switch stops the fix.")
        await self._change(drill, lambda current: current.with_links({"policy": policy, "system": _WAITING}))
        return await DrilledSystem(systems, drill.system).rehearse(drill, order.plan.actions[0])

    async def _change(self, seen: Drill, change: Callable[[Drill], Drill]) -> Drill:
        """Change a drill, unless it has since been replaced or has reached another phase."""
        async with self.database.write() as unit:
            current = await unit.values.get(LATEST_DRILL)
            if current is None or (current.id, current.phase) != (seen.id, seen.phase):
                return seen
            changed = change(current)
            await _store(unit, changed)
        return changed

    def _load_platforms(self) -> dict[str, DrillSystems]:
        connections = self.connections
        platforms = cast("dict[str, Platform]", load_built_in_entry_points("platforms"))
        return {
            name: platform.load_drill_systems()(connections.settings, connections.environment, self.catalogue)
            for name, platform in platforms.items()
        }

    def _load_choices(self) -> tuple[SystemChoice, ...]:
        choices: list[SystemChoice] = []
        for platform, systems in self._load_platforms().items():
            names = systems.list_names()
            choices += (SystemChoice(key=f"{platform}:{name}", label=f"{systems.noun}: {name}") for name in names)
        return tuple(choices)


_WAITING = LinkResult(state="waiting")


def _require_idle(latest: Drill | None) -> None:
    if latest is not None and latest.is_running:
        raise NotPossible(f"{latest.by} has already started a drill. Wait for its result, or cancel it.")


def _add_approval(drill: Drill, order: Order, *, is_phone: bool) -> Drill:
    has_tested_phone = is_phone and drill.opened_on == "phone"
    links: dict[LinkName, LinkResult] = {"policy": _WAITING}
    approval, predicted = (
        f"{order.by} approved it{' on a phone' if has_tested_phone else ''}.",
        drill.get_link("approval"),
    )
    if predicted.state == "failed" and order.by.casefold() != drill.person.casefold():
        links["approval"] = LinkResult.failed(f"{predicted.detail} This time, {approval}")
    else:
        links["approval"] = LinkResult.passed(approval)
    if drill.get_link("link").state == "waiting":
        links["link"] = LinkResult(detail="The fix was approved without the link in the page.")
    approved = {"phase": "approved", "order": order, "expires_at": order.expires_at}
    return drill.updated({**approved, "has_tested_phone": has_tested_phone}).with_links(links)


async def _store(unit: Unit, drill: Drill, by: str = "") -> None:
    await unit.values.put(LATEST_DRILL, drill)
    if drill.get_link("page").state != "waiting":
        await withdraw_drill_pages(unit)
    if drill.is_running:
        return
    if drill.phase == "cancelled":
        await _record(unit, drill, by, "cancelled a drill")
    else:
        result = f"failed because {drill.failure}" if drill.failure else "passed"
        await _record(unit, drill, by or drill.by, f"ran a drill, which {result}")


async def _record(unit: Unit, drill: Drill, by: str, change: str) -> None:
    # Workers of 0.5 would reject a new kind of event, and an approval's own kind would count towards trust.
    await record_manual_change(unit, INSTALLATION, "settings.changed", by, {"change": change, "drill": drill.id})
