"""Lists the variables of the environment that the sent code of a pool names.

The program repeats pieces when such a variable changes. It finds the names in files, but cannot read a pickle.
"""

from __future__ import annotations

import functools
import os
import re
import types
from collections.abc import Collection, Iterable, Iterator
from typing import Any

from ._environment import VARIABLE_READERS
from ._pickling import References

MAX_NAMES = 1000
# Linux limits a variable to 128 KiB, which must hold all names.
MAX_NAME_CHARACTERS = 120
# A longer text or a larger collection in a variable is data.
MAX_TEXT_CHARACTERS = 4096
MAX_MEMBERS = 100
MAX_DEPTH = 3
IDENTIFIER = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
EXPANSION = re.compile(rf"\$\{{?({IDENTIFIER.pattern})")


def list_named_variables(references: References, roots: Iterable[object], excluded: Collection[str]) -> list[str]:
    """Takes the function, and the other values that travel with it. Returns the names in order."""
    values = [*roots, *references.variables.values(), *references.list_sent()]
    texts = {text for code in references.code for text in list_constants(code)}
    for value in values:
        texts.update(list_short_texts(value, references, MAX_DEPTH))

    # For the whole function, because one part may pass a name to another that reads it.
    uses_environment = not references.names.isdisjoint(VARIABLE_READERS) or any(map(is_variable_reader, values))
    names = set()
    for text in texts:
        names.update(EXPANSION.findall(text))
        if IDENTIFIER.fullmatch(text) and (uses_environment or (len(text) >= 2 and text.isupper())):
            names.add(text)

    wanted = [name for name in names if name not in excluded and len(name) <= MAX_NAME_CHARACTERS]
    wanted.sort(key=lambda name: (name not in os.environ, not name.isupper(), name))
    return sorted(wanted[:MAX_NAMES])


def is_variable_reader(value: object) -> bool:
    """Recognizes the environment and its functions under any name, as after `from os import environ as env`."""
    owner = value.__self__ if type(value) is types.MethodType else value
    return any(owner is getattr(os, name) for name in VARIABLE_READERS)


def list_constants(constant: object) -> Iterator[str]:
    if isinstance(constant, (str, bytes)):
        yield os.fsdecode(constant)
    elif isinstance(constant, types.CodeType):
        yield from list_constants(constant.co_consts)
    elif isinstance(constant, (tuple, frozenset)):
        for member in constant:
            yield from list_constants(member)


def list_short_texts(value: Any, references: References, depth: int) -> Iterator[str]:
    if issubclass(type(value), (str, bytes)):
        if len(value) <= MAX_TEXT_CHARACTERS:
            yield os.fsdecode(value)
    elif depth > 0:
        for member in list_members(value, references):
            yield from list_short_texts(member, references, depth - 1)


def list_members(value: Any, references: References) -> list[Any]:
    """Returns the values within a small collection, or within a definition or an object of the script."""
    kind = type(value)
    if issubclass(kind, (tuple, list, set, frozenset)):
        return list(value) if len(value) <= MAX_MEMBERS else []
    if issubclass(kind, dict):
        return [*value, *value.values()] if len(value) <= MAX_MEMBERS else []
    if kind is functools.partial:
        return [value.func, *value.args, *value.keywords.values()]
    if kind is types.MethodType:
        return [value.__self__]
    if kind is types.FunctionType and references.is_known_as_sent(value):
        return [*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()]
    if kind is types.SimpleNamespace or references.is_known_as_sent(value) or references.is_known_as_sent(kind):
        return [member for name, member in getattr(value, "__dict__", {}).items() if not str(name).startswith("__")]
    return []
