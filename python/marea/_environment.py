"""Finds the arguments of the script and the variables that it has set, and decides which of them a function may read.

Local workers inherit the environment, so only hashes of its values are written anywhere.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import sys
import types
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path

from ._pickling import References
from ._variables import IMPORTED_ENVIRONMENT, list_names, walk_instructions
from ._warnings import warn

ARGUMENT_READERS = {"argv", "parse_args", "parse_known_args", "parse_intermixed_args", "parse_known_intermixed_args"}
VARIABLE_READERS = ("environ", "environb", "getenv", "getenvb")
# With these, a function hands on the whole environment.
ENVIRONMENT_USERS = {"subprocess", "system", "popen", "expandvars", "create_subprocess_exec", "create_subprocess_shell"}
# Python, Jupyter and libraries set these, or Marea follows them itself. They count only if the code names them.
INCIDENTAL_VARIABLES = re.compile(
    r"(MAREA|KMP|PYDEVD|PYTEST|XDG)_.*|.*_(NUM|MAX|MAXIMUM)_THREADS|(GIT_)?PAGER|CLICOLOR(_FORCE)?|FORCE_COLOR|TERM"
    r"|MPLBACKEND|LC_CTYPE|(PYTHON)?PATH|CUDA_(VISIBLE_DEVICES|MODULE_LOADING)"
)


@dataclass(frozen=True)
class ScriptState:
    """The state of the script's process that its workers see."""

    arguments: list[str]
    reads_arguments: bool
    # Hashes of the values that the function may read, by their names for people.
    used: dict[str, str]
    # Hashes of the other variables that the script has set. Only installed code can read them.
    unused: dict[str, str]
    # The names of the variables among `used`.
    used_variables: Collection[str]


def read_script_state(references: References, sources: Mapping[str, bytes], passed: Collection[str]) -> ScriptState:
    """Takes the sources of the user's modules, and the variables of `set=` and `secret=`."""
    code = set(references.code)
    for source in [source for name, source in sources.items() if name not in sys.modules]:
        # The function imports this module itself, and may use any part of it.
        with contextlib.suppress(SyntaxError, ValueError):
            code.add(compile(source, "", "exec", dont_inherit=True))
    names = references.names.union(*map(list_names, code))
    used, unused = split_variables(code, names | references.modules, sources, passed)
    if references.is_on_cluster:
        # The time zone travels as a setting.
        used.pop("TZ", None)
        if used:
            listed = ", ".join(sorted(used))
            warn(f"the script has set {listed} in os.environ, but a cluster gets only `set=` and `secret=`")
        used = {}
        unused = {}
    hashes = {f'`os.environ["{name}"]`': digest for name, digest in used.items()}
    arguments = list_arguments()
    reads_arguments = not names.isdisjoint(ARGUMENT_READERS)
    if reads_arguments:
        hashes["`sys.argv`"] = hash_text(repr(arguments))
    is_sent = reads_arguments or not references.is_on_cluster
    return ScriptState(arguments if is_sent else arguments[:1], reads_arguments, hashes, unused, set(used))


def list_arguments() -> list[str]:
    # The arguments of a kernel differ at each start, and mean nothing to the notebook.
    return sys.argv[:1] if "ipykernel_launcher" in "".join(sys.argv[:1]) else list(sys.argv)


def split_variables(
    code: set[types.CodeType], names: set[str], sources: Mapping[str, bytes], passed: Collection[str]
) -> tuple[dict[str, str], dict[str, str]]:
    """Returns hashes of the variables that the script has changed: those that the code may read, and the others."""
    reads_any = not names.isdisjoint(ENVIRONMENT_USERS) or any(map(computes_variable_name, code))
    first = read_first_environment()
    earlier = IMPORTED_ENVIRONMENT if first is None else first
    used = {}
    unused: dict[str, str] = {}
    for name in {*os.environ, *earlier}.difference(passed):
        value = os.environ.get(name)
        is_changed = value != earlier.get(name)
        # Without the first environment, any variable may have been set before this package was imported.
        if not is_changed and first is not None:
            continue
        quoted = [os.fsencode(f"{quote}{name}{quote}") for quote in "\"'"]
        if name in names or any(text in source for text in quoted for source in sources.values()):
            used[name] = hash_text(repr((name, value)))
        elif is_changed and not INCIDENTAL_VARIABLES.fullmatch(name):
            # Any function may depend on the time zone without naming it.
            (used if reads_any or name == "TZ" else unused)[name] = hash_text(repr((name, value)))
    return used, unused


def read_earlier_environment() -> dict[str, str]:
    """Returns the earliest environment of this process that is known."""
    first = read_first_environment()
    return IMPORTED_ENVIRONMENT if first is None else first


def read_first_environment() -> dict[str, str] | None:
    """Returns the environment with which this process has started. Only Linux shows it."""
    try:
        entries = os.fsdecode(Path("/proc/self/environ").read_bytes()).split("\0")
    except OSError:
        return None
    return {name: value for name, sign, value in [entry.partition("=") for entry in reversed(entries)] if sign}


def computes_variable_name(code: types.CodeType) -> bool:
    """Returns true if some code uses the environment other than with a literal name, as in `os.getenv("NAME")`."""
    if list_names(code).isdisjoint(VARIABLE_READERS):
        return False
    steps = [step for step in walk_instructions(code) if step.opname != "PUSH_NULL" and step.argval != "get"]
    for reader, name, following in zip(steps, steps[1:], steps[2:] + steps[-1:]):
        is_complete = following.opname.startswith(("BINARY_SUBSCR", "CALL", "PRECALL")) or following.argrepr == "[]"
        is_literal = name.opname == "LOAD_CONST" and (is_complete or following.opname == "LOAD_CONST")
        if reader.argval in VARIABLE_READERS and not is_literal:
            return True
    return False


def hash_text(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]
