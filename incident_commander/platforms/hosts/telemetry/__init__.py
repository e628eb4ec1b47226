"""Turns what the probes on Linux hosts report into the usual kinds of telemetry."""
