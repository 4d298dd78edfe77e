"""Inserting in the application's transaction, with its database driver."""

from __future__ import annotations

import inspect
import math
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from ._errors import APIError, CoppiceError, UnavailableError
from ._http import log

_REFRESH_AFTER = 60


@dataclass(frozen=True)
class InsertedTx:
    """What an insert in a transaction did."""

    id: int
    """The job or root; for a duplicate, the live job that holds its dedup key."""
    duplicate: bool
    replaced: bool


class ServerSettings:
    """The server's schema and whether it encrypts, which the database does not record."""

    def __init__(self) -> None:
        self._session: dict[str, Any] = {}
        self._read_at = -math.inf

    def schema(self, request: Callable[..., Any], schema: str | None, allow_plaintext: bool) -> str:
        """Returns the schema to insert into, unless the insert would bypass encryption."""
        if schema is not None and allow_plaintext:
            return schema
        if time.monotonic() - self._read_at >= _REFRESH_AFTER:
            self._read(request)
        if self._session.get("encrypts") and not allow_plaintext:
            raise CoppiceError("the server encrypts args, but insert_tx would store plaintext; use insert, or pass allow_plaintext=True")
        return str(self._session["schema"]) if schema is None else schema

    def _read(self, request: Callable[..., Any]) -> None:
        if self._session:
            self._read_at = time.monotonic()  # meanwhile, other callers use the last answer
        try:  # the caller's transaction is open, so this must be brief
            session = request("GET", "/session", timeout=2 if self._session else 10, at_most=0 if self._session else 5)
        except UnavailableError as error:
            if not self._session:
                raise UnavailableError(f"{error}; with schema and allow_plaintext=True, insert_tx needs no server") from None
        except APIError:
            if not self._session:  # a proxy may respond with any status during an outage
                raise
        else:
            if "encrypts" not in session and not self._session:
                log.warning("coppice: the server is too old to say whether it encrypts args; insert_tx stores them as plaintext")
            self._session, self._read_at = session, time.monotonic()


def insert(connection: Any, schema: str, document: str) -> InsertedTx:
    if _is_async(connection):
        raise TypeError("an asynchronous connection needs AsyncClient.insert_tx")
    if hasattr(connection, "scalar"):
        return _inserted(connection.scalar(_expression(schema, document)))
    if hasattr(connection, "fetchone"):  # before "cursor", which Django's cursors also have
        connection.execute(_statement(schema), (document,))
        return _inserted(connection.fetchone())
    with connection.cursor() as cursor:
        return insert(cursor, schema, document)


async def insert_async(connection: Any, schema: str, document: str) -> InsertedTx:
    if not _is_async(connection):
        raise TypeError("a blocking connection needs Client.insert_tx")
    if hasattr(connection, "scalar"):
        return _inserted(await connection.scalar(_expression(schema, document)))
    if hasattr(connection, "fetchval"):
        return _inserted(await connection.fetchval(_statement(schema) % "$1", document))
    cursor = await connection.execute(_statement(schema), (document,))
    return _inserted(await cursor.fetchone())


def _is_async(connection: Any) -> bool:
    if not any(hasattr(connection, method) for method in ("scalar", "fetchone", "cursor")):
        raise TypeError(f"insert_tx takes the connection, cursor or session of a transaction, not {type(connection).__name__}")
    return inspect.iscoroutinefunction(getattr(connection, "execute", None))


def _statement(schema: str) -> str:
    """Returns one statement, because the setting ends with the transaction. It has one column, whatever the row factory."""
    if not schema or "\0" in schema:
        raise ValueError(f"{schema!r} is not the name of a schema")
    # Drivers give meanings to % and :, even within quotes.
    name = "".join(f"!{ord(char):04x}" if char in '"%:!\\' else char for char in schema)
    return (
        f"""WITH job AS MATERIALIZED (SELECT U&"{name}" UESCAPE '!'.insert_tree(CAST(%s AS text)) AS id) """
        "SELECT id || ' ' || current_setting('coppice.insert_outcome') AS inserted FROM job"
    )


def _expression(schema: str, document: str) -> object:
    return sys.modules["sqlalchemy"].text(_statement(schema) % ":document").bindparams(document=document)


def _inserted(row: Any) -> InsertedTx:
    id, outcome = (row if isinstance(row, str) else row["inserted"] if isinstance(row, Mapping) else row[0]).split()
    return InsertedTx(int(id), duplicate=outcome != "inserted", replaced=outcome == "replaced")
