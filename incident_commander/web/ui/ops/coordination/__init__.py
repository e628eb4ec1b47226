"""The parts of the pages with which a team runs an incident together."""
