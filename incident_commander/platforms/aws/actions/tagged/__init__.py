"""Lets actions change the resources that have an account's tag, although the resources file does not list them."""
