"""Finds the class of an action. The classes are in higher layers, so they are imported by name when they are needed."""

import inspect
import pkgutil
from abc import ABC, abstractmethod
from collections.abc import Sized
from functools import cache
from importlib import import_module
from typing import ClassVar

from .action_names import GENERAL_ACTIONS, HOST_ACTIONS, PLATFORM_ACTIONS, ActionName
from .plan import Action


class ActionClass(ABC):
    """What the policy and the layers below it need to know about an action. `fixes/actions/kind.py` adds the rest.

    Class attributes:
        reverts_setting: It returns one setting of a resource to the value that the diagnosis found.
        removes_cause: It undoes a change or ends what is at fault, so its success confirms the diagnosis.
        is_allowed_by_target: The target's own system lists what it allows, so the kind of service does not matter.
        sets_cluster_field: It sets any of the listed fields of a Kubernetes object, within the admin's bounds.
        has_fixed_steps: Its plan names exactly what runs where. It cannot be edited, and needs its own approval.
    """

    name: ClassVar[ActionName]
    reverts_setting: ClassVar[bool] = False
    removes_cause: ClassVar[bool] = False
    is_allowed_by_target: ClassVar[bool] = False
    sets_cluster_field: ClassVar[bool] = False
    has_fixed_steps: ClassVar[bool] = False

    @abstractmethod
    def describe(self, action: Action) -> str:
        """Say what the action does to its target, as an imperative without a full stop."""


def find_action_class(name: ActionName, hosts: Sized = ()) -> ActionClass:
    """Return the class of an action, given the hosts that it names. Raises LookupError if there is none."""
    if hosts and name in HOST_ACTIONS:
        return load_platform_actions("hosts")[name]
    if name in GENERAL_ACTIONS:
        return _load_classes("incident_commander.fixes.actions.kinds")[name]
    for platform, names in PLATFORM_ACTIONS.items():
        if name in names:
            return load_platform_actions(platform)[name]
    raise LookupError(f"the action {name!r} has no class")


def load_platform_actions(platform: str) -> dict[ActionName, ActionClass]:
    """Return the classes in a platform's `actions/kinds` folder. Raises TypeError if one lacks an abstract method."""
    return _load_classes(f"incident_commander.platforms.{platform}.actions.kinds")


@cache
def _load_classes(path: str) -> dict[ActionName, ActionClass]:
    """Return an instance of each action class that a module defines, or that the modules of a package define."""
    package = import_module(path)
    inside = pkgutil.iter_modules(getattr(package, "__path__", ()), f"{path}.")
    classes: dict[ActionName, ActionClass] = {}
    for module in (package, *(import_module(info.name) for info in inside)):
        for _, member in inspect.getmembers(module, inspect.isclass):
            if member.__module__ == module.__name__ and issubclass(member, ActionClass):
                classes[member.name] = member()
    return classes
