"""What each page under /ops shows, read by its address."""
