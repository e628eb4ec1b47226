"""Stores the samples of a recording compactly, as the differences between whole numbers.

Whole numbers below 10^18 are stored exactly, and so are NaN, the infinities and missing samples. The other values of a
series are rounded to one decimal place, which is chosen so that its smallest value and three quarters of its changes
keep at least three significant digits. A constant keeps twelve.
"""

import numpy as np

_DIGITS_OF_CHANGES = 3
_DIGITS_OF_CONSTANTS = 12
_MOST_DIGITS = 15
_MISSING, _FINITE = 0, 1
_SPECIAL = np.array([0.0, 0.0, np.nan, np.inf, -np.inf])
_SEPTETS = np.arange(10, dtype=np.uint64) * np.uint64(7)


def encode(values: np.ndarray, present: np.ndarray) -> bytes:
    """Return the bytes for a matrix with one row for each series."""
    finite = present & np.isfinite(values)
    states = np.select([~present, finite, np.isnan(values), values > 0], [_MISSING, _FINITE, 2, 3], 4)
    scales, changes = [], []
    for row, kept in zip(values, finite, strict=True):
        places = _decimal_places(row[kept])
        whole = np.round(_shifted(row[kept], places)).astype(np.int64)
        factor = int(np.gcd.reduce(whole)) or 1
        scales += [places, factor]
        changes.append(np.diff(whole // factor, prepend=0))
    return _to_bytes(np.concatenate([values.shape, states.ravel(), scales, *changes]).astype(np.int64))


def decode(data: bytes) -> tuple[np.ndarray, np.ndarray]:
    """Return the values, and whether each one is present."""
    numbers = _from_bytes(data)
    rows, columns = numbers[:2]
    states, scales, changes = np.split(numbers[2:], [rows * columns, rows * (columns + 2)])
    states, (places, factors) = states.reshape(rows, columns), scales.reshape(rows, 2).T
    whole = np.zeros(states.shape, dtype=np.int64)
    whole[states == _FINITE] = changes
    values = _shifted(whole.cumsum(axis=1) * factors[:, None], -places[:, None])
    return np.where(states == _FINITE, values, _SPECIAL[states]), states != _MISSING


def _decimal_places(values: np.ndarray) -> int:
    sizes = np.abs(values[values != 0])
    if not sizes.size or (sizes.max() < 1e18 and (sizes == np.round(sizes)).all()):
        return 0
    changes = np.sort(np.abs(np.diff(values)))
    if (changes := changes[changes > 0]).size:
        wanted = _DIGITS_OF_CHANGES - _digits(min(sizes.min(), changes[changes.size // 4]))
    else:
        wanted = _DIGITS_OF_CONSTANTS - _digits(sizes.max())
    return min(max(wanted, 0), _MOST_DIGITS - _digits(sizes.max()), 300)


def _digits(value: float) -> int:
    """Return the number of digits before the decimal point, which is negative for a value below 0.1."""
    return int(np.floor(np.log10(value))) + 1


def _shifted(values: np.ndarray, places: np.ndarray | int) -> np.ndarray:
    """Move the decimal point to the right. Dividing by 100 is exact where multiplying by 0.01 is not."""
    return values * 10.0 ** np.maximum(places, 0) / 10.0 ** np.maximum(-places, 0)


def _to_bytes(numbers: np.ndarray) -> bytes:
    """Write zigzag-encoded integers of variable length, as Protocol Buffers do."""
    rest = ((numbers << 1) ^ (numbers >> 63)).view(np.uint64)[:, None] >> _SEPTETS
    needed = (rest > 0) | (_SEPTETS == 0)
    return ((rest & 127) | ((rest > 127).astype(np.uint64) << 7))[needed].astype(np.uint8).tobytes()


def _from_bytes(data: bytes) -> np.ndarray:
    octets = np.frombuffer(data, dtype=np.uint8)
    ends = np.flatnonzero(octets < 128) + 1
    lengths = np.diff(ends, prepend=0)
    places = np.arange(len(octets)) - np.repeat(ends - lengths, lengths)
    zigzag = np.add.reduceat((octets & 127).astype(np.uint64) << _SEPTETS[places], ends - lengths)
    return (zigzag >> 1).view(np.int64) ^ -(zigzag & 1).view(np.int64)
