"""Reads CSV as people and spreadsheets save it, and writes CSV that a spreadsheet opens safely."""

from .header import BadSheet, Column
from .reading import MOST_BYTES, Row, read_sheet
from .writing import write_sheet

__all__ = ["MOST_BYTES", "BadSheet", "Column", "Row", "read_sheet", "write_sheet"]
