"""Groups log lines into templates. The same configuration works for logs of any kind."""

from .mining import LogTemplate, Mined, Templates, mine_templates

__all__ = ["LogTemplate", "Mined", "Templates", "mine_templates"]
