"""A stand-in for an account that answers only what a test serves, checked against botocore's models."""

import os

import pytest

from ..aws.all_services import all_services, settings_of


@pytest.fixture
def front(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    for name in [name for name in os.environ if name.startswith(("AWS_", "IC_"))]:
        monkeypatch.delenv(name)
    with all_services() as front:
        for name, value in settings_of(front).items():
            if name.startswith("AWS_"):
                monkeypatch.setenv(name, value)
        yield front
