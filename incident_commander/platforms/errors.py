"""Defines the error that the files of all platforms raise."""


class PlatformFileError(ValueError):
    """A platform's file is invalid. The message gives the file, the line and the key, and says what to do."""
