"""Which names are joined, given some evidence."""

from incident_commander.core.discovery.hosts import ip_hash
from incident_commander.core.discovery.joining import Basis, Evidence, joined, renamings


def evidence(alias, name, basis=Basis.POD):
    return Evidence(basis, alias, name, f"{alias} is {name}.")


def test_a_group_has_one_main_name_and_a_reason_for_each_alias():
    (group,) = joined([evidence("be_cart", "Cart-svc", Basis.BACKEND), evidence("cart-svc", "cart")])
    assert group.name == "cart"
    assert [each.reason for each in group.aliases] == ["be_cart is Cart-svc.", "cart-svc is cart."]


def test_a_shared_name_joins_nothing():
    assert joined([evidence("mesh", "cart"), evidence("mesh", "search")]) == []


def test_stronger_evidence_decides():
    assert renamings([evidence("web", "nginx", Basis.PROBE), evidence("web", "cart")]) == {"web": "cart"}


def test_evidence_in_both_directions_gives_one_group():
    assert renamings([evidence("one", "other"), evidence("other", "one")]) == {"other": "one"}


def test_an_ip_address_has_the_hash_that_a_real_blackbox_exporter_reported():
    assert (ip_hash("10.30.0.11"), ip_hash("127.0.0.1"), ip_hash("db1")) == (4276233424, 3668918509, 0)
