"""The base class of views that have levels of detail."""

from pydantic import SerializerFunctionWrapHandler, model_serializer

from incident_commander.core.base import Value


class SparseValue(Value):
    """A value that is sent to the browser without its empty fields, so that unused detail costs nothing.

    Such a field is undefined in the browser. Test it with `rx.cond(field, ...)`, and never compare it with `""`.
    """

    @model_serializer(mode="wrap")
    def _omit_empty_fields(self, serialise: SerializerFunctionWrapHandler) -> dict[str, object]:
        return {name: value for name, value in serialise(self).items() if value}
