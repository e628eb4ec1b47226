"""Trial mode: real alerts page nobody, and each incident records who would have been paged."""
