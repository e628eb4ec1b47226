"""Finds observations in series, whatever their names are, by applying the grammar of metrics."""

from .readers import read_series

__all__ = ["read_series"]
