"""Works out what would have happened in a practice run after each possible action."""
