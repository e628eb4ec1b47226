"""Incident Commander: groups alerts into incidents, finds their cause, and fixes them within your policy."""

from .moved_modules import install_import_hook

install_import_hook()
