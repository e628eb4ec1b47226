"""Cancelling a task leaves no coroutine that is never awaited.

A task can be cancelled before its first step. If its function was given a coroutine to await, nothing then awaits or
closes that coroutine. Such a function must be awaited at once, or take a function that creates the coroutine.
"""

import ast
import re

from ..running import REPOSITORY

SOURCE = REPOSITORY / "incident_commander"


def takes_a_coroutine(function):
    parameters = [*function.args.args, *function.args.kwonlyargs]
    annotations = [ast.unparse(each.annotation) for each in parameters if each.annotation]
    return any(each.startswith(("Awaitable[", "Coroutine[")) for each in annotations)


def wrappers_in(module):
    """Return the names of the asynchronous functions that take a coroutine."""
    functions = [node for node in ast.walk(module) if isinstance(node, ast.AsyncFunctionDef)]
    return {function.name for function in functions if takes_a_coroutine(function)}


def late_calls(module, wrappers):
    """Return the lines on which one of the wrappers is called without being awaited at once."""
    nodes = list(ast.walk(module))
    awaited = {node.value for node in nodes if isinstance(node, ast.Await)}
    calls = [node for node in nodes if isinstance(node, ast.Call) and node not in awaited]
    return [call.lineno for call in calls if ast.unparse(call.func).removeprefix("self.") in wrappers]


def test_a_function_that_takes_a_coroutine_is_awaited_at_once():
    sources = {path: path.read_text() for path in SOURCE.rglob("*.py")}
    modules = {path: ast.parse(text) for path, text in sources.items() if re.search(r"asyncio|Awaitable\[", text)}
    own_wrappers = {path: wrappers_in(module) for path, module in modules.items()}
    all_wrappers = set().union(*own_wrappers.values())
    mistakes = []
    for path, module in modules.items():
        imported = {name.name for node in module.body if isinstance(node, ast.ImportFrom) for name in node.names}
        wrappers = own_wrappers[path] | (imported & all_wrappers)
        if wrappers:
            mistakes += [f"{path.relative_to(SOURCE)}:{line}" for line in late_calls(module, wrappers)]
    assert mistakes == []


def test_a_wrapper_that_becomes_a_task_is_found():
    module = ast.parse(
        "async def logged(work: Awaitable[None]): await work\n"
        "async def safe(): await logged(send())\n"
        "async def unsafe(): await asyncio.gather(logged(send()))\n"
    )
    assert late_calls(module, wrappers_in(module)) == [3]
