from incident_commander.diagnosis.clues import DECISIVE, SLIGHT, Clue, Lead, Leads
from incident_commander.fixes.agents.leads import compute_strength_by_service

from .shop import CHECKOUT


def test_a_service_has_the_strength_of_its_strongest_lead_in_any_order() -> None:
    strong = Lead(CHECKOUT, "node_failure", 0.0, (Clue("metrics", "The volume is slow.", DECISIVE),), 1.0)
    weak = Lead(CHECKOUT, "cache_failure", 0.0, (Clue("metrics", "Some lookups miss.", SLIGHT),), 1.0)
    assert strong.strength > weak.strength
    for leads in ((strong, weak), (weak, strong)):
        assert compute_strength_by_service(Leads(leads, ()), "node_failure", "cache_failure") == {
            CHECKOUT: strong.strength
        }
