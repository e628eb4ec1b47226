"""These tests are short, so they run on both kinds of database, unlike the other tests of incidents."""

from tests.conftest import new_home as new_home
