"""What the fork server imports, so that the commands, servers and workers that it forks do not have to."""

import gc

import pytest  # noqa: F401
import sqlalchemy.dialects.postgresql.psycopg
import sqlalchemy.orm

import incident_commander.demo.replay.counterfactuals
import incident_commander.fixes.agents.panel
import incident_commander.server.composition  # noqa: F401
from incident_commander.diagnosis.root_cause.registry import load_rules
from incident_commander.server.cli import COMMANDS, build_command_line

from . import forked, shortcuts  # noqa: F401

build_command_line(name for name in COMMANDS if name not in ("bench", "deploy"))
load_rules()
sqlalchemy.orm.configure_mappers()
gc.freeze()
gc.set_threshold(100_000)
