"""The policy of the lab's servers."""

import json
from pathlib import Path

from incident_commander.fixes.catalogue import load_catalogue


def write_policy(folder: Path) -> Path:
    """Write a policy file that allows every action with a person's approval, and return its path."""
    actions = json.dumps(sorted(load_catalogue().actions))
    file = folder / "policy.toml"
    file.write_text(f'name = "lab"\n[[rules]]\nid = "ask first"\ndecision = "needs_approval"\nactions = {actions}\n')
    return file
