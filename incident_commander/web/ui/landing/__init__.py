"""The landing page: an introduction and the first steps."""
