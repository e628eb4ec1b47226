"""Parses a large block of metrics.csv as columns with Apache Arrow.

Import this module only when needed, because Arrow loads slowly.
"""

from functools import lru_cache

import numpy as np
import pyarrow as pa
from pyarrow import csv

from incident_commander.core.files.text import decode_and_clean_text
from incident_commander.core.spreadsheet.header import clean_cell

from ..fields import parse_service_field
from .metric_rows import MISSING, Layout, LineBlock, PlaceArray, Rows, add_instance_name, parse_metric_name

_NO_SAMPLE = sorted({spelling for word in MISSING for spelling in (word, word.upper(), word.title())} | {"NaN", "N/a"})
_PARSE_BYTES = 2 * 2**20
_POOL = pa.system_memory_pool()
"""The memory pool for parsing. Arrow's default pool is avoided because its preallocation takes longer than the parsing.
"""


def read_columns(block: LineBlock, layout: Layout) -> Rows | None:
    """Return the same rows as `read_row_by_row`, or None if the block must be checked row by row."""
    header, notation = layout.header, layout.notation
    columns = [str(place) for place in range(len(header.cells))]
    named = {name: str(place) for name, place in header.places.items()}
    clock, owner, kind, value = (named[name] for name in ("timestamp", "service", "metric", "value"))
    texts = [place for place in named.values() if place != value]
    words = pa.dictionary(pa.int32(), pa.binary())
    try:
        table = csv.read_csv(
            pa.py_buffer(block.content),
            read_options=csv.ReadOptions(column_names=columns, block_size=_PARSE_BYTES),
            parse_options=csv.ParseOptions(delimiter=header.separator),
            convert_options=csv.ConvertOptions(
                decimal_point=notation.mark,
                include_columns=[*texts, value],
                column_types={**dict.fromkeys(texts, words), value: pa.float64()},
                null_values=_NO_SAMPLE,
            ),
            memory_pool=_POOL,
        ).combine_chunks(memory_pool=_POOL)
    except pa.ArrowInvalid:
        return None
    if table.num_rows != block.lines:
        # There is a blank line, or a quoted text with a line break.
        return None
    values = table.column(value)
    numbers = values.to_numpy()
    missing = np.isnan(numbers)
    if np.count_nonzero(missing) != values.null_count or np.isinf(numbers).any():
        return None
    try:
        clocks, at = _column(table.column(clock))
        owners, of_service = _column(table.column(owner))
        names, of_metric = _column(table.column(kind))
        instances = _column(table.column(named["instance"])) if "instance" in named else None
        times = [notation.time(text) for text in clocks]
    except ValueError:
        return None
    services = [each for text in owners if (each := parse_service_field(text)) is not None]
    metrics = [metric for text in names if (metric := parse_metric_name(text)) is not None]
    if len(services) + len(metrics) < len(owners) + len(names):
        return None
    if instances is not None:
        cells, of_instance = instances
        pairs, places = np.unique(of_metric.astype(np.int64) * len(cells) + of_instance, return_inverse=True)
        metrics = [add_instance_name(metrics[pair // len(cells)], cells[pair % len(cells)]) for pair in pairs.tolist()]
        of_metric = places.astype(np.int32)
    there = slice(None) if not missing.any() else ~missing
    return Rows(
        times=np.array(times, dtype=np.float64),
        services=services,
        metrics=metrics,
        at=at[there],
        of_service=of_service[there],
        of_metric=of_metric[there],
        values=numbers[there],
    )


@lru_cache(maxsize=16_384)
def _text(cell: bytes) -> str:
    """Decode a cell. The result is cached, because every block of a file has the same names."""
    return clean_cell(decode_and_clean_text(cell))


def _column(column: pa.ChunkedArray) -> tuple[list[str], PlaceArray]:
    """Return the distinct strings in a column, and the index of each row's string among them.

    Raises:
        ValueError: A cell has a space before its opening quotation mark, which Arrow would treat as text.
    """
    array = column.combine_chunks()
    if isinstance(array, pa.ChunkedArray):
        array = array.chunk(0)
    cells = array.dictionary.to_pylist()
    if any(cell.startswith(b" ") and cell.lstrip().startswith(b'"') for cell in cells):
        raise ValueError("a quoted cell begins with a space")
    texts = [_text(cell) for cell in cells]
    return texts, array.indices.to_numpy(zero_copy_only=False).astype(np.int32)
