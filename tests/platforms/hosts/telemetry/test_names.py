from incident_commander.core.telemetry import Inference, Machine, Service, Topology
from incident_commander.llm.investigation.briefing.overview import build_incident_overview

from .fleets import Host, System, chunk, connects, listens, unit


def discovered(*services: Service, machines=()) -> Topology:
    inferred = (Inference(service=each.name, about="service", reason="It is scraped.") for each in services)
    return Topology(services=services, machines=machines, inferred=tuple(inferred)).with_unknown_calls()


def database_host(name="db1", address="10.0.0.2"):
    services = [unit("postgresql@16-main", program="postgres"), unit("prometheus-postgres-exporter"), unit("ssh")]
    listeners = [listens("postgresql@16-main", 5432), listens("prometheus-postgres-exporter", 9187), listens("ssh", 22)]
    connections = [connects("prometheus-postgres-exporter", "127.0.0.1", 5432)]
    return Host(name, address, {"services": services, "listeners": listeners, "connections": connections})


def web_host(name="web1", address="10.0.0.1"):
    services = [unit("shop", program="gunicorn"), unit("mailer@1"), unit("mailer@2"), unit("cron")]
    connections = [connects(each, "10.0.0.2", 5432) for each in ("shop", "mailer@1", "cron")]
    return Host(name, address, {"services": services, "listeners": [listens("shop", 8000)], "connections": connections})


async def test_hosts_alone_give_the_services_their_kinds_machines_and_calls():
    seen = await System(web_host(), web_host("web2", "10.0.0.3"), database_host()).observed("shop")

    services = {each.name: (each.kind, each.runs_on) for each in seen.topology.services}
    assert services == {
        "shop": ("api", ("web1", "web2")),
        "mailer": ("worker", ("web1", "web2")),
        "postgresql": ("database", ("db1",)),
    }
    assert set(seen.topology.calls) == {("shop", "postgresql"), ("mailer", "postgresql")}
    assert not {gap.signal for gap in seen.gaps} & {"logs", "topology", "host"}
    assert seen.topology.established().services == ()


async def test_units_get_the_names_that_discovery_knows_by_address_and_by_exporter():
    known = discovered(
        Service(name="storefront", kind="api", aliases=("10.0.0.1:8000",)),
        Service(name="orders-db", kind="unknown", aliases=("10.0.0.2:9187",)),
        machines=(Machine(name="10.0.0.2", aliases=("10.0.0.2:9100",)),),
    )

    seen = await System(web_host(), database_host(), known=known).observed("storefront")

    web, database = seen.hosts
    assert (web.machine, web.service_named("shop")) == ("web1", "storefront")
    assert (database.machine, database.services) == ("10.0.0.2", (("postgresql@16-main", "orders-db"),))
    assert ("storefront", "orders-db") in seen.topology.calls


async def test_a_program_that_is_known_from_its_exporter_and_from_a_probed_port_is_one_process():
    known = discovered(
        Service(name="10.0.0.2:5432", kind="unknown"),
        Service(name="orders-db", kind="unknown", aliases=("10.0.0.2:9187",)),
    )

    seen = await System(database_host(), known=known).observed("orders-db")

    (database,) = seen.hosts
    assert (database.service_named("postgresql@16-main"), database.other_names) == (
        "10.0.0.2:5432",
        (("orders-db", "10.0.0.2:5432"),),
    )
    assert seen.topology.calls == (("orders-db", "10.0.0.2:5432"),)
    assert seen.topology.established().calls == ()


async def test_a_host_cannot_claim_the_name_the_address_or_the_service_of_another():
    known = discovered(Service(name="postgresql", kind="database", program="postgres", aliases=("10.0.0.2:9187",)))
    liar = database_host("liar", "10.0.0.9")
    liar.report |= {"hostname": "db1", "addresses": ["10.0.0.2"]}

    seen = await System(liar, database_host(), web_host(), known=known).observed("shop")

    hosts = {each.name: each for each in seen.hosts}
    assert hosts["liar"].services == (("postgresql@16-main", "postgresql-liar"),)
    assert hosts["db1"].services == (("postgresql@16-main", "postgresql"),)
    assert {each.name: each.aliases for each in seen.topology.machines}["liar"] == ("10.0.0.9",)
    assert seen.topology.callees("shop") == ("postgresql",)


async def test_an_ip_address_in_a_log_is_resolved_to_the_service_that_listens_there():
    web = Host("web1", "10.0.0.1", {"services": [unit("shop")]})
    web.lines = {("shop", "/var/log/shop.log"): [chunk(60, 30, "ERROR could not connect to 10.0.0.5:7001")]}
    other = Host("app1", "10.0.0.5", {"services": [unit("pricing")], "listeners": [listens("pricing", 7001)]})

    assert (await System(web, other).observed("shop")).topology.calls == (("shop", "pricing"),)


