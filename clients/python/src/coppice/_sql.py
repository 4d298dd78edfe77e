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

_REFRESH_AFTER = 60


@dataclass(frozen=True)
class InsertedTx:
    """What an insert in a transaction did."""

    id: int
    """The job or root; for a duplicate, the job that holds its dedup key."""
    duplicate: bool
    replaced: bool


class ServerSettings:
    """The server's schema and whether it encrypts, which the database does not record."""

    def __init__(self) -> None:
        self._session: dict[str, Any] = {}
        self._read_at = -math.inf

    def target(self, request: Callable[..., Any], schema: str | None, allow_plaintext: bool) -> tuple[str, bool | None]:
        """Returns the schema to insert into and whether it is a cluster (None: unknown), unless the insert would bypass encryption."""
        if schema is not None and allow_plaintext:
            return schema, None
        if time.monotonic() - self._read_at >= _REFRESH_AFTER:
            self._read(request)
        if self._session.get("encrypts") and not allow_plaintext:
            raise CoppiceError("the server encrypts args, but insert_tx would store plaintext; use insert, or pass allow_plaintext=True")
        return str(self._session["schema"]) if schema is None else schema, bool(self._session.get("cluster"))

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
            self._session, self._read_at = session, time.monotonic()


def insert(connection: Any, statement: str, document: str) -> InsertedTx:
    if _is_async(connection):
        raise TypeError("an asynchronous connection needs AsyncClient.insert_tx")
    if hasattr(connection, "scalar"):
        return _inserted(connection.scalar(_expression(statement, document)))
    if hasattr(connection, "fetchone"):  # before "cursor", which Django's cursors also have
        connection.execute(statement, (document,))
        return _inserted(connection.fetchone())
    with connection.cursor() as cursor:
        return insert(cursor, statement, document)


async def insert_async(connection: Any, statement: str, document: str) -> InsertedTx:
    if not _is_async(connection):
        raise TypeError("a blocking connection needs Client.insert_tx")
    if hasattr(connection, "scalar"):
        return _inserted(await connection.scalar(_expression(statement, document)))
    if hasattr(connection, "fetchval"):
        return _inserted(await connection.fetchval(statement % "$1", document))
    cursor = await connection.execute(statement, (document,))
    return _inserted(await cursor.fetchone())


def _is_async(connection: Any) -> bool:
    if not any(hasattr(connection, method) for method in ("scalar", "fetchone", "cursor")):
        raise TypeError(f"insert_tx takes the connection, cursor or session of a transaction, not {type(connection).__name__}")
    return inspect.iscoroutinefunction(getattr(connection, "execute", None))


def statement_for(schema: str, tenant: str | None) -> str:
    """Returns one statement, because the setting ends with the transaction. It has one column, whatever the row factory."""
    if not schema or "\0" in schema:
        raise ValueError(f"{schema!r} is not the name of a schema")
    first = ""
    if tenant is not None:  # as a literal, it takes the type of the distribution column with every driver
        schema, first = schema + "_cluster", f"U&'{_escaped(tenant)}' UESCAPE '!', "
    return (
        f"""WITH job AS MATERIALIZED (SELECT U&"{_escaped(schema)}" UESCAPE '!'.insert_tree({first}CAST(%s AS text)) AS id) """
        "SELECT id || ' ' || current_setting('coppice.insert_outcome') AS inserted FROM job"
    )


def _escaped(text: str) -> str:
    """Drivers give meanings to % and :, even within quotes."""
    return "".join(char if char.isalnum() or char == "_" else f"!+{ord(char):06x}" for char in text)


def _expression(statement: str, document: str) -> object:
    return sys.modules["sqlalchemy"].text(statement % ":document").bindparams(document=document)


def _inserted(row: Any) -> InsertedTx:
    id, outcome = (row if isinstance(row, str) else row["inserted"] if isinstance(row, Mapping) else row[0]).split()
    return InsertedTx(int(id), duplicate=outcome != "inserted", replaced=outcome == "replaced")
