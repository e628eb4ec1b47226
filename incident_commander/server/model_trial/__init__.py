"""Runs a language model on recorded incidents, for `diagnose --with-model` and `bench causes --with-model`."""
