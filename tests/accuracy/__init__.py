"""The accuracy suite, which fails if a score falls below its stored floor. See docs/development/lab.md."""
