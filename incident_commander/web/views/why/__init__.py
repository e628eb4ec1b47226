"""The data of the view "Why?", which shows how an incident's cause was found and its fix was chosen."""
