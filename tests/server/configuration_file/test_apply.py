"""What applying a file merges, keeps, prunes and refuses."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.configuration.applying import ConfigurationOutdated, ConfigurationRequest
from incident_commander.core.entries import NotSaved
from incident_commander.server.configuration_file.planning import FilePlanner

from .installations import CANARY, FILES, installed

pytestmark = pytest.mark.usefixtures("long_computation")

PEOPLE = """
[routes.people.ana]
notify = "json://127.0.0.1:9/canary-ana"
[routes.people.ben]
notify = "json://127.0.0.1:9/canary-ben"
[routes.schedules.primary]
time_zone = "UTC"
layers = [{ people = ["ana", "ben"], start = 2026-01-05 }]
[[routes.routes]]
services = "web"
notify = "ana"
then = "ben"
[[routes.routes]]
name = "from the browser"
services = "db"
notify = "ben"
[[routes.routes]]
notify = "primary"
"""
ROUTES = '[[routes.routes]]\nservices = "web"\nnotify = "ben"\n[[routes.routes]]\nnotify = "ana"\n'
POLICY = '[policy]\nname = "shop"\n[[policy.rules]]\nid = "a"\ndecision = "allow"\nactions = ["restart"]\n'


@pytest.fixture
async def site(tmp_path):
    async with installed(tmp_path) as site:
        await site.apply(PEOPLE + POLICY)
        yield site


async def test_a_file_with_only_routes_leaves_people_and_rotations_alone_even_if_it_prunes(site):
    before = await site.tables()
    web, everything = {"services": ["web"], "notify": ["ben"]}, {"notify": ["ana"]}

    merged = await site.apply(ROUTES)
    assert (await site.tables())["routes"]["routes"] == [web, before["routes"]["routes"][1], everything]
    assert 'kept although the file omits them: routes.routes[2] "from the browser"' in merged.notes[0]
    assert '~ routes.routes[1].notify: ["ana"] -> ["ben"]' in merged.changes

    await site.apply(ROUTES, prune=True)
    assert await site.tables() == before | {"routes": before["routes"] | {"routes": [web, everything]}}


async def test_a_route_is_recognised_whatever_the_order_of_its_services(site):
    await site.apply('[[routes.routes]]\nservices = ["pay-*", "checkout"]\nnotify = "ana"')
    await site.apply('[[routes.routes]]\nservices = ["checkout", "pay-*"]\nnotify = "ben"')
    routes = (await site.tables())["routes"]["routes"]
    assert [route["notify"] for route in routes if "checkout" in route.get("services", ())] == [["ben"]]


async def test_a_change_is_one_event_and_is_announced_only_if_it_widens_access(site):
    async def list_announcements():
        async with site.database.read() as unit:
            return [
                waiting
                for waiting in (await unit.outbox.waiting()).values()
                if "settings that control access" in str(waiting)
            ]

    await site.apply('[accounts.ben]\nroles = ["admin"]')
    earlier = len(await site.events())
    await site.apply(ROUTES + '[status]\ntitle = "Shop"\nenvironments = ["prod"]\ncomponents = { Website = ["web"] }')
    assert await list_announcements() == []
    await site.apply('[policy]\napprovers = ["ana"]')

    assert [event.payload["change"] for event in (await site.events())[earlier:] if "change" in event.payload] == [
        "applied the configuration file, with 6 changes to routes and status",
        "applied the configuration file, with 1 change to policy",
    ]
    (announcement,) = await list_announcements()
    assert "more access" not in str(announcement)
    assert [rule["id"] for rule in (await site.tables())["policy"]["rules"]] == ["a"]


MISTAKES = {
    '[[policy.rules]]\nid = "b"\ndecision = "alow"\nactions = ["restart"]': "ic.toml:5: policy.rules[1].decision",
    "[policy.limits]\nmax_per_huor = 3": "ic.toml:4: policy.limits.max_per_huor: unknown key; do you mean",
    '[[routes.routes]]\nservices = "x"\nnotify = "anna"\n[[routes.routes]]\nnotify = "ana"': "ic.toml:5: routes: a",
    '[routes.people.cy]\nnotify = "nothing://canary"': "correct 'cy'",
    '[routes.schedules.primary]\nical = "https://127.0.0.1:9/canary"': "are kept, unless you use --prune",
    "[polcy]": "ic.toml:3: polcy: unknown table; do you mean 'policy'?",
    "[settings]\nport = 80": "ic.toml:4: settings.port: it cannot be saved, so set IC_PORT",
    '[settings]\nnotify_urls = ["x"]': "write this in the table [channels]",
    '[settings]\ngroup_roles = { ops = "boss" }': "settings.group_roles: IC_GROUP_ROLES: 'boss' is not a role",
    '[settings]\nloki_token = { secret_ref = "env:UNSET" }': "the secret env:UNSET is missing",
    '[settings]\nloki_token = { secret_ref = "vault:x" }': "write a reference as",
    '[settings]\nloki_token = "env:LOKI"': "ic.toml:4: settings.loki_token: this text would be saved as the secret",
    '[settings]\nloki_token = { secretref = "env:LOKI" }': 'write a reference as { secret_ref = "env:NAME" }',
    '[routes.routes]\nnotify = "ana"': "ic.toml:3: routes.routes: this is a list, so begin each entry with [[routes.r",
    '[policy.rules]\nid = "b"': "begin each entry with [[policy.rules]]",
    '[[routes.routes]]\nnotify = "zoe"': "'zoe', which is not a person, schedule, team or channel",
    '[trust]\nrestart = "auto"': "ic.toml:4: trust.restart: restart cannot be undone",
    '[accounts.ana]\nroles = ["boss"]': "'boss' is not a role",
    '[[costs]]\nservice = "web"\nitem = "revenue"\nlow = -1\nsource = "x"': "ic.toml:3: costs[1]: low",
    '[[resources.resources]]\ntype = "webhook"\nservice = "a"\nurl = "http://canary"': "resources.resources[1]",
    f"[status{'.a' * 500}]": "nested too deeply",
    "[status]\ntitle = Shop": "(at line 4, column 9); put text in straight quotes",
}


async def test_a_mistake_is_reported_with_its_line_and_nothing_is_changed(site):
    before = await site.tables(), await site.events()
    for text, message in MISTAKES.items():
        with pytest.raises(NotSaved) as refused:
            await site.apply(f'[channels]\nall = "json://127.0.0.1:9/canary"\n{text}')
        assert message in str(refused.value)
        assert CANARY not in str(refused.value)
    assert (await site.tables(), await site.events()) == before


async def test_a_change_by_somebody_else_prevents_the_whole_file(site, monkeypatch):
    text = ROUTES + '[policy]\nname = "mine"'
    plan = await site.configuration.apply_locally("Ada", ConfigurationRequest(text=text, dry_run=True), site.folder)
    await site.apply('[policy]\nname = "theirs"')
    with pytest.raises(ConfigurationOutdated):
        await site.apply(text, revision=plan.revision)

    loop, validate = asyncio.get_running_loop(), FilePlanner.plan

    def validate_while_somebody_saves(planner, tables):
        monkeypatch.undo()
        validate(planner, tables)
        asyncio.run_coroutine_threadsafe(site.apply('[policy]\nname = "later"'), loop).result()

    monkeypatch.setattr(FilePlanner, "plan", validate_while_somebody_saves)
    with pytest.raises(ConfigurationOutdated):
        await site.configuration.apply_locally("Ada", ConfigurationRequest(text=text), site.folder)
    tables = await site.tables()
    assert (tables["policy"]["name"], tables["routes"]["routes"][0]["notify"]) == ("later", ["ana"])


async def test_what_a_file_or_a_variable_defines_cannot_be_changed(tmp_path):
    (tmp_path / "policy.toml").write_text(FILES["policy_file"])
    async with installed(tmp_path, policy_file=tmp_path / "policy.toml", retention_days=30) as site:
        assert (await site.apply('[policy]\nname = "shop"\n[settings]\nretention_days = 30')).changes == ()
        with pytest.raises(NotSaved, match=r"differs from IC_POLICY_FILE .* or unset the variable"):
            await site.apply(POLICY)
        with pytest.raises(NotSaved, match="differs from IC_RETENTION_DAYS"):
            await site.apply("[settings]\nretention_days = 7")
        assert (await site.apply("[settings]\nmemory = 'off'", prune=True)).notes == (
            "Restart every worker to apply memory.",
        )


async def test_the_export_keeps_the_references_that_the_admin_wrote(site):
    text = '[channels]\nall = { secret_ref = "file:all.txt" }\n[policy]\nname = { secret_ref = "env:NAME" }'
    result = await site.apply(text, secrets={"file:all.txt": "json://127.0.0.1:9/one", "env:NAME": CANARY})
    tables = await site.tables()
    assert (tables["channels"]["all"], tables["policy"]["name"]) == (
        {"secret_ref": "file:all.txt"},
        {"secret_ref": "env:NAME"},
    )
    assert CANARY not in result.model_dump_json()

    assert (await site.apply(text)).changes == ()
    rotated = await site.apply(text, secrets={"file:all.txt": "json://127.0.0.1:9/two"})
    assert rotated.changes == ('~ channels.all: "[secret]" -> "[secret]"',)


async def test_a_stored_table_that_looks_like_a_reference_is_not_resolved(site):
    await site.apply('[resources.names]\nsecret_ref = "file:private"')

    assert (await site.tables())["resources"] == {"names": {"secret_ref": "file:private"}}


async def test_pruning_revokes_accounts_resets_trust_ends_trial_mode_and_removes_an_empty_section(site):
    end = (datetime.now(UTC) + timedelta(days=2)).isoformat()
    await site.apply(f'[accounts]\nana.roles = ["viewer"]\n[trust]\nscale_out = "auto"\n[trial_mode]\nends_at = {end}')
    assert (await site.tables())["trial_mode"]["ends_at"].isoformat() == end
    empty = "[accounts]\n[trust]\n[trial_mode]\n[policy]"
    assert (await site.apply(empty)).changes == ()

    await site.apply(empty, prune=True)

    tables = await site.tables()
    assert (tables["accounts"], tables["trust"]["scale_out"]) == ({"ana": {"revoked": True}}, "approve")
    assert set(tables) == {"accounts", "trust", "routes"}
    assert "apply_patch" not in tables["trust"]
    with pytest.raises(NotSaved, match="has no trust level"):
        await site.apply('[trust]\napply_patch = "auto"')
    with pytest.raises(NotSaved, match="this access was revoked"):
        await site.apply('[accounts]\nana.roles = ["viewer"]')


async def test_routes_with_the_same_name_must_be_confirmed(site):
    text = ROUTES.replace("notify", 'name = "web"\nnotify')
    with pytest.raises(NotSaved, match="2 routes are named 'web'"):
        await site.configuration.apply_locally("Ada", ConfigurationRequest(text=text, prune=True), site.folder)


async def test_reordered_secrets_are_reported_as_a_new_order(site):
    one, two = '"json://127.0.0.1:9/one"', '"json://127.0.0.1:9/two"'
    await site.apply(f"{ROUTES}\n[routes.people.cy]\nnotify = [{one}, {two}]")
    reordered = await site.apply(f"[routes.people.cy]\nnotify = [{two}, {one}]")
    assert reordered.changes == ("~ routes.people.cy.notify: the order changes",)


async def test_all_missing_secrets_and_placeholders_are_reported_at_once(site):
    text = """
