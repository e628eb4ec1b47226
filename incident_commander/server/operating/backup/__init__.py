"""Backs up and restores an installation, keeps daily copies of SQLite, and notices a lost database."""

from .layout import BackupRefused, Manifest

__all__ = ["BackupRefused", "Manifest"]
