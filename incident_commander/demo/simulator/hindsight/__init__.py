"""Works out what would have happened in a demo run after each possible action."""
