"""When a Kubernetes rollout is blamed, and when it is not."""

from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

from incident_commander.core.telemetry import Change, MetricSeries, Observations, Topology, Window
from incident_commander.diagnosis.root_cause import rank_causes

BEGAN = datetime(2026, 3, 2, 12, tzinfo=UTC)
WINDOW = Window(start=BEGAN - timedelta(hours=1), end=BEGAN + timedelta(minutes=15))
TIMES = np.arange(WINDOW.start.timestamp(), WINDOW.end.timestamp(), 30.0)
FAILED = "2 of its 2 pods fail"


@pytest.mark.parametrize(
    ("minutes_before", "failure", "metric", "services", "blamed"),
    [
        pytest.param(1, FAILED, "unavailable_replicas", ["checkout"], True, id="it does not start"),
        pytest.param(40, FAILED, "unavailable_replicas", ["checkout"], False, id="it ran well at first"),
        pytest.param(-10, FAILED, "unavailable_replicas", ["checkout"], False, id="it came later"),
        pytest.param(1, FAILED, "unavailable_replicas", ["checkout", "db"], False, id="its database is down"),
        pytest.param(1, "", "error_ratio", ["checkout"], True, id="it starts, and answers with errors"),
    ],
)
def test_a_rollout_is_blamed_for_what_began_with_it(minutes_before, failure, metric, services, blamed) -> None:
    rollout = Change(
        at=BEGAN - timedelta(minutes=minutes_before),
        service="checkout",
        kind="deploy",
        reference="rev2-0af88af",
        summary="Deployment test/checkout revision 2: image docs:ci-1 to docs:ci-2",
        detail="@@ template.yaml metadata.labels @@\n-chart: a-1\n+chart: a-2",
        failure=failure,
    )
    metrics = tuple(MetricSeries(each, metric, "", TIMES, 1.0 * (BEGAN.timestamp() <= TIMES)) for each in services)
    seen = Observations(WINDOW, BEGAN, metrics, changes=(rollout,), topology=Topology(calls=(("checkout", "db"),)))
    assert (rank_causes(seen, alerting={"checkout": BEGAN}).hypotheses[0].change == rollout.reference) == blamed
