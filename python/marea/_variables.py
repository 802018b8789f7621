"""Finds the variables of a file that have changed since it was loaded. A worker that loads it would miss the changes."""

from __future__ import annotations

import ast
import dis
import functools
import inspect
import os
import types
import warnings
from collections import Counter
from collections.abc import Collection, Iterator
from itertools import chain
from typing import Any, NamedTuple

# `marea.map` passes the values in one environment variable.
MAX_VALUE_CHARACTERS = 16 * 1024
LITERAL_TYPES = (type(None), bool, int, float, complex, str, bytes, tuple, list, dict, set)
# Code with these names asks for something that differs between computers.
MACHINE_NAMES = {"__file__", "environ", "getenv", "home", "expanduser", "cwd", "getcwd", "resolve", "abspath"}
MACHINE_NAMES |= {"gettempdir", "mkdtemp", "cpu_count", "is_available"}
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef, ast.Lambda)
# The environment at the import of the package.
IMPORTED_ENVIRONMENT = dict(os.environ)


class SourceVariables(NamedTuple):
    """How the source of a file sets its variables."""

    literals: dict[str, Any]
    # Those that it changes under `if __name__ == "__main__":`.
    guarded: set[str]
    # Those that depend on the computer, its environment, or the place of the file.
    located: set[str]


def walk_instructions(code: types.CodeType) -> Iterator[dis.Instruction]:
    yield from dis.get_instructions(code)
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from walk_instructions(constant)


@functools.lru_cache(maxsize=1024)
def list_used_globals(code: types.CodeType) -> frozenset[str]:
    reads = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
    return frozenset(step.argval for step in walk_instructions(code) if step.opname in reads)


@functools.lru_cache(maxsize=1024)
def list_imports(code: types.CodeType) -> frozenset[str]:
    """Returns the modules that some code imports. `from a import b` may import `a.b`."""
    names = set()
    module = ""
    for step in walk_instructions(code):
        if step.opname == "IMPORT_NAME":
            module = step.argval
            names.add(module)
        elif step.opname == "IMPORT_FROM":
            names.add(f"{module}.{step.argval}")
    return frozenset(names)


@functools.lru_cache(maxsize=1024)
def list_names(code: types.CodeType) -> frozenset[str]:
    """Returns the variables and attributes that some code may use, also through `getattr`."""
    inner = [list_names(constant) for constant in code.co_consts if isinstance(constant, types.CodeType)]
    return frozenset(code.co_names).union([text for text in code.co_consts if isinstance(text, str)], *inner)


def list_reachable_globals(function: Any, module: types.ModuleType) -> set[str]:
    """Returns the globals that a function uses, directly or through other definitions of its module."""
    names: set[str] = set()
    pending = [function]
    while pending:
        value = inspect.unwrap(pending.pop())
        value = getattr(value, "__func__", None) or getattr(value, "fget", None) or value
        if isinstance(value, types.FunctionType) and value.__globals__ is vars(module):
            new = list_used_globals(value.__code__) - names
            names |= new
            pending += [vars(module)[name] for name in new if is_own_definition(vars(module).get(name), module)]
        elif isinstance(value, type):
            kinds = (types.FunctionType, staticmethod, classmethod, property)
            pending += [member for member in vars(value).values() if isinstance(member, kinds)]
    return names


def is_own_definition(value: object, module: types.ModuleType) -> bool:
    return callable(value) and getattr(value, "__module__", None) == module.__name__


def read_variables(source: bytes) -> SourceVariables:
    try:
        body = ast.parse(source).body
    except (SyntaxError, ValueError):
        body = []
    guarded = [node for node in body if isinstance(node, ast.If) and "'__main__'" in ast.dump(node.test)]
    located = set(MACHINE_NAMES)
    for node in chain.from_iterable(map(split_assignment, body)):
        if any(getattr(part, "id", getattr(part, "attr", "")) in located for part in walk_scope(node)):
            located.update(list_changed_names(node))
    literals = find_literals([node for node in body if node not in guarded])
    return SourceVariables(literals, {name for node in guarded for name in list_changed_names(node)}, located)


def split_assignment(statement: ast.stmt) -> list[ast.AST]:
    """Returns the pairs of `a, b = 1, 2`, and any other statement whole."""
    sides = [*statement.targets, statement.value] if isinstance(statement, ast.Assign) else []
    parts = [side.elts for side in sides if isinstance(side, ast.Tuple)]
    is_paired = len(parts) == len(sides) and len(set(map(len, parts))) == 1
    return [ast.Tuple(list(pair), ast.Load()) for pair in zip(*parts)] if is_paired else [statement]


def find_changed_variables(module: types.ModuleType, source: bytes, wanted: Collection[str]) -> dict[str, str]:
    """Returns the changed variables among the wanted ones as literals, and warns about those that are none."""
    literals, guarded, _ = read_variables(source)
    assigned = guarded if module.__name__ == "__main__" else set()
    changed = {}
    for name in sorted((assigned | set(literals)) & set(wanted) & set(vars(module))):
        value = vars(module)[name]
        text = write_literal(value)
        if text is not None and (name not in literals or text != write_literal(literals[name])):
            changed[name] = text
        elif text is None and (name in assigned or write_literal(literals[name]) is not None):
            message = (
                f"`{name}` has changed since {module.__file__} was loaded, but the workers see what that file gives it; "
                "pass the value in the items, or use marea.Pool"
            )
            if not isinstance(value, types.ModuleType):
                warnings.warn(message, stacklevel=4)
    return changed


def walk_scope(node: ast.AST) -> Iterator[ast.AST]:
    """Returns a statement and its parts, without those that have variables of their own."""
    yield node
    for child in () if isinstance(node, DEFINITIONS) else ast.iter_child_nodes(node):
        if not isinstance(child, ast.comprehension):
            yield from walk_scope(child)


def list_changed_names(statement: ast.AST) -> Iterator[str]:
    """Returns the variables that a statement assigns, or whose content it may change."""
    for node in walk_scope(statement):
        is_store = isinstance(getattr(node, "ctx", None), ast.Store)
        is_update = isinstance(node, ast.Attribute) and node.attr in ("update", "append", "extend", "add")
        target = getattr(node, "value", node) if is_store or is_update else None
        if isinstance(target, ast.Name):
            yield target.id


def find_literals(body: list[ast.stmt]) -> dict[str, Any]:
    """Returns the variables that get one literal at the top level, and nothing else."""
    counts = Counter(name for node in body for name in list_changed_names(node))
    literals = {}
    for node in body:
        for target in getattr(node, "targets", None) or [getattr(node, "target", None)]:
            if (
                isinstance(node, (ast.Assign, ast.AnnAssign))
                and isinstance(target, ast.Name)
                and counts[target.id] == 1
            ):
                try:
                    literals[target.id] = ast.literal_eval(node.value or "")
                except (ValueError, TypeError, SyntaxError):
                    continue
    return literals


def write_literal(value: object) -> str | None:
    if type(value) not in LITERAL_TYPES:
        return None
    # The order of a set changes between processes.
    text = f"{{{', '.join(sorted(map(repr, value)))}}}" if isinstance(value, set) and value else repr(value)
    try:
        return text if len(text) <= MAX_VALUE_CHARACTERS and ast.literal_eval(text) == value else None
    except (ValueError, TypeError, SyntaxError):
        return None
