"""A change in AWS that CloudTrail has not reported is described by what is known about it."""

from dataclasses import replace
from datetime import timedelta

from incident_commander.core.telemetry import ApiCall, Change
from incident_commander.diagnosis.changes.reverting import format_change_reference
from tests.diagnosis.observations.test_walk import ALERTED, FAILING, found


def test_a_modified_function_is_named_by_its_service_and_has_no_author():
    modified = Change(
        at=ALERTED - timedelta(seconds=90),
        service="proxy",
        kind="deploy",
        reference="OrdersProd-ApiHandler5E7490E8@20270104T203040Z",
        summary="the function was modified",
        call=ApiCall(mentions=("lambda:OrdersProd-ApiHandler5E7490E8",)),
        author="Lambda",
    )
    suspect = found(replace(FAILING, changes=(modified,))).hypotheses[0]
    (sentence, *_) = (clue.what for clue in (*suspect.evidence, *suspect.against) if "was modified" in clue.what)
    assert sentence.startswith("Deploy of proxy at ")
    assert "It is known only from AWS's report that the function was modified." in sentence


def test_a_reference_is_shortened_only_if_it_is_a_random_id():
    assert format_change_reference("shop-prod-mailer@20270105T035147Z") == "shop-prod-mailer@20270105T035147Z"
    assert format_change_reference("0123456789abcdef" * 2) == "0123456789ab"
