"""Pickles values so that equal ones have equal bytes in every process, and hashes the function of a pool.

cloudpickle's bytes differ between two kernels: they have the file name of a cell, line numbers, random ids of classes,
and the order of sets. So a function travels as cloudpickle writes it, but counts by a hash without these.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import enum
import functools
import hashlib
import io
import numbers
import os
import pickle
import sys
import types
import typing
import uuid
from pathlib import PurePath
from typing import Any

import cloudpickle

from ._shared_state import find_mapped_file, reduce_mapped_array, reduce_process_state
from ._variables import list_imports, list_names, list_used_globals
from ._worker.marea_pool_watch import is_generator, read_cell
from ._worker.marea_pool_worker import PROTOCOL, SCALARS

CACHED_FUNCTION: type[Any] = type(functools.lru_cache()(len))
DEFINITION_TYPES = (type, types.FunctionType, CACHED_FUNCTION)
CODE_FIELDS = ("code", "consts", "names", "varnames", "freevars", "cellvars", "name", "flags", "exceptiontable")
CODE_FIELDS += ("argcount", "posonlyargcount", "kwonlyargcount")  # type: ignore[assignment]
# Attributes of classes that depend on their place in a file, or that Python fills when it needs them.
INCIDENTAL_ATTRIBUTES: tuple[str, ...] = (
    "__dict__",
    "__weakref__",
    "__doc__",
    "__slotnames__",
    "_abc_impl",
    "__firstlineno__",
)
INCIDENTAL_ATTRIBUTES += ("__static_attributes__", "__annotat")
# pydantic derives these from the fields of a model. They have addresses, and the variables around the class.
INCIDENTAL_ATTRIBUTES += (
    "__pydantic_core_schema__",
    "__pydantic_validator__",
    "__pydantic_serializer__",
    "__pydantic_parent_namespace__",
    "__pydantic_setattr_handlers__",
)
# The members of a set are ordered by this much of their pickles.
MAX_MEMBER_BYTES = 1 << 16


class TooLarge(Exception):
    """A pickle has exceeded the limit of its sink."""


class Sink:
    """Takes a pickle up to a limit, and hashes it."""

    def __init__(self, file: Any = None, limit: float = float("inf")) -> None:
        self.file = file
        self.room = limit
        self.hash = hashlib.sha256()

    def write(self, data: Any) -> None:
        data = data.raw() if isinstance(data, pickle.PickleBuffer) else data
        self.room -= len(data)
        if self.room < 0:
            raise TooLarge
        self.hash.update(data)
        if self.file is not None:
            self.file.write(data)


class SortedSet:
    """Stands for a set in a pickle."""

    def __init__(self, members: set[Any] | frozenset[Any]) -> None:
        self.members = members

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self.members), (sorted(self.members, key=describe_member),)


def describe_member(value: Any) -> str:
    """Returns a text that orders the members of a set alike in every process. It is empty if there is none."""
    if isinstance(value, (*SCALARS, enum.Enum, PurePath, datetime.date)):
        return f"{type(value).__name__} {value!r}"
    if isinstance(value, (tuple, frozenset)):
        parts = list(map(describe_member, value))
    elif hasattr(value, "__dataclass_fields__") and value.__dataclass_params__.frozen:
        parts = [describe_member(getattr(value, field.name)) for field in dataclasses.fields(value)]
    else:
        return ""
    return f"{type(value).__name__} {sorted(parts) if isinstance(value, frozenset) else parts}" if all(parts) else ""


class FunctionPickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Also sends functions with `lru_cache` or `cached_property`, and refers to state that a copy would not share."""

    def __init__(self, file: Any, references: References) -> None:
        super().__init__(file, PROTOCOL)
        self.references = references

    def reducer_override(self, value: Any) -> Any:
        # Within a worker, a `FileCache` has replaced the cached function.
        if (type(value) is CACHED_FUNCTION or type(value).__name__ == "FileCache") and is_local(value):
            settings = getattr(value, "cache_parameters", lambda: {"maxsize": value.cache_info().maxsize})()
            return (lambda function, settings: functools.lru_cache(**settings)(function)), (value.__wrapped__, settings)
        if type(value) is functools.cached_property:
            return functools.cached_property, (value.func,), {"attrname": value.attrname}
        if type(value) is typing.NewType and value.__module__ == "__main__":
            return typing.NewType, (value.__name__, value.__supertype__)
        if type(value).__name__ in ("ParamSpec", "TypeVarTuple") and not is_importable(value):
            return type(value), (value.__name__,)
        if reduced := reduce_process_state(value):
            return reduced
        if is_generator(value):
            self.references.generators[id(value)] = value
        elif (whole := find_mapped_file(value)) is not None:
            is_shared = bool(whole.filename) and os.path.exists(whole.filename) and not self.references.is_on_cluster
            (self.references.shared_maps if is_shared else self.references.copied_maps)[id(whole)] = whole
            if is_shared:
                return reduce_mapped_array(value, whole)
        return super().reducer_override(value)


