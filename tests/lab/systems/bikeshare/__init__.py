"""A city's bike-sharing service. It is used only for live runs."""
