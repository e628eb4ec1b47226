"""Writes and reads the archive files of old incidents."""
