"""Routes for on-call schedules."""
