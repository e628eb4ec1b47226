"""Answers the requests of Prometheus's HTTP API from a recording."""

import math
from collections.abc import Mapping, Sequence
from datetime import datetime
from functools import lru_cache
from urllib.parse import unquote_plus

import httpx
import numpy as np
import promql_parser
from pydantic_core import to_json

from ..recording import Recording
from . import status
from .functions import as_vector
from .promql import evaluate, matchers_of
from .status import Json
from .storage import Storage, Windows
from .vectors import Labels, QueryError, Unsupported, Vector, identity, number_text

Parameters = Mapping[str, Sequence[str]]
_MOST_POINTS = 11_000


class RecordedPrometheus:
    """A Prometheus that has seen nothing after `storage.now`.

    Attributes:
        requests: The path and the parameters of each request so far.
        refused: Each request that was answered with one of Prometheus's errors, as a line of text.
        failures: The exceptions of the requests that this stand-in could not answer. They are stored as well as raised,
            because the product goes on when a source fails.
    """

    def __init__(self, recording: Recording) -> None:
        self.storage = Storage(recording.series, recording.start, recording.step)
        self.requests: list[tuple[str, Parameters]] = []
        self.refused: list[str] = []
        self.failures: list[Exception] = []
        self._recording = recording
        self._answered: dict[tuple[float, str, str], tuple[Parameters, bytes]] = {}

    def respond(self, request: httpx.Request) -> httpx.Response:
        """Answer a request whose body has been read."""
        path = request.url.path.removeprefix("/api/v1/")
        form = f"{request.url.query.decode()}&{request.content.decode()}"
        key = self.storage.now, path, form  # most requests are sent several times at the same moment
        asked, content = self._answered.get(key) or (_parameters(form), b"")
        self.requests.append((path, asked))
        try:
            content = content or to_json({"status": "success", **self._answer(path, asked)})
            self._answered[key] = asked, content
            return httpx.Response(200, content=content, headers={"content-type": "application/json"})
        except QueryError as error:
            self.refused.append(f"{error}: {_one(asked, 'query', path)}")
            body = {"status": "error", "errorType": error.kind, "error": str(error)}
            return httpx.Response(400 if error.kind == "bad_data" else 422, json=body)
        except Exception as error:
            error.add_note(f"The replay's Prometheus could not answer {path} {asked}")
            self.failures.append(error)
            raise

    def _answer(self, path: str, asked: Parameters) -> Json:
        recording, storage, limit = self._recording, self.storage, int(_one(asked, "limit", "0"))
        match path.split("/"):
            case ["query"]:
                return {"data": self._query(asked)}
            case ["query_range"]:
                return {"data": self._query_range(asked)}
            case ["series"] if "match[]" not in asked:
                raise QueryError("no match[] parameter provided", "bad_data")
            case ["series"]:
                return _limited(self._series(asked), limit)
            case ["labels"]:
                return _limited(sorted({name for labels in self._series(asked) for name in labels}), limit)
            case ["label", name, "values"]:
                return _limited(sorted({labels[name] for labels in self._series(asked) if name in labels}), limit)
            case ["metadata"]:
                return {"data": self._metadata(asked, limit)}
            case ["targets"]:
                active = status.targets(recording, storage) if _one(asked, "state") != "dropped" else []
                return {"data": {"activeTargets": active, "droppedTargets": []}}
            case ["rules"]:
                return {"data": {"groups": status.rule_groups(recording, storage, _one(asked, "type"))}}
            case ["alerts"]:
                return {"data": {"alerts": status.alerts(storage)}}
            case ["status", "buildinfo"]:
                return {"data": recording.build}
            case ["status", "tsdb"]:
                return {"data": status.cardinality(self._series({}), storage, limit or 10)}
        raise Unsupported(f"the endpoint {path}")

    def _query(self, asked: Parameters) -> Json:
        at = round(_seconds(asked, "time", self.storage.now) * 1000)
        match evaluate(_one(asked, "query"), self.storage, np.array([at])):
            case Vector() as vector:
                pairs = zip(vector.labels, vector.values[:, 0].tolist(), strict=True)
                found = [{"metric": labels, "value": [at / 1000, number_text(value)]} for labels, value in pairs]
                return {"resultType": "vector", "result": found}
            case Windows() as windows:
                return _matrix(windows.series, windows.times)
            case str() as text:
                return {"resultType": "string", "result": [at / 1000, text]}
            case scalar:
                return {"resultType": "scalar", "result": [at / 1000, number_text(scalar[0])]}

    def _query_range(self, asked: Parameters) -> Json:
        start, end, step = (round(_seconds(asked, name) * 1000) for name in ("start", "end", "step"))
        if end < start or step <= 0:
            raise QueryError("the end must not be before the start, and the step must be positive", "bad_data")
        if (end - start) / step > _MOST_POINTS:
            raise QueryError("exceeded maximum resolution of 11,000 points per timeseries", "bad_data")
        times = np.arange(start, end + 1, step)
        found = evaluate(_one(asked, "query"), self.storage, times)
        if isinstance(found, Windows | str):
            raise QueryError("invalid expression type for range query, must be Scalar or instant Vector", "bad_data")
        return _matrix(found if isinstance(found, Vector) else as_vector(found), times)

    def _series(self, asked: Parameters) -> list[Labels]:
        first, last = _seconds(asked, "start", -math.inf) * 1000, _seconds(asked, "end", math.inf) * 1000
        selectors = [matchers_of(each) for each in asked.get("match[]", ())] or [[]]
        found = [labels for matchers in selectors for labels in self.storage.between(matchers, first, last)[0].labels]
        return found if len(selectors) == 1 else list({identity(labels): labels for labels in found}.values())

    def _metadata(self, asked: Parameters, limit: int) -> Json:
        wanted, each = _one(asked, "metric"), int(_one(asked, "limit_per_metric", "0"))
        found = [(name, of[: each or None]) for name, of in self._recording.metadata.items() if wanted in ("", name)]
        return dict(found[: limit if limit > 0 else None])


