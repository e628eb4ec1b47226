"""Decides with which rights a written command runs, and holds it to them."""
