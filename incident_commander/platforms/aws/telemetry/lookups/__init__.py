"""Makes the calls that a language model asks for, and returns only what `core/aws/lookups/calls.toml` allows."""
