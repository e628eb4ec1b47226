"""Plants text in what takes too long to produce on a running server: a backtest and a remembered fix."""

from datetime import UTC, datetime
from pathlib import Path

from incident_commander.fixes.written.signature import FaultSignature
from incident_commander.incidents.backtest.service import load_backtest_report
from incident_commander.incidents.learning import remembered_fixes
from tests.core.store.databases import Home, opened, url_of
from tests.fixes.sites import SCALE
from tests.incidents.backtest import pasts

from .planter import TEXT, Planter, run_in_thread

_SHEET = f"paged_at,cause_service,fix,fix_service,note\n{pasts.at(3).isoformat()},{TEXT},rollback,{TEXT},{TEXT}\n"


def plant_backtest(planter: Planter, data: Path) -> None:
    """Store a backtest, and fill in its sheet and confirm it on the page."""
    folder = pasts.new_folder(data)
    firing = pasts.firing(3, 25, planter.fill("an alert of a backtest", TEXT))
    backtest = run_in_thread(pasts.backtested(folder, pasts.Shop().subject([firing])))
    page, form = "/ops/settings?tab=dry-runs", {"backtest": backtest.id}
    planter.submit(page, ("BacktestState.fill_in", form | {"sheet": _SHEET}))
    seen = load_backtest_report(folder)[1].content_digest()
    planter.submit(page, ("BacktestState.confirm", form | {"report": seen, "reason": TEXT}))


def plant_forgotten_fix(planter: Planter, data: Path, incident: str) -> None:
    """Store a fix as the one that has ended an incident's alerts, and remove it on the page."""
    now = datetime.now(UTC)
    signature = FaultSignature(services=frozenset(), decisive=(), signs=(), familiar=())
    fix = remembered_fixes.RememberedFix(
        incident_id=incident, plan=SCALE, written=None, faults={}, signature=signature, recovered_at=now
    )

    async def remember() -> None:
        async with opened(Home(url_of(data / "incident-commander.db"), data / "keys" / "ledger.pem")) as database:
            await remembered_fixes.store_candidate(database, fix)
            async with database.write() as unit:
                await remembered_fixes.remember_fix(unit, incident, fix.plan, now)

    run_in_thread(remember())
    planter.submit("/ops/settings?tab=memory", ("MemoryState.forget_fix", {"fix": fix.id, "reason": TEXT}))
