"""Turns series, log lines and alerts into facts: observations that a person can check, each about one component."""

from .collecting import facts_in
from .components import Components
from .forms import Fact, form_of, has_requirements
from .period import Period

__all__ = ["Components", "Fact", "Period", "facts_in", "form_of", "has_requirements"]
