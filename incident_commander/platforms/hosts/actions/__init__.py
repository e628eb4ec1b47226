"""Runs actions on Linux hosts through their probes, and reads the state that verifies them."""
