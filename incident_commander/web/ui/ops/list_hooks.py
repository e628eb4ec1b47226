"""Makes the React hooks of assets/incident-list.js available as vars."""

import reflex as rx
from reflex.vars import VarData

from ..reflex_internals import get_var_dependencies


def create_hook_var(name: str, kind: object, *arguments: object) -> object:
    """Return a var of the type `kind` that holds the result of a React hook.

    Reflex calls the hook in each component that uses the var.
    """
    given, result = [rx.Var.create(each) for each in arguments], f"result_of_{name}"
    call = VarData(
        imports={"$/public/incident-list.js": [name]},
        hooks={f"const {result} = {name}({', '.join(map(str, given))});": None},
    )
    return rx.Var(result, kind, VarData.merge(*map(get_var_dependencies, given), call)).guess_type()
