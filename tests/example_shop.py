"""Copies the example shop and chooses its ports, so that several tests can run it at the same time."""

from collections.abc import Mapping
from pathlib import Path
from shutil import copytree, ignore_patterns

from .running import REPOSITORY, free_port, require_program

PROGRAMS = ("storefront", "checkout", "deployer", "prometheus", "alertmanager", "commander")


def copy_shop(folder: Path) -> Path:
    """Copy the shop without its data, and return the path of its command."""
    copytree(REPOSITORY / "examples/shop", folder, ignore=ignore_patterns(".*", "__pycache__"))
    return folder / "shop"


def shop_ports() -> dict[str, int]:
    """Return a free port for each program. Skips the test if Prometheus or Alertmanager is not installed."""
    require_program("prometheus")
    require_program("prometheus-alertmanager")
    return {name: free_port() for name in PROGRAMS}


def up_arguments(ports: Mapping[str, int]) -> list[str]:
    """Return the arguments that start the shop on these ports."""
    return ["up", *(f"--{name}-port={port}" for name, port in ports.items())]
