"""Reads the arguments and the first environment of the script. The program decides which variables count for reuse."""

from __future__ import annotations

import contextlib
import hashlib
import os
import sys
from collections.abc import Collection, Mapping
from pathlib import Path

from ._variables import IMPORTED_ENVIRONMENT, list_names
from ._warnings import warn

ARGUMENT_READERS = {"argv", "parse_args", "parse_known_args", "parse_intermixed_args", "parse_known_intermixed_args"}


def list_arguments() -> list[str]:
    # The arguments of a kernel differ at each start, and mean nothing to the notebook.
    return sys.argv[:1] if "ipykernel_launcher" in "".join(sys.argv[:1]) else list(sys.argv)


def list_unloaded_names(sources: Mapping[str, bytes]) -> set[str]:
    """Returns the names in those modules that only the function imports. It may use any part of them."""
    names: set[str] = set()
    for module, source in sources.items():
        if module not in sys.modules:
            with contextlib.suppress(SyntaxError, ValueError):
                names.update(list_names(compile(source, "", "exec", dont_inherit=True)))
    return names


def warn_about_unsent_variables(names: set[str], passed: Collection[str]) -> None:
    """Warns if the script has set a variable for a function that runs on a cluster. Takes the names in its code."""
    first = read_first_environment()
    changed = {name for name, value in os.environ.items() if value != first.get(name)}
    unsent = sorted(changed.intersection(names).difference(passed))
    if unsent:
        warn(f"the script has set {', '.join(unsent)} in os.environ, but a cluster gets only `set=` and `secret=`")


def read_first_environment() -> dict[str, str]:
    """Returns the environment at the start of this process on Linux, and elsewhere at the import of this package."""
    try:
        entries = os.fsdecode(Path("/proc/self/environ").read_bytes()).split("\0")
    except OSError:
        return IMPORTED_ENVIRONMENT
    return {name: value for name, sign, value in [entry.partition("=") for entry in reversed(entries)] if sign}


def hash_text(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]
