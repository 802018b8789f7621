"""Finds the values of the user's modules that a function may use. A worker imports the files, and would miss changes."""

from __future__ import annotations

import enum
import sys
import types
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any

from ._modules import find_own_modules
from ._pickling import DEFINITION_TYPES, HashingPickler, References, Sink
from ._variables import SourceVariables, read_variables
from ._warnings import warn
from ._worker.marea_pool_watch import read_cell

# The objects of these packages are mere data. Others, such as models and clients, are left to the file that creates them.
DATA_PACKAGES = {"__main__", "argparse", "builtins", "collections", "datetime", "decimal", "fractions", "functools"}
DATA_PACKAGES |= {"dateutil", "numpy", "pandas", "pathlib", "pickle", "pyarrow", "types", "uuid", "zoneinfo"}
UNKNOWN_SOURCE = SourceVariables({}, set(), set())


class DataHasher(HashingPickler):
    """Hashes a value, and raises if it has an object that is no mere data."""

    def __init__(self, sink: Sink, references: References, modules: Collection[str]) -> None:
        super().__init__(sink, references)
        self.modules = modules

    def identify_object(self, value: Any) -> Any:
        module = str(type(value).__module__)
        is_data = module in self.modules or module.partition(".")[0] in DATA_PACKAGES
        # The pickles of pandas name compiled functions.
        is_data = is_data or type(value).__name__ == "cython_function_or_method"
        if not (is_data or isinstance(value, (type, enum.Enum)) or "<locals>" in type(value).__qualname__):
            raise TypeError(f"{module} has no mere data")


class ValueCollector:
    """Follows the names in the function's code through the user's modules."""

    def __init__(self, references: References) -> None:
        self.references = references
        self.files: dict[str, Path] = {}
        # The modules whose files and imports are known.
        self.searched: set[str] = set()
        self.sources: dict[str, SourceVariables] = {}
        self.classes: dict[int, type] = {}
        self.visited: set[tuple[int, str]] = set()
        # The module or class, the name, and the value.
        self.values: list[tuple[Any, str, Any]] = []
        # The place and the hash of each value.
        self.digests: list[tuple[str, str, str]] = []

    def collect(self) -> None:
        references = self.references
        before = None
        while before != (sizes := (len(references.names), len(references.modules), len(references.verdicts))):
            before = sizes
            self.add_modules()
            for definition, is_sent in list(references.verdicts.values()):
                if not is_sent:
                    self.add_definition(definition)
            modules = [sys.modules[name] for name in sorted(self.files) if name in sys.modules]
            for owner in [*modules, *self.classes.values()]:
                for name in sorted(references.names.intersection(vars(owner))):
                    self.add_variable(owner, name)
        self.digests.sort()

    def add_modules(self) -> None:
        modules = self.references.modules
        for name in list(sys.modules):
            package, _, last = name.rpartition(".")
            if package in self.files and last in self.references.names:
                modules.add(name)
        for name, path in find_own_modules(modules - self.searched).items():
            if name not in self.files:
                self.files[name] = path
                self.sources[name] = read_variables(path.read_bytes())
        modules.update(self.files)
        self.searched.update(modules)

    def add_definition(self, definition: Any) -> None:
        """Adds the names in a function or a class that workers get from its file."""
        if (id(definition), "") in self.visited or getattr(definition, "__module__", None) not in self.files:
            return
        self.visited.add((id(definition), ""))
        if isinstance(definition, types.FunctionType):
            self.references.add_code(definition.__code__)
        elif isinstance(definition, type) and not isinstance(definition, enum.EnumMeta):
            self.classes[id(definition)] = definition
        for part in list_inner_definitions(definition):
            self.add_definition(part)

    def add_variable(self, owner: Any, name: str) -> None:
        if (id(owner), name) in self.visited or name.startswith("__"):
            return
        self.visited.add((id(owner), name))
        value = vars(owner)[name]
        is_class = isinstance(owner, type)
        module = owner.__module__ if is_class else owner.__name__
        source = UNKNOWN_SOURCE if is_class else self.sources[module]
        if isinstance(value, DEFINITION_TYPES) and value.__module__ == module:
            self.add_definition(value)
        elif is_class and hasattr(value, "__get__") and not isinstance(value, types.FunctionType):
            return
        elif not (self.references.is_on_cluster and name in source.located) and (digest := self.hash_data(value)):
            self.values.append((owner, name, value))
            self.digests.append((f"{module}:{owner.__qualname__}" if is_class else module, name, digest))
        elif name in source.literals:
            message = f"`{name}` has changed since {module} was imported, but the workers see what its file gives it"
            warn(f"{message}; pass the value as an argument")

    def hash_data(self, value: Any) -> str | None:
        sink = Sink()
        verdicts = self.references.verdicts.copy()
        generators = self.references.generators.copy()
        try:
            DataHasher(sink, self.references, self.files).dump(value)
        except Exception:  # noqa: BLE001
            # The value stays here, so its classes do, too.
            self.references.verdicts = verdicts
            self.references.generators = generators
            for part in [type(value), *(list_inner_definitions(value) if callable(value) else ())]:
                self.add_definition(part)
            return None
        return sink.hash.hexdigest()


def list_inner_definitions(definition: Any) -> Iterator[Any]:
    """Returns the bases and the methods of a class, or the function within a decorator."""
    members = [*definition.__bases__, *vars(definition).values()] if isinstance(definition, type) else [definition]
    for member in members:
        inner = [getattr(member, name, None) for name in ("__func__", "fget", "func", "__wrapped__")]
        inner += map(read_cell, member.__closure__ or ()) if isinstance(member, types.FunctionType) else ()
        yield from (part for part in [member, *inner] if isinstance(part, DEFINITION_TYPES))
