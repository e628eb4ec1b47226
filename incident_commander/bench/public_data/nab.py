"""`bench nab`: scores the anomaly detector on the Numenta Anomaly Benchmark, compared with published results."""

import json
import time
from collections.abc import Mapping
from pathlib import Path

from pydantic import FiniteFloat, TypeAdapter

from incident_commander.core.base import Value
from incident_commander.diagnosis.anomalies.streaming import StreamingDetector, score_series

from ..figures import format_text_table
from ..input_files import BadData, read_json
from .nab_corpus import LabelledSeries, read_corpus
from .nab_scoring import compute_nab_score, find_best_threshold, judge_rows
from .nab_validation import CrossValidation, cross_validate_threshold, describe_sampling_interval, get_series_folder

_STREAMED_ROWS = 1_000
"""Number of rows that are also run through the streaming detector, to measure its rate."""
_PUBLISHED_WHOLE = (
    ("ARTime", 74.9), ("Numenta HTM", 70.5), ("CAD OSE", 69.9), ("earthgecko Skyline", 58.2), ("KNN-CAD", 58.0),
    ("Relative Entropy", 54.6), ("Random Cut Forest", 51.7), ("Twitter ADVec", 47.1), ("windowed Gaussian", 39.6),
    ("random", 11.0),
)  # fmt: skip
_PUBLISHED_FROZEN = (
    ("ARTime", 67.0), ("Numenta HTM", 66.5), ("CAD OSE", 60.0), ("KNN-CAD", 54.7), ("Random Cut Forest", 47.6),
)  # fmt: skip


class NabResult(Value):
    """The result of one run.

    Attributes:
        profiles: The score of each profile. The maximum is 100.
        thresholds: The threshold of each profile.
        cross_validated: The scores grouped by `folder` and by `sampling` interval, if the data has at least two
            labelled groups. Empty if the thresholds were given.
        seconds: Time to read and score all series in this process, on one core.
        streaming_rows_per_second: Rate of `StreamingDetector.update`.
    """

    profiles: Mapping[str, float]
    thresholds: Mapping[str, float]
    thresholds_fitted_on_this_data: bool
    cross_validated: Mapping[str, CrossValidation] = {}
    files: int
    rows: int
    seconds: float
    rows_per_second: float
    streaming_rows_per_second: float


def run_nab(data: Path, thresholds: Mapping[str, float] | None = None) -> NabResult:
    """Score every time series in a folder that uses NAB's directory layout.

    Args:
        thresholds: The threshold of each profile, or None to use the best thresholds for this data.

    Raises:
        BadData: the folder cannot be read, or a profile has no threshold.
    """
    begun = time.perf_counter()
    corpus = read_corpus(data)
    scored = [judge_rows(series, score_series(series.timestamps, series.values)) for series in corpus.series]
    seconds = time.perf_counter() - begun
    chosen: dict[str, float] = {}
    for profile, costs in corpus.profiles.items():
        if thresholds is None:
            chosen[profile] = find_best_threshold(scored, costs)
        elif profile in thresholds:
            chosen[profile] = thresholds[profile]
        else:
            raise BadData(f"no threshold for the profile {profile!r}; write the file with --fit on this data")
    validated: dict[str, CrossValidation] = {}
    if thresholds is None:
        for name, group_of in (("folder", get_series_folder), ("sampling", describe_sampling_interval)):
            if found := cross_validate_threshold(
                scored, [group_of(series) for series in corpus.series], corpus.profiles
            ):
                validated[name] = found
    rows = sum(series.values.size for series in corpus.series)
    return NabResult(
        profiles={
            profile: compute_nab_score(scored, costs, chosen[profile]) for profile, costs in corpus.profiles.items()
        },
        thresholds=chosen,
        thresholds_fitted_on_this_data=thresholds is None,
        cross_validated=validated,
        files=len(corpus.series),
        rows=rows,
        seconds=seconds,
        rows_per_second=rows / seconds,
        streaming_rows_per_second=_streaming_rate(corpus.series),
    )


def format_nab_result(result: NabResult) -> str:
    """Format the result as text, with the published results."""
    how = "fitted on the same data" if result.thresholds_fitted_on_this_data else "frozen"
    lines = [
        *(_validation_table(name, found) for name, found in result.cross_validated.items()),
        format_text_table(
            ("profile", "score", f"threshold ({how})"),
            [(name, f"{score:.1f}", f"{result.thresholds[name]:.6g}") for name, score in result.profiles.items()],
        ),
        "",
        f"{result.files} series, {result.rows:,} rows in {result.seconds:.1f} s: {result.rows_per_second:,.0f} rows/s "
        f"on one core; {result.streaming_rows_per_second:,.0f} rows/s one row at a time",
        "",
        "Published, standard profile. All 58 series of NAB, threshold fitted on them:",
        _peers(_PUBLISHED_WHOLE),
        "24 of them, threshold frozen on the 34 others:",
        _peers(_PUBLISHED_FROZEN),
    ]
    return "\n".join(lines)


def read_thresholds(path: Path) -> dict[str, float]:
    """Read the threshold of each profile from a file written by `write_thresholds`.

    Raises:
        BadData: the file does not exist, or does not contain thresholds.
    """
    try:
        return read_json(path, TypeAdapter(dict[str, FiniteFloat]))
    except BadData as error:
        raise BadData(f"{error}, or write it with --fit") from error


def write_thresholds(path: Path, thresholds: Mapping[str, float]) -> None:
    """Write the threshold of each profile to a file.

    Raises:
        BadData: the file cannot be written.
    """
    try:
        path.write_text(json.dumps(dict(thresholds), indent=2) + "\n", "utf-8")
    except OSError as error:
        raise BadData(f"{path} cannot be written: {error.strerror}") from error


def _streaming_rate(corpus: tuple[LabelledSeries, ...]) -> float:
    """Measure the rows per second of `StreamingDetector.update` on the beginning of the longest series."""
    series = max(corpus, key=lambda each: each.values.size)
    rows = list(zip(series.timestamps.tolist(), series.values.tolist(), strict=True))[:_STREAMED_ROWS]
    detector, begun = StreamingDetector(), time.perf_counter()
    for timestamp, value in rows:
        detector.update(timestamp, value)
    return len(rows) / (time.perf_counter() - begun)


def _validation_table(name: str, found: CrossValidation) -> str:
    rows = [
        (group, *(f"{score:.1f}" for score in scores.values()))
        for group, scores in (*found.groups.items(), ("all, cross-validated", found.profiles))
    ]
    return format_text_table((f"{name} left out of the fit", *found.profiles), rows) + "\n"


def _peers(scores: tuple[tuple[str, float], ...]) -> str:
    return "  " + ", ".join(f"{name} {score}" for name, score in scores)