def _parameters(form: str) -> Parameters:
    """Read a query string as `parse_qs` does, but decode each of the long and recurring queries only once."""
    asked: dict[str, list[str]] = {}
    for pair in form.split("&"):
        name, _, value = pair.partition("=")
        if value:
            asked.setdefault(_decoded(name), []).append(_decoded(value))
    return asked


@lru_cache(maxsize=4096)
def _decoded(text: str) -> str:
    return unquote_plus(text)


def _one(asked: Parameters, name: str, default: str = "") -> str:
    return asked[name][0] if name in asked else default


def _seconds(asked: Parameters, name: str, default: float | None = None) -> float:
    """Read a time or a duration."""
    if not (text := _one(asked, name)) and default is not None:
        return default
    for read in (
        float,
        lambda text: datetime.fromisoformat(text).timestamp(),
        lambda text: promql_parser.parse_duration(text).total_seconds(),
    ):
        try:
            return read(text)
        except ValueError:
            continue
    raise QueryError(f"invalid parameter {name!r}: cannot parse {text!r}", "bad_data")


def _limited(found: list, limit: int) -> Json:
    if 0 < limit < len(found):
        return {"data": found[:limit], "warnings": ["results truncated due to limit"]}
    return {"data": found}


def _matrix(vector: Vector, times: np.ndarray) -> Json:
    found = []
    for row in sorted(range(len(vector.labels)), key=lambda row: sorted(vector.labels[row].items())):
        present = vector.present[row]
        points = zip(
            (times[present] / 1000).tolist(), map(number_text, vector.values[row, present].tolist()), strict=True
        )
        found.append({"metric": vector.labels[row], "values": list(points)})
    return {"resultType": "matrix", "result": found}
