"""The server's CPU and memory are measured, or said to be unknown."""

from unittest.mock import Mock, patch

import psutil
import pytest

from incident_commander.core.texts.wording import format_quantity
from incident_commander.web.views.dashboard import server_load
from incident_commander.web.views.dashboard.server_load import LoadMeter


def test_cpu_is_the_average_of_a_recent_interval_that_is_long_enough():
    meter, shown = LoadMeter(0, 0), []
    for now, cpu_seconds in ((0.1, 0.1), (10, 2.5), (10.5, 3), (500, 4), (510, 19)):
        with patch.object(server_load, "time", Mock(monotonic=Mock(return_value=now))) as clock:
            clock.process_time.return_value = cpu_seconds
            shown.append(meter.measure().cpu)
    assert shown == ["being measured", "25% of one core", "25% of one core", "being measured", "150% of one core"]


@pytest.mark.skipif(not psutil.LINUX, reason="memory is measured only on Linux")
def test_memory_is_the_resident_size_of_this_process():
    with patch.object(server_load, "format_quantity", wraps=format_quantity) as formatted:
        memory = LoadMeter().measure().memory
    size, unit = formatted.call_args.args
    assert (size, memory) == (pytest.approx(psutil.Process().memory_info().rss, rel=0.1), format_quantity(size, unit))
