"""Reads CSV files in the formats that people and spreadsheets produce, and writes CSV files that are safe to open in a
spreadsheet.
"""

from .header import BadSheet, Column
from .rows import MAX_SHEET_BYTES, CsvRow, read_sheet
from .writing import write_sheet

__all__ = ["MAX_SHEET_BYTES", "BadSheet", "Column", "CsvRow", "read_sheet", "write_sheet"]
