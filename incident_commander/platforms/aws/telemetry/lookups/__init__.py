"""Makes the calls that a language model asks for, and returns only what `domain/aws_lookups/calls.toml` allows."""
