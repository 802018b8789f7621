"""Pickles the items of a pool so that equal ones have equal bytes in every process, and hashes its function.

cloudpickle's bytes differ between two kernels: they have the file name of a cell, line numbers, random ids of classes,
and the order of sets. So a function travels as cloudpickle writes it, but counts by a hash without these.
"""

from __future__ import annotations

import dataclasses
import datetime
import enum
import functools
import hashlib
import io
import os
import pickle
import sys
import tempfile
import types
from collections.abc import Callable
from pathlib import Path, PurePath
from typing import Any, BinaryIO

import cloudpickle

from ._variables import list_imports, list_names, list_used_globals
from ._worker.marea_pool_worker import MAX_PICKLE_BYTES, MODULE_NAME, PROTOCOL, SCALARS

# A larger pickle is a file. The values of a piece on a cluster may have 4 KiB on average.
MAX_INLINE_BYTES = 1536
# An item with at most this many parts may be a tuple of arguments, which other items share.
MAX_PARTS = 32
CACHED_FUNCTION: type[Any] = type(functools.lru_cache()(len))
DEFINITION_TYPES = (type, types.FunctionType, CACHED_FUNCTION)
CODE_FIELDS = ("code", "consts", "names", "varnames", "freevars", "cellvars", "name", "flags", "exceptiontable")
CODE_FIELDS += ("argcount", "posonlyargcount", "kwonlyargcount")  # type: ignore[assignment]
# Attributes of classes that depend on their place in a file, or that Python fills when it needs them.
INCIDENTAL_ATTRIBUTES = ("__dict__", "__weakref__", "__doc__", "__slotnames__", "_abc_impl", "__firstlineno__")
INCIDENTAL_ATTRIBUTES += ("__static_attributes__", "__annotat")  # type: ignore[assignment]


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
    """Also sends the functions of a notebook that have `lru_cache` or `cached_property`."""

    def reducer_override(self, value: Any) -> Any:
        if type(value) is CACHED_FUNCTION and travels_by_value(value):
            settings = getattr(value, "cache_parameters", lambda: {"maxsize": value.cache_info().maxsize})()
            return (lambda function, settings: functools.lru_cache(**settings)(function)), (value.__wrapped__, settings)
        if type(value) is functools.cached_property:
            return functools.cached_property, (value.func,), {"attrname": value.attrname}
        return super().reducer_override(value)


def travels_by_value(definition: Any) -> bool:
    """Returns true for a function or a class that workers cannot import."""
    if type(definition) is CACHED_FUNCTION:
        return definition.__module__ == "__main__" or "<" in definition.__qualname__
    if getattr(definition, "__module__", None) == "builtins":
        return False
    return cloudpickle.Pickler(io.BytesIO()).reducer_override(definition) is not NotImplemented


class References:
    """The definitions and modules that a function and its items refer to."""

    def __init__(self) -> None:
        # The functions and classes that travel with the function, by their hashes.
        self.definitions: dict[bytes, Any] = {}
        self.modules: set[str] = set()
        # The variables and attributes that their code names.
        self.names: set[str] = set()
        # Names of the variables that are generators of random numbers.
        self.generators: set[str] = set()
        self.digests: dict[int, bytes] = {}
        self.verdicts: dict[int, tuple[Any, bool]] = {}

    def is_sent(self, definition: Any) -> bool:
        if id(definition) not in self.verdicts:
            self.verdicts[id(definition)] = (definition, travels_by_value(definition))
            self.modules.add(getattr(definition, "__module__", None) or "")
        return self.verdicts[id(definition)][1]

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
        for definition, is_sent in list(self.verdicts.values()):
            if is_sent and isinstance(definition, type):
                self.register(definition)

    def hash_value(self, value: object) -> bytes:
        sink = Sink()
        HashingPickler(sink, self).dump(value)
        return sink.hash.digest()


