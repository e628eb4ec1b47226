"""Which names are joined, given some evidence."""

from incident_commander.core.discovery.hosts import hash_ip_address
from incident_commander.core.discovery.joining import AliasEvidence, Basis, group_equivalent_names, map_to_main_names


def evidence(alias, name, basis=Basis.POD):
    return AliasEvidence(basis, alias, name, f"{alias} is {name}.")


def test_a_group_has_one_main_name_and_a_reason_for_each_alias():
    (group,) = group_equivalent_names([evidence("be_cart", "Cart-svc", Basis.BACKEND), evidence("cart-svc", "cart")])
    assert group.name == "cart"
    assert [each.reason for each in group.aliases] == ["be_cart is Cart-svc.", "cart-svc is cart."]


def test_a_shared_name_joins_nothing():
    assert group_equivalent_names([evidence("mesh", "cart"), evidence("mesh", "search")]) == []


def test_stronger_evidence_decides():
    assert map_to_main_names([evidence("web", "nginx", Basis.PROBE), evidence("web", "cart")]) == {"web": "cart"}


def test_evidence_in_both_directions_gives_one_group():
    assert map_to_main_names([evidence("one", "other"), evidence("other", "one")]) == {"other": "one"}


def test_an_ip_address_has_the_hash_that_a_real_blackbox_exporter_reported():
    assert (hash_ip_address("10.30.0.11"), hash_ip_address("127.0.0.1"), hash_ip_address("db1")) == (
        4276233424,
        3668918509,
        0,
    )
