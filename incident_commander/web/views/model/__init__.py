"""Views of a language model's investigation: its progress, its suggestions and its individual steps."""
