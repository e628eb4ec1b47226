"""Creates the AWS resources that the AI services need.

A plan is shown first, and resources that already exist are not created again.
"""

from .parts import KnowledgeArticle, SetupPart, SetupStep, run_setup_steps
from .wanted import load_wanted

__all__ = ["KnowledgeArticle", "SetupPart", "SetupStep", "load_wanted", "run_setup_steps"]
