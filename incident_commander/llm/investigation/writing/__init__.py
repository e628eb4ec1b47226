"""Has a model write a fix, and has a second request explain that text to its reviewer."""