class StablePickler(FunctionPickler):
    """Writes equal strings and sets alike, whatever their identity and order."""

    def __init__(self, file: Any, references: References) -> None:
        super().__init__(file, PROTOCOL)
        self.references = references
        self.strings: dict[str, str] = {}
        self.sets: dict[int, SortedSet] = {}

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

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, types.CodeType):
            return list, ([getattr(value, f"co_{field}", None) for field in CODE_FIELDS],)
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
        self.references.names.update(list_names(code))
        scope = definition.__globals__
        values = [(name, scope[name]) for name in sorted(list_used_globals(code)) if name in scope]
        values += [(name, read_cell(cell)) for name, cell in zip(code.co_freevars, definition.__closure__ or ())]
        self.references.generators.update(name for name, value in values if is_generator(value))
        return [
            code,
            values,
            definition.__defaults__,
            definition.__kwdefaults__,
            vars(definition),
            describe_interface(definition),
        ]


def describe_interface(definition: Any) -> list[Any]:
    """Returns the docstring and the annotations, which some libraries turn into prompts and schemas."""
    text = definition.__doc__
    try:
        annotations = dict(definition.__annotations__)
    except (AttributeError, NameError):
        annotations = {}
    # A dataclass gets one with the addresses of its defaults.
    return [None if isinstance(text, str) and text.startswith(f"{definition.__name__}(") else text, annotations]


def read_cell(cell: Any) -> Any:
    try:
        return cell.cell_contents
    except ValueError:
        return None


def is_generator(value: object) -> bool:
    kind = type(value)
    return kind.__name__ in ("Random", "RandomState", "Generator") and "random" in kind.__module__


class ItemPickler(StablePickler):
    """Writes only the hashes of definitions, and the names of the parts that are files."""

    def __init__(self, file: Any, references: References, parts: dict[int, tuple[str, int]]) -> None:
        super().__init__(file, references)
        self.parts = parts

    def persistent_id(self, value: Any) -> Any:
        return self.parts.get(id(value)) or super().persistent_id(value)

    def identify_object(self, value: Any) -> Any:
        is_definition = isinstance(value, DEFINITION_TYPES) and self.references.is_sent(value)
        return self.references.register(value) if is_definition else None


class ItemWriter:
    """Pickles items. Large ones and their large parts become files, which are named by their content."""

    def __init__(self, folder: Path, references: References) -> None:
        self.folder = folder
        self.references = references
        # The objects that are files, by their identities.
        self.written: dict[int, tuple[Any, str]] = {}

    def write_item(self, item: Any) -> tuple[bytes, list[str]]:
        """Returns a short pickle, and the names of the files that it refers to."""
        data = self.pickle_inline(item, {})
        if data is not None:
            return data, []
        values = item.values() if type(item) is dict else item if type(item) in (tuple, list) else ()
        parts: dict[int, tuple[str, int]] = {}
        for part in values if len(values) <= MAX_PARTS else ():
            if id(part) not in parts and (id(part) in self.written or self.pickle_inline(part, {}) is None):
                parts[id(part)] = (self.write_file(part), len(parts))
        data = self.pickle_inline(item, parts) if parts else None
        if data is None:
            parts = {id(item): (self.write_file(item), 0)}
            data = self.pickle_inline(item, parts)
        return data or b"", [name for name, _ in parts.values()]

    def pickle_inline(self, value: Any, parts: dict[int, tuple[str, int]]) -> bytes | None:
        if type(value) in SCALARS and not parts:
            data = pickle.dumps(value, PROTOCOL) if sys.getsizeof(value) <= 4 * MAX_INLINE_BYTES else None
            return data if data and len(data) <= MAX_INLINE_BYTES else None
        output = io.BytesIO()
        try:
            ItemPickler(Sink(output, MAX_INLINE_BYTES), self.references, parts).dump(value)
        except TooLarge:
            return None
        return output.getvalue()

    def write_file(self, value: Any) -> str:
        if id(value) not in self.written:
            with tempfile.NamedTemporaryFile(dir=self.folder, delete=False) as file:
                sink = Sink(file, MAX_PICKLE_BYTES)
                ItemPickler(sink, self.references, {}).dump(value)
            name = sink.hash.hexdigest()[:32]
            os.replace(file.name, self.folder / name)
            self.written[id(value)] = (value, name)
        return self.written[id(value)][1]


class ResultUnpickler(pickle.Unpickler):
    """Gives results the classes of this process."""

    def __init__(self, file: BinaryIO, find_definition: Callable[[bytes], Any]) -> None:
        super().__init__(file)
        self.find_definition = find_definition

    def find_class(self, module: str, name: str) -> Any:
        is_own = (module, name) == (MODULE_NAME, "find_definition")
        return self.find_definition if is_own else super().find_class(module, name)
