"""Walks a directed graph."""

from collections.abc import Callable, Hashable, Iterable


def list_reachable[Node: Hashable](
    starts: Iterable[Node], list_neighbours: Callable[[Node], Iterable[Node]]
) -> list[Node]:
    """Return the starts and every node that can be reached from them, once each and in the order of discovery."""
    reached = dict.fromkeys(starts)
    unvisited = list(reached)
    while unvisited:
        new = [node for node in list_neighbours(unvisited.pop()) if node not in reached]
        reached |= dict.fromkeys(new)
        unvisited += new
    return list(reached)
