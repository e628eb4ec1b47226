"""Creates the AWS resources that the AI services need.

A plan is shown first, and resources that already exist are not created again.
"""

from .parts import Document, Part, Step, setup
from .wanted import load_wanted

__all__ = ["Document", "Part", "Step", "load_wanted", "setup"]
