"""Runs the checks of a cluster or an account."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace

from .detected import DetectedDefect


def run_checks[View](
    checks: Iterable[Callable[[View], Iterable[DetectedDefect]]], view: View
) -> Iterator[DetectedDefect]:
    """Yield the defects that the checks detect, in the order of the checks, each with the name of its check."""
    for check in checks:
        for defect in check(view):
            yield replace(defect, check=check.__name__)
