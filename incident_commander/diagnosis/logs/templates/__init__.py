"""Groups log lines into templates. The same configuration works for logs of any kind."""

from .mining import Mined, Template, Templates, mine_templates

__all__ = ["Mined", "Template", "Templates", "mine_templates"]
