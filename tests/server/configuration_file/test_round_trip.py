"""An installation can be rebuilt from its export and its secrets."""

import json
import random
from datetime import UTC, datetime

import jsonschema
import pytest

from incident_commander.core.configuration.saved_variables import SAVED_VARIABLES
from incident_commander.core.configuration.stored import read_sections
from incident_commander.core.files.documents import format_toml_tables
from incident_commander.core.files.toml import parse_toml
from incident_commander.core.settings import Settings
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.incidents.impact.cost_file import load_costs, read_costs
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.platforms.aws.actions.resources_file import load_resources
from incident_commander.platforms.hosts.client.hosts_file import load_hosts_file
from incident_commander.platforms.kubernetes.client.clusters_file import load_clusters
from incident_commander.server.configuration_file.schema import build_configuration_schema
from incident_commander.server.configuration_file.tables import TABLES
from incident_commander.web.setup.saved import SAVED_MODEL, SAVED_PROMETHEUS, load_saved

from .installations import CANARY, FILES, SAVED, VARIABLES, installed, write_files

pytestmark = pytest.mark.usefixtures("long_computation")

MONDAY = datetime(2027, 3, 1, 12, tzinfo=UTC)


def list_paged(installation):
    routing = installation.configuration.installation.notifications.routing
    alerts = RouteCriteria("critical", "payments"), RouteCriteria("critical", "web"), RouteCriteria("low", "web")
    # The channels that get everything are named in the file, which IC_NOTIFY_URLS cannot do.
    return [set(routing.recipients(alert, MONDAY).first) - set(routing.always) for alert in alerts], len(routing.always)


def list_schema_errors(tables):
    as_json = json.loads(json.dumps(tables, default=lambda moment: moment.isoformat()))
    return [
        error.json_path for error in jsonschema.Draft202012Validator(build_configuration_schema()).iter_errors(as_json)
    ]


async def test_a_rebuilt_installation_pages_the_same_people_and_allows_the_same_fixes(tmp_path):
    given = write_files(tmp_path / "files")
    async with installed(tmp_path / "old", **given) as old, installed(tmp_path / "new") as new:
        await old.apply(SAVED)
        exported = await old.configuration.export()
        assert CANARY not in exported.text
        assert "4155550199" not in exported.text
        assert set(parse_toml(exported.text)) == set(TABLES) - {"trial_mode"}
        assert list_schema_errors(parse_toml(exported.text)) == []
        assert all(f"#   {source}\n" in exported.text for source in exported.secrets)
        assert (await old.apply(exported.text, prune=True)).changes == ()

        result = await new.apply(exported.text, secrets=exported.secrets)

        assert result.is_applied
        assert CANARY not in result.model_dump_json()
        assert await new.configuration.export() == exported
        assert (await new.apply(exported.text)).changes == ()
        assert list_paged(new) == list_paged(old)
        assert all(list_paged(new)[0])
        async with new.database.read() as unit:
            saved = (await read_sections(new.database, unit)).apply_to(Settings())
            variables = await SAVED_VARIABLES.read(new.database, unit)
        loaders = {"policy": load_policy, "resources": load_resources, "hosts": load_hosts_file}
        for name, load in {**loaders, "clusters": load_clusters}.items():
            assert load(saved.find_file(name)) == load(Settings(**given).find_file(name)), name
        assert read_costs(saved.find_file("costs").text.encode()) == load_costs(given["cost_file"])
        on_setup_page = await load_saved(new.database, Settings())
        assert (SAVED_PROMETHEUS.find(on_setup_page).token, SAVED_MODEL.find(on_setup_page).key) == (
            "canary-prometheus",
            "canary-model",
        )
        assert set(variables) == {
            "ai_budget_day_usd",
            "anonymous",
            "loki_url",
            "otlp_endpoint",
            "runbook_secrets",
            "teams",
        }
        assert Settings(**variables).runbook_secrets == Settings(**VARIABLES).runbook_secrets
        assert (await new.tables())["topology"]["services"]["web"]["logs"] == str(tmp_path / "files/logs/*.log")
        assert CANARY not in str(await new.events())


