"""Finds the user's own modules that a function needs, as opposed to installed ones."""

from __future__ import annotations

import ast
import importlib.util
import os
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

STANDARD_FOLDER = Path(os.__file__).parent


def is_standard(path: Path) -> bool:
    return STANDARD_FOLDER in (path, *path.parents) or path.suffix == ".zip"


def is_installed(path: Path) -> bool:
    return is_standard(path) or any(part in ("site-packages", "dist-packages") for part in path.parts)


def list_import_folders(with_packages: bool) -> list[str]:
    """Returns the folders in which this process looks for modules, and a new one may not."""
    folders = [Path(os.path.abspath(folder)) for folder in sys.path]
    return [str(folder) for folder in folders if not (is_standard(folder) if with_packages else is_installed(folder))]


def find_own_modules(names: Iterable[str]) -> dict[str, Path]:
    """Returns the files of these modules and of those that they import, by the names of the modules."""
    files: dict[str, Path] = {}
    pending = sorted(names)
    seen = set()
    while pending:
        wanted = pending.pop()
        if wanted in seen:
            continue
        seen.add(wanted)
        for name, path in locate_module(wanted):
            if name not in files:
                files[name] = path
                pending += list_imported(name, path)
    return files


def locate_module(name: str) -> Iterator[tuple[str, Path]]:
    """Returns the files of a module and of its packages, if they are the user's own. Imports nothing."""
    top, *parts = name.split(".")
    try:
        spec = None if top in ("__main__", "marea", "") else importlib.util.find_spec(top)
    except (ImportError, ValueError, AttributeError):
        return
    places = [*(spec.submodule_search_locations or [os.path.splitext(spec.origin or "")[0]])] if spec else []
    for place in [Path(place) for place in places if os.path.isabs(place) and not is_installed(Path(place))]:
        for depth in range(len(parts) + 1):
            path = place.joinpath(*parts[:depth])
            files = [file for file in (path / "__init__.py", Path(f"{path}.py")) if file.is_file()]
            yield from [(".".join([top, *parts[:depth]]), file) for file in files[:1]]


def list_imported(name: str, path: Path) -> Iterator[str]:
    try:
        tree = ast.parse(path.read_bytes())
    except (SyntaxError, ValueError):
        return
    package = name.split(".") if path.name == "__init__.py" else name.split(".")[:-1]
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = package[: len(package) + 1 - node.level] if node.level else []
            yield from (".".join([*base, *filter(None, [node.module]), alias.name]) for alias in node.names)
