"""What an installation keeps when it moves from variables to the configuration file, or is rebuilt from it."""

import pytest

from incident_commander.core.store.new_installation import NEW_INSTALLATION
from incident_commander.oncall.service import Notifications
from incident_commander.web.setup.changes import SettingsEditor
from incident_commander.web.setup.saved import SAVED_PROMETHEUS, SavedPrometheus, load_saved

from .installations import installed


async def start_leader(site, routes_file=None):
    """Return the problem with the routes that a new leader reports."""
    routing = site.configuration.installation.notifications.routing
    leader = Notifications(site.database, routing, "", routes_file=routes_file)
    await leader.routes.look()
    return leader.routes_problem


@pytest.mark.parametrize("is_saved_before", [False, True])
async def test_routes_that_were_moved_from_their_file_are_not_reported_as_out_of_date(tmp_path, is_saved_before):
    file = tmp_path / "routes.toml"
    file.write_text('[people.ana]\nnotify = "json://127.0.0.1:9/ana"\n[[routes]]\nnotify = "ana"')
    async with installed(tmp_path, notify_file=file) as old, installed(tmp_path) as moved:
        exported = await old.configuration.export()
        if is_saved_before:
            await moved.apply(exported.text, secrets=exported.secrets)
        await start_leader(old, file)

        assert (await moved.apply(exported.text, secrets=exported.secrets)).is_applied
        assert await start_leader(moved) == ""
        assert (await moved.apply(exported.text)).changes == ()

        await start_leader(old, file)
        assert "may be out of date" in await start_leader(moved)
        assert (await moved.apply(exported.text)).changes == ("~ routes: the saved version is confirmed",)
        assert await start_leader(moved) == ""


async def test_a_rebuild_keeps_the_limit_on_editing_that_an_upgrade_implies(tmp_path):
    unset = {"browser_editing": None}
    async with installed(tmp_path / "old", **unset) as old, installed(tmp_path / "new", **unset) as new:
        async with old.database.write() as unit:
            await unit.values.delete(NEW_INSTALLATION)
        exported = await old.configuration.export()
        assert "settings" not in await new.tables()

        await new.apply(exported.text)

        assert (await new.tables())["settings"] == {"browser_editing": "basic"}
        assert await new.configuration.export() == exported
        assert (await old.apply(exported.text)).changes == ()
        assert (await old.apply("[settings]", prune=True)).changes == ()


async def test_prometheus_with_headers_needs_no_restart_and_setup_keeps_them_for_the_same_url(tmp_path):
    url, headers = "http://127.0.0.1:9", {"X-Scope-OrgID": "shop"}
    async with installed(tmp_path) as site:
        settings = site.configuration.installation.settings
        editor = SettingsEditor(site.database, settings)
        text = f'[settings]\nprometheus_url = "{url}"\nprometheus_token = "one"\n'
        result = await site.apply(text + 'prometheus_headers = { X-Scope-OrgID = "shop" }')
        assert result.notes == ()
        assert SAVED_PROMETHEUS.find(await load_saved(site.database, settings)) == SavedPrometheus(
            url, "one", headers=headers
        )

        await editor.connect_prometheus("Ada", url, "two", test=False)
        assert SAVED_PROMETHEUS.find(await load_saved(site.database, settings)) == SavedPrometheus(
            url, "two", headers=headers
        )
        await editor.connect_prometheus("Ada", f"{url}/other", test=False)
        assert SAVED_PROMETHEUS.find(await load_saved(site.database, settings)) == SavedPrometheus(f"{url}/other")
