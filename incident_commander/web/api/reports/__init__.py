"""Routes for reports and the public status page."""
