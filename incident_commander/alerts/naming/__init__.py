"""Works out which service an alert is about."""