def is_local(function: Any) -> bool:
    return function.__module__ == "__main__" or "<" in function.__qualname__


def travels_by_value(definition: Any) -> bool:
    """Returns true for a function or a class that workers cannot import."""
    if type(definition) is CACHED_FUNCTION:
        return is_local(definition)
    if getattr(definition, "__module__", None) == "builtins":
        return False
    return cloudpickle.Pickler(io.BytesIO()).reducer_override(definition) is not NotImplemented


class References:
    """The definitions and modules that a function and its items refer to."""

    def __init__(self, is_on_cluster: bool) -> None:
        self.is_on_cluster = is_on_cluster
        # The functions and classes that travel with the function, by their hashes.
        self.definitions: dict[bytes, Any] = {}
        self.modules: set[str] = set()
        # The variables and attributes that their code names.
        self.names: set[str] = set()
        # The code that calls may run, and the variables that the sent code refers to.
        self.code: set[types.CodeType] = set()
        self.variables: dict[tuple[str, int], Any] = {}
        # Generators of random numbers, and the memmaps that calls may write to, by their identities.
        self.generators: dict[int, Any] = {}
        self.shared_maps: dict[int, Any] = {}
        self.copied_maps: dict[int, Any] = {}
        self.digests: dict[int, bytes] = {}
        self.verdicts: dict[int, tuple[Any, bool]] = {}

    def is_sent(self, definition: Any) -> bool:
        if id(definition) not in self.verdicts:
            self.verdicts[id(definition)] = (definition, travels_by_value(definition))
            self.modules.add(getattr(definition, "__module__", None) or "")
        return self.verdicts[id(definition)][1]

    def list_sent(self) -> list[Any]:
        return [definition for definition, is_sent in self.verdicts.values() if is_sent]

    def add_code(self, code: types.CodeType) -> None:
        self.code.add(code)
        self.names.update(list_names(code))

    def register(self, definition: Any) -> bytes:
        """Has a definition travel with the function, and returns its hash."""
        if id(definition) not in self.digests:
            digest = self.hash_value(definition)
            # Two classes may look the same, and must still stay apart.
            while self.definitions.setdefault(digest, definition) is not definition:
                digest = hashlib.sha256(digest).digest()
            self.digests[id(definition)] = digest
        return self.digests[id(definition)]

    def register_classes(self) -> None:
        """Registers the classes that were seen, because results may have instances of them."""
        for definition in self.list_sent():
            if isinstance(definition, type):
                self.register(definition)

    def hash_value(self, value: object) -> bytes:
        sink = Sink()
        HashingPickler(sink, self).dump(value)
        return sink.hash.digest()


class StablePickler(FunctionPickler):
    """Writes equal strings and sets alike, whatever their identity and order."""

    def __init__(self, file: Any, references: References) -> None:
        super().__init__(file, references)
        self.strings: dict[str, str] = {}
        self.sets: dict[int, Any] = {}

    def persistent_id(self, value: Any) -> Any:
        kind = type(value)
        if kind is str:
            return self.strings.setdefault(value, value)
        if kind in SCALARS:
            return None
        if (kind is set or kind is frozenset) and all(map(describe_member, value)):
            return self.sets.setdefault(id(value), SortedSet(value))
        if isinstance(value, types.ModuleType):
            self.references.modules.add(value.__name__)
        return self.identify_object(value)

    def identify_object(self, value: Any) -> Any:
        return None


