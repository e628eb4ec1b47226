"""Predicts and explains who would be paged, by running the paging decisions without sending anything."""
