"""Groups items by a key."""

from collections.abc import Callable, Hashable, Iterable


def group_by[T, K: Hashable](items: Iterable[T], key: Callable[[T], K]) -> dict[K, list[T]]:
    """Return the items that have each key. Both the keys and the items keep their order."""
    return group_pairs((key(item), item) for item in items)


def group_pairs[K: Hashable, T](pairs: Iterable[tuple[K, T]]) -> dict[K, list[T]]:
    """Return the values that are paired with each key. Both the keys and the values keep their order."""
    groups: dict[K, list[T]] = {}
    for key, value in pairs:
        groups.setdefault(key, []).append(value)
    return groups


def deduplicate_by_key[T](items: Iterable[T], key: Callable[[T], Hashable]) -> list[T]:
    """Return the first item for each key, in order."""
    return [group[0] for group in group_by(items, key).values()]
