"""The view "Why?" of an incident: the evidence, the model's steps, the vote and What if."""
