"""What every domain value promises: immutability, UTC, canonical JSON that survives a round trip."""

import json
from datetime import UTC, datetime, timedelta, timezone

import pytest
import rfc8785
from hypothesis import given
from hypothesis import strategies as st
from pydantic import JsonValue, ValidationError

from incident_commander.core.base import ServiceName, encode_canonical_json
from incident_commander.core.fixes.plan import Action, Check, Plan
from incident_commander.core.telemetry import Topology, Window

NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)
texts = st.text(st.characters(codec="utf-8"), max_size=20)
names = texts.filter(bool).map(ServiceName)


@st.composite
def plans(draw: st.DrawFn) -> Plan:
    """Any plan to raise a pool."""
    service = draw(names)
    numbers = st.floats(allow_nan=False, allow_infinity=False)
    check = Check(
        service=service,
        metric=draw(names),
        direction=draw(st.sampled_from(("above", "below"))),
        threshold=draw(numbers),
        deadline_seconds=draw(st.floats(min_value=0.1, max_value=1e6)),
    )
    return Plan(
        action=Action(name="raise_pool", target=service, arguments={"factor": draw(st.floats(-1e15, 1e15))}),
        addresses="connection_pool_exhaustion",
        undo=None,
        reversible=False,
        checks=(check,),
        rationale=draw(texts),
    )


@given(plans())
def test_a_plan_keeps_its_digest_through_json(plan: Plan) -> None:
    assert Plan.model_validate_json(plan.model_dump_json()).digest == plan.digest
    assert Plan.model_validate(json.loads(plan.canonical())).digest == plan.digest


@given(plans(), plans())
def test_plans_have_one_digest_exactly_when_they_are_equal(one: Plan, other: Plan) -> None:
    assert (one.digest == other.digest) == (one == other)


@given(
    st.recursive(
        st.none() | st.booleans() | st.integers(-(2**53) + 1, 2**53 - 1) | st.floats(allow_nan=False) | texts,
        lambda inner: st.lists(inner, max_size=3) | st.dictionaries(texts, inner, max_size=3),
        max_leaves=8,
    )
)
def test_canonical_json_is_written_as_rfc_8785_says(value: JsonValue) -> None:
    try:
        expected = rfc8785.dumps(value)
    except rfc8785.CanonicalizationError:
        with pytest.raises(rfc8785.CanonicalizationError):
            encode_canonical_json(value)
    else:
        assert encode_canonical_json(value) == expected


@pytest.mark.parametrize("value", [2**53, {"a": ["\ud800"]}, float("nan")])
def test_what_canonical_json_cannot_hold_is_refused(value: JsonValue) -> None:
    with pytest.raises(rfc8785.CanonicalizationError):
        encode_canonical_json(value)


def test_canonical_json_does_not_depend_on_the_order_of_keys() -> None:
    assert encode_canonical_json({"b": 1, "a": [1.0, "ü"]}) == encode_canonical_json({"a": [1, "ü"], "b": 1.0})


def test_a_time_is_kept_as_utc_and_a_naive_one_is_refused() -> None:
    summer = timezone(timedelta(hours=2))
    window = Window(start=NOON.astimezone(summer), end=NOON + timedelta(minutes=1))
    assert window.start.tzinfo is UTC
    assert window.seconds == 60
    with pytest.raises(ValidationError, match="has no time zone; write it with an offset"):
        Window(start=datetime(2026, 3, 1), end=NOON)  # noqa: DTZ001 - the naive time is the point


def test_a_value_cannot_be_changed_and_takes_no_unknown_field() -> None:
    window = Window(start=NOON, end=NOON)
    with pytest.raises(ValidationError):
        setattr(window, "start", NOON)  # noqa: B010 - a type checker refuses the plain assignment, as it should
    with pytest.raises(ValidationError, match="extra_forbidden"):
        Window.model_validate({"start": NOON, "end": NOON, "length": 0})


def test_a_topology_with_a_cycle_answers_who_calls_whom() -> None:
    a, b = ServiceName("a"), ServiceName("b")
    topology = Topology(calls=((a, b), (b, a)))
    assert topology.callees(a) == topology.callers(a) == (b,)
    assert topology.kind_of(a) == "unknown"
