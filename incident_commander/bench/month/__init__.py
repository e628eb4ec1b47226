"""The paired month: the same problems answered by this system, by a modelled engineer, and by nobody."""
