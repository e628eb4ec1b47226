"""Keeps libraries from repeating, for each test, work whose result is always the same.

Importing this module applies the shortcuts. The test workers and their fork server both import it.
"""

import os
from functools import cache, cached_property, lru_cache
from types import CodeType
from unittest import mock

import botocore.session
import httpx
from fastapi import routing
from fastapi._compat import ModelField
from fastapi.dependencies import utils as dependencies
from sqlalchemy import Engine
from sqlalchemy.dialects.sqlite.base import SQLiteDialect
from sqlalchemy.util import LRUCache


def _read_certificates_once() -> None:
    """Every `httpx.get` would read all root certificates again, which keeps a core busy while a test polls."""
    create = cache(lambda _places, **options: httpx.create_ssl_context(**options))

    def context(**options):
        return create((os.environ.get("SSL_CERT_FILE"), os.environ.get("SSL_CERT_DIR")), **options)

    httpx._transports.default.create_ssl_context = context


def _compile_routes_on_demand() -> None:
    """Each API would compile the parameters and responses of all its routes, although a test calls only a few."""
    compile_field = ModelField.__post_init__

    def type_adapter(field):
        compile_field(field)
        return vars(field)["_type_adapter"]

    ModelField.__post_init__ = lambda field: None
    ModelField._type_adapter = cached_property(type_adapter)
    ModelField._type_adapter.__set_name__(ModelField, "_type_adapter")
    routing.create_model_field = cache(routing.create_model_field)
    dependencies.get_typed_signature = lru_cache(256)(dependencies.get_typed_signature)


def _compile_statements_once() -> None:
    """Each SQLite engine would compile every statement again, because the cache key includes the engine's dialect."""
    compiled, initialise = LRUCache(5_000), Engine.__init__

    def share_cache(engine, *arguments, **options):
        initialise(engine, *arguments, **options)
        if isinstance(engine.dialect, SQLiteDialect):
            engine._compiled_cache = compiled

    Engine.__init__ = share_cache
    SQLiteDialect.__eq__ = lambda one, other: type(one) is type(other)
    SQLiteDialect.__hash__ = lambda dialect: hash(type(dialect))


def _read_aws_models_once() -> None:
    """Each AWS session would parse megabytes of JSON that describe the services."""
    botocore.session.create_loader = cache(botocore.session.create_loader)


def _inspect_mocked_code_once() -> None:
    """Each AsyncMock would parse the signature of the built-in class of code objects."""
    inspect_spec = mock._get_signature_object
    inspect_code = cache(inspect_spec)

    def signature(spec, *options):
        return (inspect_code if spec is CodeType else inspect_spec)(spec, *options)

    mock._get_signature_object = signature


_read_certificates_once()
_compile_routes_on_demand()
_compile_statements_once()
_read_aws_models_once()
_inspect_mocked_code_once()
