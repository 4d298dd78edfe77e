"""Dataclasses, pydantic models and other typed values, to and from JSON."""

from __future__ import annotations

import dataclasses
import enum
import functools
import json
import re
import sys
import types
import typing
from collections import abc
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from pathlib import PurePath
from typing import Any, Literal, TypeVar, Union, cast
from uuid import UUID

from ._outcomes import Fatal

_T = TypeVar("_T")
_UNIONS = (Union, getattr(types, "UnionType", Union))
_LISTS = (list, tuple, set, frozenset, abc.Sequence, abc.Collection, abc.Iterable)
_NAMES = {type(None): "null", bool: "a boolean", int: "an integer", float: "a number", str: "a string", list: "a list", dict: "an object"}


class BadArgs(Fatal):
    """The args do not fit the handler's type, so another attempt would fail too."""


def to_json(value: Any) -> object:
    """Returns a simpler form of a value that module json does not know."""
    if _is_model(type(value)):
        return value.model_dump(mode="json", by_alias=True, round_trip=True)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: _plain(getattr(value, field.name)) for field in dataclasses.fields(value)}
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, (UUID, Decimal, PurePath)):
        return str(value)
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")


def _plain(value: object) -> object:
    """Converts the sets and keys in a dataclass's field, whose declared type restores them."""
    if isinstance(value, (set, frozenset)):
        value = sorted(value, key=repr)  # an idempotency key needs the same text from every process
    if isinstance(value, (list, tuple)):
        return [_plain(item) for item in value]
    if isinstance(value, abc.Mapping):
        return {key if isinstance(key, (str, int, float)) else to_json(key): _plain(item) for key, item in value.items()}
    return value


def convert(type: type[_T], value: object) -> _T:
    """Returns decoded JSON, such as a child's result, as `type`. A ValueError names the field that does not fit.

    Unknown fields are ignored, so that a producer can add one before its workers know it. But an object must not have only those.
    """
    return cast(_T, from_json(type, value, "value"))


def from_json(wanted: Any, value: Any, path: str) -> Any:
    """Raises ValueError for a bad value, and TypeError for a bad type. Errors are stored unencrypted, so they quote no value."""
    origin, parameters = typing.get_origin(wanted) or wanted, typing.get_args(wanted)
    if wanted is Any or wanted is object or isinstance(wanted, TypeVar):
        return value
    if origin in (typing.Annotated, typing.Final):
        return from_json(parameters[0], value, path)
    if origin in _UNIONS:
        return _from_union(parameters, value, path)
    if origin is Literal:
        for choice in parameters:
            written = choice.value if isinstance(choice, enum.Enum) else choice
            if type(written) is type(value) and written == value:
                return choice
        raise ValueError(f"{path}: expected one of {list(parameters)}")
    if origin in _LISTS:
        _expect(list, value, path)
        fixed = origin is tuple and parameters and parameters[-1] is not ...
        if fixed and len(value) != len(parameters):
            raise ValueError(f"{path}: expected {len(parameters)} items, got {len(value)}")
        items = [from_json(parameters[i if fixed else 0] if parameters else Any, item, f"{path}[{i}]") for i, item in enumerate(value)]
        return origin(items) if origin in (tuple, set, frozenset) else items
    if origin in (dict, abc.Mapping):
        keys, values = parameters or (Any, Any)
        return {_from_key(keys, key, path): from_json(values, item, f"{path}[...]") for key, item in _expect(dict, value, path).items()}
    if _is_model(origin):
        return _from_model(origin, value, path)
    if dataclasses.is_dataclass(origin) or hasattr(origin, "__required_keys__"):
        return _from_fields(origin, parameters, _expect(dict, value, path), path)
    for wrapped in ("__supertype__", "__value__"):  # of a NewType, and of a type statement
        if hasattr(wanted, wrapped):
            return from_json(getattr(wanted, wrapped), value, path)
    return _from_scalar(type(None) if wanted is None else wanted, value, path)


def _expect(wanted: type, value: Any, path: str) -> Any:
    if type(value) is not wanted and not (wanted is float and type(value) is int):
        raise ValueError(f"{path}: expected {_NAMES[wanted]}, got {_NAMES.get(type(value), type(value).__name__)}")
    return value