@pytest.mark.full
def test_the_schema_accepts_the_short_forms_describes_keys_and_finds_mistakes():
    schema = build_configuration_schema()
    jsonschema.Draft202012Validator.check_schema(schema)

    assert list_schema_errors({"routes": parse_toml(FILES["notify_file"]), "policy": {"approvers": ["ana"]}}) == []
    assert list_schema_errors({"policy": {"rulez": []}, "trust": {"restart": "always"}}) == [
        "$.policy",
        "$.trust.restart",
    ]
    rule = schema["properties"]["policy"]["properties"]["rules"]["items"]
    assert rule["properties"]["decision"]["description"] == "What happens to a fix that matches the rule."


def make_configuration(rng: random.Random, size: int = 4):
    def words(count):
        letters = ["a", "B", "é", "漢", " ", ".", '"', "'", "\\", "#", "=", "[", "😀", "-", "_"]
        return [f"n{number}" + "".join(rng.choices(letters, k=rng.randrange(4))) + "z" for number in range(count)]

    def url():
        return f"json://127.0.0.1:9/{CANARY}{rng.randrange(10**6)}"

    people = words(rng.randint(size // 2, size))
    routes = [{"services": [name], "notify": [rng.choice(people)]} for name in words(rng.randint(size // 2, size))]
    rules = [
        {"id": name, "decision": rng.choice(("allow", "deny")), "actions": ["restart"], "max_reach": rng.random()}
        for name in words(rng.randint(size // 2, size))
    ]
    tables = {
        "routes": {
            "people": {name: {"notify": [url() for _ in range(rng.randint(1, 3))]} for name in people},
            "routes": [*rng.sample(routes, len(routes)), {"notify": people[:1]}],
        },
        "policy": {"name": rng.choice(words(3)) + rng.choice(("\n", "\t", "\u200b", "\x7f")), "rules": rules},
        "channels": {name: url() for name in words(rng.randint(1, 3))},
        "accounts": {name: {"roles": [rng.choice(("admin", "viewer"))]} for name in people}
        | {"owner": {"roles": ["admin"]}},
        "costs": [{"service": "web", "item": "revenue", "low": rng.randrange(10**5) / 1000, "source": '=a, "b"'}],
        "settings": {"alert_secrets": {name: f"{CANARY}-{rng.random()}" for name in ("one", "One")}},
    }
    return "\n".join(format_toml_tables(tables))


@pytest.mark.full
@pytest.mark.parametrize("seed", range(1, 7))
async def test_any_sequence_of_files_can_be_exported_and_applied_again(tmp_path, seed):
    rng = random.Random(seed)
    async with installed(tmp_path / "old") as old, installed(tmp_path / "new") as new:
        for prune in (False, False, True):
            before, text = await old.tables(), make_configuration(rng)
            result = await old.apply(text, prune=prune)
            assert (await old.apply(text, prune=prune)).changes == ()
            assert CANARY not in result.model_dump_json()
            if before.keys() > {"trust"} and not prune:
                after = await old.tables()
                assert after["routes"]["people"].keys() >= before["routes"]["people"].keys()
                assert {rule["id"] for rule in after["policy"]["rules"]} >= {
                    rule["id"] for rule in before["policy"]["rules"]
                }
        exported = await old.configuration.export()
        await new.apply(exported.text, secrets=exported.secrets)

        assert await new.configuration.export() == exported
        assert CANARY not in exported.text
        assert list_schema_errors(parse_toml(exported.text)) == []


@pytest.mark.full
async def test_a_file_with_a_thousand_people_routes_and_rules_is_rebuilt(tmp_path):
    async with installed(tmp_path / "old") as old, installed(tmp_path / "new") as new:
        await old.apply(make_configuration(random.Random(5), size=1200))
        exported = await old.configuration.export()
        await new.apply(exported.text, secrets=exported.secrets)

        assert await new.configuration.export() == exported
