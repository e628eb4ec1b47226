"""A fault, and what a right answer says about it."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Fault:
    """A fault and the truth about it. A false alarm has no services.

    services: those that may be named. kinds: the product's fault kinds that are not misleading.
    reason: patterns that an answer must all contain before an engineer can act on it.
    cures: the actions that end the fault, as `action target`. cause: its number in docs/development/lab.md.
    """

    name: str
    truth: str
    apply: object
    services: tuple = ()
    kinds: tuple = ()
    reason: tuple = ()
    cures: tuple = ()
    cause: int | None = None


def fault(collection, **truth):
    """Add the decorated function to `collection`. Its name is the fault's name, and its docstring is the truth."""

    def register(function):
        words = {key: tuple(value.split(", ")) if isinstance(value, str) else value for key, value in truth.items()}
        collection.append(
            Fault(function.__name__.replace("_", "-"), " ".join((function.__doc__ or "").split()), function, **words)
        )
        return function

    return register