def _from_scalar(wanted: Any, value: Any, path: str) -> Any:
    if wanted is int and type(value) is float and value.is_integer():
        return int(value)
    if wanted in _NAMES and wanted is not float:
        return _expect(wanted, value, path)
    parse: abc.Callable[[Any], object] = wanted
    if isinstance(wanted, enum.EnumMeta):
        expected = f"one of {[member.value for member in cast(Any, wanted)]}"
    elif wanted in (float, timedelta):
        _expect(float, value, path)
        parse, expected = float if wanted is float else functools.partial(timedelta, 0), "a smaller number"
    elif wanted in (datetime, date, time):
        # Before 3.11, Python reads neither a Z nor the fractions that Go writes.
        value = re.sub(r"\.\d+", lambda digits: digits[0].ljust(7, "0")[:7], _expect(str, value, path).replace("Z", "+00:00"))
        parse, expected = wanted.fromisoformat, f"an ISO 8601 {wanted.__name__}"
    elif isinstance(wanted, type) and issubclass(wanted, (UUID, Decimal, PurePath)):
        value = str(value) if wanted is Decimal and type(value) in (int, float) else _expect(str, value, path)
        expected = f"a {wanted.__name__}"
    else:
        raise TypeError(f"{path}: the type {wanted!r} cannot be read from JSON")
    try:
        return parse(value)
    except (ValueError, TypeError, ArithmeticError):
        raise ValueError(f"{path}: expected {expected}") from None


def _from_key(wanted: Any, key: str, path: str) -> Any:
    try:
        return from_json(wanted, key, f"a key of {path}")
    except ValueError:
        if not re.fullmatch(r"-?\d+(\.\d+)?", key):
            raise
    return from_json(wanted, float(key) if "." in key else int(key), f"a key of {path}")


def _from_union(choices: tuple[Any, ...], value: Any, path: str) -> Any:
    if type(value) in choices:
        return value

    def ignored_fields(choice: Any) -> int:
        known = getattr(choice, "__dataclass_fields__", None) or getattr(choice, "model_fields", None)
        return len(value.keys() - known) if known and isinstance(value, dict) else 0

    problems = []
    for choice in sorted((choice for choice in choices if choice is not type(None)), key=ignored_fields):
        try:
            return from_json(choice, value, path)
        except ValueError as error:
            problems.append(str(error))
    raise ValueError("; or ".join(problems))


def _from_fields(cls: Any, parameters: tuple[Any, ...], value: dict[str, Any], path: str) -> Any:
    """Builds a dataclass or a TypedDict."""
    _expect_a_field([name for name, _, _ in _fields(cls)], value, path)
    variables, given = dict(zip(getattr(cls, "__parameters__", ()), parameters)), {}
    for name, hint, required in _fields(cls):
        if variables and isinstance(hint, TypeVar):
            hint = variables.get(hint, Any)
        elif variables and typing.get_origin(hint) and hint.__parameters__:
            hint = hint[tuple(variables.get(variable, Any) for variable in hint.__parameters__)]
        if name in value:
            given[name] = from_json(hint, value[name], f"{path}.{name}")
        elif required and typing.get_origin(hint) in _UNIONS and type(None) in typing.get_args(hint):
            given[name] = None  # other languages omit what is not set
        elif required:
            raise ValueError(f"{path}.{name} is missing")
    try:
        return cls(**given)
    except ValueError as error:  # from __post_init__
        raise ValueError(_problems(error, path)) from None


def _expect_a_field(names: list[str], value: dict[str, Any], path: str) -> None:
    """Refuses an object that was meant for another type, and would leave only defaults. One within a field may just be newer."""
    if names and value and "." not in path.replace("[...]", "") and value.keys().isdisjoint(names):
        raise ValueError(f"{path}: expected one of the fields {', '.join(names)}")


@functools.lru_cache(maxsize=1024)
def _fields(cls: Any) -> list[tuple[str, Any, bool]]:
    """Returns the name and type of each field, and whether it is required."""
    try:
        try:
            hints = typing.get_type_hints(cls)
        except NameError:  # a local class may refer to itself
            hints = typing.get_type_hints(cls, localns={cls.__name__: cls})
    except (NameError, TypeError) as error:
        advice = "define its types at the top level of a module" if isinstance(error, NameError) else "Python 3.9 needs Optional, not |"
        raise TypeError(f"cannot read the annotations of {cls.__name__}: {error}; {advice}") from None
    if dataclasses.is_dataclass(cls):
        return [(f.name, hints[f.name], f.default is f.default_factory is dataclasses.MISSING) for f in dataclasses.fields(cls) if f.init]
    # __required_keys__ overlooks NotRequired in a postponed annotation.
    return [(n, hint, n in cls.__required_keys__ and "NotRequired[" not in str(cls.__annotations__[n])) for n, hint in hints.items()]


def _is_model(cls: object) -> bool:
    return hasattr(cls, "model_validate_json")


def _from_model(cls: Any, value: object, path: str) -> Any:
    try:
        model = cls.model_validate_json(json.dumps(value))  # a strict model takes a string as a date only from JSON
    except ValueError as error:
        raise ValueError(_problems(error, path)) from None
    if isinstance(value, dict) and not model.model_fields_set:  # which knows aliases and extra fields
        _expect_a_field(list(cls.model_fields), value, path)
    return model


def _problems(error: ValueError, path: str) -> str:
    if not isinstance(error, getattr(sys.modules.get("pydantic"), "ValidationError", ())):
        return f"{path}: {error}"
    return "; ".join(f"{'.'.join(map(str, (path, *one['loc'])))}: {one['msg']}" for one in cast(Any, error).errors()[:10])
