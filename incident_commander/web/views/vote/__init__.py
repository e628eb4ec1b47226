"""The one view of a vote, which all pages share."""
