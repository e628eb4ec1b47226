"""The addresses that a test must visit to see everything."""

from incident_commander.web.views.pages.address import TABS

INCIDENT_VIEWS = (*TABS["incident"], "why")
"""Everything that an incident's page can show. "Why?" is reached by a link, and has no place among the tabs."""
