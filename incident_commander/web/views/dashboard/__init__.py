"""The dashboard on /ops: the agents, their vote, the key figures, health and the AI services."""
