"""An unchanged file never restarts a trial, raises lowered trust or gives access back, but an edit does."""

from datetime import timedelta

import pytest

from incident_commander.core.access.accounts import Accounts
from incident_commander.core.configuration.applying import ConfigurationRequest
from incident_commander.core.entries import NotSaved
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from .installations import installed

pytestmark = pytest.mark.usefixtures("long_computation")


@pytest.fixture
async def site(tmp_path):
    async with installed(tmp_path) as site:
        yield site


async def test_a_file_cannot_take_the_last_admin_away_but_can_name_another(site):
    await site.apply('[accounts]\nana.roles = ["admin"]')
    for entry in ("ana.revoked = true", 'ana.roles = ["admin:shop"]', 'ben.roles = ["viewer"]'):
        with pytest.raises(NotSaved, match="would leave no admin"):
            await site.apply(f"[accounts]\n{entry}", prune=True, dry_run=True)
    await site.apply('[accounts]\nana.revoked = true\nben.roles = ["admin"]')
    assert (await site.tables())["accounts"] == {"ana": {"revoked": True}, "ben": {"roles": ["admin"]}}


async def set_level(site, level):
    async with site.database.write() as unit:
        await site.configuration.installation.ladder.put(unit, "scale_out", "live", level, "Ben", "it is time")


async def apply_level(site, level):
    await site.apply(f'[trust]\nscale_out = "{level}"')
    return (await site.tables())["trust"]["scale_out"]


@pytest.mark.parametrize("was_applied", [False, True])
@pytest.mark.parametrize("days_left", [0, 2])
async def test_an_export_does_not_bring_back_a_trial_that_was_ended_or_shortened(site, was_applied, days_left):
    switch = TrialModeSwitch(site.database, site.configuration.installation.notifications)
    trial = await switch.turn_on(timedelta(days=14), "Ben")
    exported = await site.configuration.export_text()
    if was_applied:
        await site.apply(exported)
    left = await (switch.turn_on(timedelta(days=days_left), "Ben") if days_left else switch.turn_off("Ben"))

    for prune in (False, True):
        result = await site.apply(exported, prune=prune)
        assert (result.changes, result.warnings, await switch.active()) == ((), (), left)
        assert f"trial_mode.ends_at = {trial.ends_at.isoformat()} is not applied" in result.notes[0]

    for end in (trial.ends_at - timedelta(days=1), trial.ends_at):
        await site.apply(f"[trial_mode]\nends_at = {end.isoformat()}")
        assert (await switch.active()).ends_at == end


@pytest.mark.parametrize("last_applied", [None, "approve", "auto"])
async def test_an_export_does_not_raise_trust_that_harm_has_lowered(site, last_applied):
    if last_applied:
        await apply_level(site, last_applied)
    await set_level(site, "auto")
    exported = await site.configuration.export_text()
    async with site.database.write() as unit:
        await site.configuration.installation.ladder.record_backtest(unit, "scale_out", "live", 0, True, "Ben", "harm")
    events = await site.events()

    for _ in range(2):
        result = await site.apply(exported)
        assert (result.changes, result.widens, await site.events()) == ((), False, events)
        assert "incident-commander trust set" in result.notes[0]

    assert [await apply_level(site, level) for level in ("approve", "auto")] == ["approve", "auto"]


async def test_only_an_edit_raises_a_level_that_a_person_has_set(site):
    await apply_level(site, "approve")
    await set_level(site, "auto")
    assert await apply_level(site, "approve") == "approve"
    await set_level(site, "observe")
    assert (await site.apply("[trust]", prune=True)).changes == ()
    levels = [await apply_level(site, level) for level in ("approve", "observe", "approve")]
    assert levels == ["observe", "observe", "approve"]


async def test_neither_another_file_nor_a_dry_run_makes_an_unchanged_file_look_edited(site):
    await apply_level(site, "auto")
    await set_level(site, "advise")
    exported = await site.configuration.export_text()
    for options in ({"file_name": "other.toml"}, {"file_name": "ic.toml", "dry_run": True}):
        await site.configuration.apply_locally("Ben", ConfigurationRequest(text=exported, **options), site.folder)
    assert await apply_level(site, "auto") == "advise"


async def apply_ben(site, entry, *, prune=True):
    await site.apply(f"[accounts.Ben]\n{entry}", prune=prune)
    return (await site.tables())["accounts"]["Ben"]


@pytest.mark.parametrize("prune", [False, True])
@pytest.mark.parametrize("entry", ['roles = ["approver"]', 'roles = ["approver"]\nrevoked = false'])
async def test_only_an_edit_gives_revoked_access_back(site, entry, prune):
    await apply_ben(site, entry)
    await Accounts(site.database).revoke("ben", "Ana")

    with pytest.raises(NotSaved, match="this access was revoked"):
        await apply_ben(site, entry, prune=prune)

    assert await apply_ben(site, "revoked = true", prune=prune) == {"revoked": True}
    assert await apply_ben(site, 'roles = ["approver"]\nrevoked = false', prune=prune) == {"roles": ["approver"]}


async def test_pruning_does_not_restore_a_revoked_account_that_has_only_an_address(site):
    await site.apply('[channel_templates]\nSMS = "json://127.0.0.1:9/{phone}"')
    entry = 'addresses.SMS = "+14155550199"'
    await apply_ben(site, entry)
    await Accounts(site.database).revoke("Ben", "Ana")
    assert await apply_ben(site, entry) == {"revoked": True}


@pytest.mark.parametrize("prune", [False, True])
@pytest.mark.parametrize("was_applied", [False, True])
@pytest.mark.parametrize("lower", ["viewer", "approver:web"])
async def test_only_an_edit_gives_a_removed_role_back(site, lower, was_applied, prune):
    accounts, entry = Accounts(site.database), 'roles = ["Approver"]'
    await accounts.invite("Ben", "approver", "Ana")
    if was_applied:
        await apply_ben(site, entry)
    await accounts.set_roles("Ben", lower, "Ana")

    with pytest.raises(NotSaved, match=r"accounts\.Ben: .* reduced outside this file.*people roles"):
        await apply_ben(site, entry, prune=prune)

    assert await apply_ben(site, f'roles = ["{lower}"]', prune=prune) == {"roles": [lower]}
    assert await apply_ben(site, entry, prune=prune) == {"roles": ["approver"]}


async def test_a_file_takes_back_a_higher_role_and_can_change_its_own_roles_freely(site):
    await apply_ben(site, 'roles = ["responder:web"]')
    await Accounts(site.database).set_roles("Ben", "approver", "Ana")
    for role in ("responder:web", "approver", "viewer", "admin"):
        assert await apply_ben(site, f'roles = ["{role}"]') == {"roles": [role]}