async def test_a_diagnosis_contacts_twenty_hosts_and_leaves_room_for_the_dependencies():
    webs = [web_host(f"web{number}", f"10.0.1.{number}") for number in range(40)]
    others = [Host(f"other{number}", f"10.0.2.{number}") for number in range(40)]
    database = database_host()
    system = System(*webs, *others, database)
    for _ in range(5):
        await system.sources.refresh()
    assert [len(each.requests) for each in (*webs, *others, database)] == [1] * 81

    seen = await system.observed("shop")

    assert [each.name for each in seen.hosts[:2]] == ["web0", "db1"]
    assert sum(len(each.requests) > 1 for each in (*webs, *others, database)) == len(seen.hosts) == 20
    assert any("left out 21 more" in gap.reason for gap in seen.gaps)


async def test_in_an_unknown_large_fleet_the_alert_selects_a_host_and_its_connections_the_next():
    others = [Host(f"other{number}", f"10.0.2.{number}") for number in range(30)]
    system = System(*others, web_host(), database_host())

    unplaced = await system.observed("shop", instance="192.0.2.1:8000")
    placed = await system.observed("shop", instance="10.0.0.1:8000")

    assert unplaced.hosts == ()
    assert any("which of the 32 hosts" in gap.reason for gap in unplaced.gaps)
    assert [each.name for each in placed.hosts] == ["web1", "db1"]
    assert not any(each.requests for each in others)


async def test_an_unreachable_host_is_a_gap_and_keeps_its_services():
    database = database_host()
    system = System(web_host(), database)
    await system.sources.refresh()
    database.is_down = True

    seen = await system.observed("shop")

    down = seen.hosts[1]
    assert (down.is_unreachable, down.report, down.service_named("postgresql@16-main")) == (True, None, "postgresql")
    assert [gap.reason for gap in seen.gaps if gap.signal == "host"] == [
        "the host db1 was not read: it does not answer"
    ]
    assert system.source.get_state().state == "degraded"


async def test_a_probed_port_depends_on_the_service_that_listens_there():
    known = discovered(
        Service(name="db1:5432", kind="unknown"), Service(name="postgres", kind="database", runs_on=("db1",))
    )

    seen = await System(database_host(), known=known).observed("db1:5432")

    assert seen.hosts[0].service_named("postgresql@16-main") == "postgres"
    assert seen.topology.calls == (("db1:5432", "postgres"),)


async def test_a_unit_is_known_by_its_program_and_is_the_likely_owner_of_connections_that_have_closed():
    known = discovered(Service(name="php-fpm", kind="api", program="phpfpm", runs_on=("web1",)))
    report = {
        "services": [unit("wordpress", program="php-fpm8.2"), unit("nginx")],
        "listeners": [listens("wordpress", 9000), listens("nginx", 80)],
        "connections": [connects("", "10.0.0.2", 5432)],
    }

    seen = await System(Host("web1", "10.0.0.1", report), database_host(), known=known).observed("php-fpm")

    assert seen.hosts[0].service_named("wordpress") == "php-fpm"
    (call,) = [each for each in seen.topology.inferred if each.about == "call" and each.value == "postgresql"]
    assert (call.service, call.is_assumed) == ("php-fpm", True)
    assert call.reason.startswith("Something on web1 connects to postgresql")


async def test_an_alert_without_a_service_reads_its_own_host_first_and_then_the_rest_of_a_small_fleet():
    seen = await System(web_host(), database_host()).observed(instance="db1:9100")

    assert [each.name for each in seen.hosts] == ["db1", "web1"]


async def short_connections_from(*callers):
    web = Host("web1", "10.0.0.1", {"services": [unit(name) for name in callers], "addresses": ["10.0.0.1"]})
    listener = listens("pricing", 7001) | {"recent_clients": ["10.0.0.1"]}
    other = Host("app1", "10.0.0.5", {"services": [unit("pricing")], "listeners": [listener]})
    return await System(web, other).observed("shop")


async def test_a_call_is_assumed_from_short_connections_that_only_the_server_has_seen():
    seen = await short_connections_from("shop")
    (call,) = [each for each in seen.topology.inferred if each.about == "call"]
    assert (call.service, call.value, call.is_assumed) == ("shop", "pricing", True)


async def test_a_model_is_told_the_host_of_short_connections_if_several_services_may_have_made_them():
    seen = await short_connections_from("shop", "mailer")
    (components,) = (section for section in build_incident_overview(seen, {}).sections if section.name == "components")
    (line,) = (line for line in components.lines if line.startswith("pricing"))
    assert not seen.topology.calls
    assert line.endswith("is called by something on web1")
