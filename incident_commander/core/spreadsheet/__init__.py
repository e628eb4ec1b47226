"""Reads CSV files in the formats that people and spreadsheets produce, and writes CSV files that are safe to open in a
spreadsheet.
"""

from .header import BadSheet, Column
from .rows import MOST_BYTES, Row, read_sheet
from .writing import write_sheet

__all__ = ["MOST_BYTES", "BadSheet", "Column", "Row", "read_sheet", "write_sheet"]
