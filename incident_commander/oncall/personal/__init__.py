"""The push devices, numbers and addresses that people add to their own accounts."""
