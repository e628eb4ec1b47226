"""The web pages, built with Reflex.

The Reflex states hold only what is displayed. The underlying data comes from the services in `web.ui.services`.
"""
