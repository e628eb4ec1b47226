"""What a real Prometheus stores of each common exporter is read with the right names, units and values."""

from collections.abc import Iterator

import pytest

from .exporters import Exporter, all_exporters, expected_of, steady_values
from .past import Past, read, remembering

EXPORTERS = all_exporters()


@pytest.fixture(scope="module")
def server(external_programs: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Past, str]]:
    def write(past: Past) -> None:
        for exporter in EXPORTERS:
            exporter.write(past)

    with remembering(tmp_path_factory.mktemp("exporters"), write) as found:
        yield found


@pytest.mark.parametrize("exporter", EXPORTERS, ids=lambda exporter: exporter.name)
async def test_an_exporter_is_read_with_its_values(server: tuple[Past, str], exporter: Exporter) -> None:
    past, url = server
    assert steady_values(await read(url, past.window, exporter.name)) == expected_of(exporter)
