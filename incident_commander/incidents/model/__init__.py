"""Has a language model investigate incidents and answer questions about them."""
