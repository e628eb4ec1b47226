"""Checks the workflow engine's SQLite file, and explains how to repair the engine's database."""

import contextlib
import sqlite3

from ...files.ownership import explain_wrong_owner
from ..url import describe_database_url, find_sqlite_file


def check_workflow_file(url: str) -> None:
    """Raise `sqlite3.DatabaseError` if the database is a damaged SQLite file. This reads the whole file."""
    if (file := find_sqlite_file(url)) and file.exists():
        with contextlib.closing(sqlite3.connect(file)) as connection:
            if connection.execute("PRAGMA quick_check(1)").fetchone() != ("ok",):
                raise sqlite3.DatabaseError("the file is damaged")


def describe_workflow_failure(url: str, reason: str) -> str:
    """Describe a failure of the workflow engine, with its database and the remedy."""
    remedy = "Check that the database is running and reachable, and that no other session has locked its tables."
    if file := find_sqlite_file(url):
        remedy = explain_wrong_owner(file) or (
            "If the file is damaged, move it away: a new one is created, and investigations continue from the ledger. "
            "Otherwise, check that the file is writable and that no other program has locked it."
        )
    return f"The workflow engine cannot use its database, {describe_database_url(url)} ({reason}). {remedy}"
