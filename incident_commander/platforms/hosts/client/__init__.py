"""The probe that runs on Linux hosts, and the only code that contacts it."""
