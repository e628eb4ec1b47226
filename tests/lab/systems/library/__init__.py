"""The online services of a city library: its catalogue, loans and e-mail notices."""