class HashingPickler(StablePickler):
    """Describes code by what it does. Nobody can load these pickles."""

    def persistent_id(self, value: Any) -> Any:
        found = super().persistent_id(value)
        return self.order_set(value) if found is None and type(value) in (set, frozenset) else found

    def order_set(self, members: Any) -> Any:
        """Orders a set whose own order depends on addresses, or on the hashes of texts."""
        if len(members) < 2 or all(map(has_fixed_hash, members)):
            return None
        if id(members) not in self.sets:
            self.sets[id(members)] = [members, [type(members), *sorted(members, key=hash_member)]]
        return self.sets[id(members)][1]

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, types.CodeType):
            return list, ([getattr(value, f"co_{field}", None) for field in CODE_FIELDS],)
        if (description := describe_without_id(value)) is not None:
            return list, ([type(value).__name__],), description
        if not isinstance(value, DEFINITION_TYPES) or not self.references.is_sent(value):
            return super().reducer_override(value)
        # As a state, because a definition may refer to itself.
        return list, ([value.__qualname__],), self.describe_definition(value)

    def describe_definition(self, definition: Any) -> list[Any]:
        if isinstance(definition, type):
            attributes = sorted(
                item for item in vars(definition).items() if not item[0].startswith(INCIDENTAL_ATTRIBUTES)
            )
            return [type(definition), list(definition.__bases__), attributes, describe_interface(definition)]
        if type(definition) is CACHED_FUNCTION:
            return [definition.__wrapped__]
        code = definition.__code__
        self.references.modules.update(list_imports(code))
        self.references.add_code(code)
        scope = definition.__globals__
        values = [(name, scope[name]) for name in sorted(list_used_globals(code)) if name in scope]
        values += [(name, read_cell(cell)) for name, cell in zip(code.co_freevars, definition.__closure__ or ())]
        self.references.variables.update({(name, id(value)): value for name, value in values})
        return [
            code,
            values,
            definition.__defaults__,
            definition.__kwdefaults__,
            vars(definition),
            describe_interface(definition),
        ]


class ShallowPickler(HashingPickler):
    """Describes functions and classes only by their names."""

    def __init__(self, file: Any) -> None:
        super().__init__(file, References(is_on_cluster=False))

    def identify_object(self, value: Any) -> Any:
        return value.__qualname__ if isinstance(value, DEFINITION_TYPES) else None


class MemberPickler(ShallowPickler):
    """Leaves out inner sets of objects, which may lead back to the member."""

    def order_set(self, members: Any) -> Any:
        return len(members)


def has_fixed_hash(value: object) -> bool:
    if isinstance(value, (tuple, frozenset)):
        return all(map(has_fixed_hash, value))
    return isinstance(value, (numbers.Number, datetime.timedelta, uuid.UUID))


def hash_member(value: object) -> bytes:
    sink = Sink(limit=MAX_MEMBER_BYTES)
    with contextlib.suppress(TooLarge):
        MemberPickler(sink).dump(value)
    return sink.hash.digest()


def describe_without_id(value: Any) -> list[Any] | None:
    """Describes an object whose pickle has a random id or an address, and returns None for any other."""
    kind = type(value)
    if kind is typing.TypeVar and not is_importable(value):
        return [value.__name__, value.__bound__, value.__constraints__, value.__covariant__, value.__contravariant__]
    if str(kind.__module__).startswith("pydantic.") and kind.__name__ == "Decorator":
        return [getattr(value, field.name) for field in dataclasses.fields(value) if field.name != "cls_ref"]
    if str(kind.__module__).startswith("numba.") and hasattr(kind, "_reduce_states"):
        return [entry for entry in value._reduce_states().items() if entry[0] != "uuid"]
    return None


def is_importable(value: Any) -> bool:
    module = None if value.__module__ == "__main__" else sys.modules.get(value.__module__)
    return getattr(module, value.__name__, None) is value


def describe_interface(definition: Any) -> list[Any]:
    """Returns the docstring and the annotations, which some libraries turn into prompts and schemas."""
    text = definition.__doc__
    try:
        annotations = dict(definition.__annotations__)
    except (AttributeError, NameError):
        annotations = {}
    # A dataclass gets one with the addresses of its defaults.
    return [None if isinstance(text, str) and text.startswith(f"{definition.__name__}(") else text, annotations]


class ItemPickler(StablePickler):
    """Writes only the hashes of definitions, and the names of the parts that are files."""

    def __init__(self, file: Any, references: References, parts: dict[int, tuple[str, int]]) -> None:
        super().__init__(file, references)
        self.parts = parts

    def persistent_id(self, value: Any) -> Any:
        return self.parts.get(id(value)) or super().persistent_id(value)

    def identify_object(self, value: Any) -> Any:
        is_definition = isinstance(value, DEFINITION_TYPES) and self.references.is_sent(value)
        is_compiled = str(type(value).__module__).startswith("numba.") and callable(value)
        return self.references.register(value) if is_definition or is_compiled else None
