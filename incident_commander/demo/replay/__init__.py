"""Rebuilds a demo run from its recording, repeats its vote and finds out what would have changed the decision."""
