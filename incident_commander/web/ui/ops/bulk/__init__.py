"""Acknowledging, silencing and closing the incidents that are selected in the list."""