[settings]
loki_token = { secret_ref = "env:FIRST" }
prometheus_token = { secret_ref = "env:SECOND" }
[channels]
chat = "json://127.0.0.1:9/${THIRD}"
mail = "json://127.0.0.1:9/${FOURTH}"
"""
    with pytest.raises(NotSaved) as refused:
        await site.apply(text)
    assert (str(refused.value).count("is missing"), str(refused.value).count("is not filled in")) == (2, 2)


async def test_pruning_is_advised_only_for_what_it_would_delete(tmp_path):
    async with installed(tmp_path / "variables", anonymous="none") as site:
        await site.apply('[settings]\nmemory = "off"\n[accounts.eve]\nrevoked = true')
        result = await site.apply("[settings]\n[accounts]")
    assert result.notes == (
        "These are kept although the file omits them: settings.memory. To delete them, use --prune.",
    )


async def test_a_note_about_a_removed_backup_names_each_person_once_and_gives_no_end(site):
    await site.apply('[[routes.routes]]\nservices = "web"\nnotify = "primary"\nthen = "ben"')
    result = await site.apply('[[routes.routes]]\nservices = "web"\nnotify = "ana"', dry_run=True)
    (note,) = [note for note in (*result.notes, *result.warnings) if "no longer be the backup" in note]
    assert note.startswith("ben would no longer be the backup for ana starting ")
