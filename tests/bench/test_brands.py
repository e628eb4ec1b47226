"""A larger practice company: its size, its load, and where its problems start."""

import pytest

from incident_commander.bench.month.brands import with_services
from incident_commander.demo.simulator.hindsight.answers import Course, finish
from incident_commander.demo.simulator.scenarios import draw, scenario_named
from incident_commander.demo.simulator.topology import load_company
from incident_commander.demo.simulator.world import World

SHOP = load_company()


def test_a_company_has_exactly_the_services_asked_for():
    assert [len(with_services(SHOP, count).services) for count in range(16, 101)] == list(range(16, 101))
    assert with_services(SHOP, 16) == SHOP


@pytest.mark.parametrize("count", [-1, 15, 101])
def test_an_impossible_size_is_refused_with_the_possible_ones(count):
    with pytest.raises(ValueError, match=f"16 to 100 services, not {count}"):
        with_services(SHOP, count)


def test_every_brand_carries_the_load_of_the_shop():
    def load(company, service):
        world = World(company, draw(company, scenario_named("api_overload"), 1))
        world.advance(120)
        return world.state.offered[company.index[service]]

    large = with_services(SHOP, 50)
    for service in ("search", "core-db", "mailer"):
        assert load(large, f"garden-{service}") == pytest.approx(load(SHOP, service), rel=0.01)


def test_a_large_company_raises_no_alarm_before_its_problem_starts():
    large = with_services(SHOP, 33)
    course = Course.start(large, draw(large, scenario_named("api_overload"), 1))
    assert finish(course.run_to_alarm(900)) is None


def test_problems_start_in_every_brand_and_are_otherwise_those_of_the_shop():
    large, scenario = with_services(SHOP, 50), scenario_named("security_breach")
    brands = set()
    for seed in range(30):
        small, big = draw(SHOP, scenario, seed), draw(large, scenario, seed)
        assert (big.variant, big.onset) == (small.variant, small.onset)
        if big.service is not None:
            assert large.service(big.service).role == small.service
            brands.add(large.service(big.service).brand)
    assert brands == {"", "outlet", "garden"}
