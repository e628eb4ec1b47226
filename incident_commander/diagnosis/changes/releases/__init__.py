"""Assesses releases by comparing new instances with old instances, and by comparing services before and after."""
