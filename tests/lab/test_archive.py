import dataclasses
import gzip
from pathlib import Path

import numpy as np
import pytest

from . import archive, samples, systems
from .recording import LogFile
from .toy import LOG, ON, toy_recording, toy_system

PACKED = sorted(systems.FOLDER.glob(f"*/{archive.NAME}"))


@pytest.mark.usefixtures("long_computation")
def test_every_packed_system_is_small_and_free_of_local_paths() -> None:
    for file in PACKED:
        assert file.stat().st_size < archive.MOST_BYTES, file
        assert list(archive.local_paths(archive.unpacked(file.read_bytes()))) == []


def test_whole_numbers_special_values_and_gaps_are_stored_exactly() -> None:
    values = np.array([[4096, 8192, 0, -4096], [2**53, 1, np.nan, 7], [np.inf, -np.inf, 0.25, 0.25], [0, 0, 0, 0]])
    present = np.array([[1, 1, 1, 1], [1, 0, 1, 1], [1, 1, 1, 1], [0, 0, 0, 1]], dtype=bool)
    decoded, held = samples.decode(samples.encode(values, present))
    np.testing.assert_array_equal(held, present)
    np.testing.assert_array_equal(decoded[held], values[present])


@pytest.mark.parametrize(("offset", "size"), [(0, 1e-9), (1.7e9, 0.5), (250, 1e-3), (1e19, 1e12), (0, 1e6)])
def test_the_changes_of_a_rounded_series_stay_within_one_percent(offset: float, size: float) -> None:
    values = offset + np.cumsum(np.random.default_rng(3).uniform(size, 2 * size, (1, 50)), axis=1)
    decoded, _ = samples.decode(samples.encode(values, np.ones(values.shape, dtype=bool)))
    np.testing.assert_allclose(np.diff(decoded), np.diff(values), rtol=0.01)


def test_packing_keeps_earlier_scenarios_and_always_gives_the_same_bytes(tmp_path: Path) -> None:
    system, crash = toy_system(tmp_path), toy_recording()
    lock = dataclasses.replace(crash, name="lock", series=crash.series.rows([4, 1]))
    together = archive.pack(system, [crash, lock]).read_bytes()
    (tmp_path / archive.NAME).unlink()
    archive.pack(system, [lock])
    assert archive.pack(system, [crash]).read_bytes() == together
    assert archive.scenarios(system) == ["crash", "lock"]
    for original in (crash, lock):
        loaded = archive.load(system, original.name)
        assert dataclasses.replace(loaded, series=None) == dataclasses.replace(original, series=None)
        assert loaded.series.labels == original.series.labels
        np.testing.assert_array_equal(
            loaded.series.values[loaded.series.present], original.series.values[original.series.present]
        )


@pytest.mark.parametrize(
    "content",
    [
        b"at /home/ann/x.py",
        gzip.compress(b"in /root/.cache", mtime=0),
        f"{archive.FOLDER}/a".encode(),
        __file__.encode(),
    ],
    ids=["home", "compressed", "runs", "checkout"],
)
def test_a_recording_with_a_local_path_is_refused(tmp_path: Path, content: bytes) -> None:
    recording = dataclasses.replace(toy_recording(), logs={LOG: LogFile(content, [(ON, len(content))])})
    with pytest.raises(archive.CannotPack, match=r"error\.log contains a local path"):
        archive.pack(toy_system(tmp_path), [recording])
    assert not (tmp_path / archive.NAME).exists()


def test_an_archive_that_is_too_large_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archive, "MOST_BYTES", 500)
    with pytest.raises(archive.CannotPack, match=r"largest parts are .*recording\.json"):
        archive.pack(toy_system(tmp_path), [toy_recording()])
    assert not (tmp_path / archive.NAME).exists()
