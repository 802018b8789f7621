"""Notices what works in a plain loop or in one process per piece, but goes wrong in a process that many pieces share."""

from __future__ import annotations

import os
import re
import sys

from .replies import warn_once

TYPE_CHECKING = False
if TYPE_CHECKING:
    import ast
    from types import ModuleType
    from typing import Any

SEEDERS = ("seed", "manual_seed", "set_seed", "seed_everything", "default_rng", "RandomState", "Random")
# Further calls are not examined, because that takes longer than a short call.
EXAMINED_CALLS = 5


class MistakeFinder:
    """Examines the process after each call."""

    def __init__(self, file: str, source: bytes, module: ModuleType, out: str) -> None:
        self.file = file
        self.module = module
        self.real_out = os.path.realpath(out)
        self.out = out
        self.calls_left = EXAMINED_CALLS
        self.seeded_states = read_random_states(module) if seeds_only_at_top(source) else None

    def examine(self, folders: list[str]) -> None:
        """Takes the folders for the files of the call that has just ended."""
        if folders:
            close_log_files(tuple(folder + os.sep for folder in folders))
        if self.calls_left <= 0:
            return
        self.calls_left -= 1
        if self.seeded_states is not None and self.seeded_states != read_random_states(self.module):
            warn_once(
                f"{self.file} sets a random seed when it loads, so all workers draw the same numbers; "
                "set the seed in the function, from the value of the piece"
            )
        if folders and has_open_file(tuple(self.real_out + folder[len(self.out) :] + os.sep for folder in folders)):
            warn_once("the function has left a file in `out` open, and what it writes there later is lost; close it")


def seeds_only_at_top(source: bytes) -> bool:
    if not re.search(b"|".join(name.encode() + rb"\s*\(" for name in SEEDERS), source):
        return False
    import ast

    definitions = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
    body = [node for node in ast.parse(source).body if "__name__" not in ast.dump(getattr(node, "test", ast.Pass()))]
    seeding = [node for node in body if any(map(is_seeding, ast.walk(node)))]
    return bool(seeding) and not any(isinstance(node, definitions) for node in seeding)


def is_seeding(node: ast.AST) -> bool:
    function = getattr(node, "func", None)
    name = getattr(function, "attr", None) or getattr(function, "id", None)
    return name in SEEDERS and bool(getattr(node, "args", None) or getattr(node, "keywords", None))


def read_random_states(module: ModuleType) -> list[str]:
    """Returns the states of the generators that the file may have seeded."""
    modules: dict[str, Any] = sys.modules
    states = [modules["torch"].get_rng_state().tolist()] if hasattr(modules.get("torch"), "get_rng_state") else []
    own = [value for value in vars(module).values() if type(value).__module__.startswith(("random", "numpy.random"))]
    for generator in [modules.get("random"), modules.get("numpy.random"), *own]:
        read = getattr(generator, "getstate", None) or getattr(generator, "get_state", None)
        states.append(read() if read else getattr(getattr(generator, "bit_generator", None), "state", None))
    return [repr(state) for state in states]


def close_log_files(folders: tuple[str, ...]) -> None:
    """Removes the handlers that write into these folders. Otherwise `basicConfig` would ignore the next piece's file."""
    logging: Any = sys.modules.get("logging")
    loggers = [logging.root, *logging.root.manager.loggerDict.values()] if hasattr(logging, "root") else []
    for logger in loggers:
        for handler in getattr(logger, "handlers", [])[:]:
            if str(getattr(handler, "baseFilename", "")).startswith(folders):
                logger.removeHandler(handler)
                handler.close()


def has_open_file(folders: tuple[str, ...]) -> bool:
    """Returns true if this process has a file open in one of these folders. Only Linux shows that."""
    for name in os.listdir("/proc/self/fd") if os.path.isdir("/proc/self/fd") else []:
        try:
            if os.readlink(f"/proc/self/fd/{name}").startswith(folders):
                return True
        except OSError:
            # That was the descriptor of the listing.
            continue
    return False
