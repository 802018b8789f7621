"""`marea.map`: sends items to a Python function as the rows of a run, and reads its results."""

from __future__ import annotations

import hashlib
import inspect
import json
import os
import re
import sys
from collections.abc import Callable, Iterable, Mapping
from itertools import chain
from pathlib import Path
from typing import Any

from ._errors import Error
from ._options import format_option, list_values
from ._run import Run

# The program's limits.
MAX_ROW_BYTES = 64 * 1024
MAX_NAME_CHARACTERS = 52
# These options would change the pieces, or the output that carries the results.
RESERVED_OPTIONS = ("batch", "call", "chunks", "each", "from_", "grid", "lines", "range", "rows", "shell", "split")


def map(
    function: Callable[..., Any] | str, items: Iterable[Any], name: str | None = None, **options: object
) -> list[Any]:
    """Calls `function` for each item, in parallel, and returns the results in order.

    `function` is defined at the top level of a file, or named as "FILE.py:FUNCTION". Each worker loads that file once.
    Items and results travel as JSON, so tuples and arrays arrive as lists, and keys as strings. A path arrives as a
    string unless the parameter is annotated as `Path`. An item has at most 64 KiB.

    The same call again runs only the items that failed, are new, or have read a file that has changed. `name`
    identifies the run, and defaults to the function's name. `options` are those of `run`, such as `workers=4`.

    Raises `PiecesFailed`, which has the successful results, if the function raises for any item.
    """
    for option in RESERVED_OPTIONS:
        if option in options:
            raise TypeError(f"marea.map does not take `{option}`; use marea.run for it")
    target = function if isinstance(function, str) else locate_function(function)
    items = list(items)
    if not items:
        return []
    paths = [list_files(item) for item in items]
    variables = [*format_option("set", options.get("set") or []), "MAREA_CALL_JSON=1"]
    if getattr(function, "__module__", "") == "__main__" and sys.argv[1:]:
        variables.append(f"MAREA_CALL_ARGUMENTS={json.dumps(sys.argv[1:])}")
    options.update(call=target, rows="-", set=variables)
    if options.get("image"):
        options["input"] = [*list_values(options.get("input") or []), *dict.fromkeys(chain(*paths))]
    run = Run(name or derive_name(target), options)
    cells = [describe_files(own) for own in paths]
    if any(cells) and not options.get("image"):
        # The program follows an item's files by itself. A cell stays only where an earlier result has it in its id.
        earlier = list_earlier_cells(run)
        cells = [cell if cell in earlier else "" for cell in cells]
    table = b"item,path\n" + b"".join(encode_row(index, item, cells[index]) for index, item in enumerate(items))
    rows = run.execute([], table, read_result)
    if len(rows) != len(items):
        raise Error(f"expected {len(items)} results, but got {len(rows)}; give concurrent runs different names")
    return [read_result(row) for row in rows]


def locate_function(function: Callable[..., Any]) -> str:
    """Returns "FILE.py:FUNCTION", or raises if a worker could not load the function by that name."""
    name = getattr(function, "__qualname__", "")
    module = sys.modules.get(getattr(function, "__module__", ""))
    file = getattr(module, "__file__", None) or ""
    advice = "define it with `def` at the top level of a .py file"
    if name.endswith("<lambda>"):
        raise Error(f"workers cannot load a lambda; {advice}")
    if "<locals>" in name:
        raise Error(f"workers cannot load `{name}`, because it is inside another function; {advice}")
    if not name.isidentifier() or inspect.ismethod(function):
        raise Error(f"workers cannot load {function!r}, because it is not a plain function; {advice}")
    if not os.path.isfile(file) or not (file.endswith(".py") or function.__module__ == "__main__"):
        raise Error(f"workers cannot load `{name}`, because it has no source file, as in a notebook; {advice}")
    path = Path(os.path.realpath(os.path.dirname(file)), os.path.basename(file))
    # A relative path is also valid on a cluster.
    return f"{path.relative_to(Path.cwd()) if Path.cwd() in path.parents else path}:{name}"


def derive_name(target: str) -> str:
    name = re.sub(r"[^A-Za-z0-9_.-]", "-", target.rpartition(":")[2])
    return re.sub(r"^[^A-Za-z]+", "", name)[:MAX_NAME_CHARACTERS].rstrip("_.-") or "map"


def list_files(item: object) -> list[str]:
    """Returns the files that an item names, also within its lists and dictionaries."""
    if isinstance(item, (str, os.PathLike)):
        return [os.fsdecode(item)] if os.path.isfile(item) else []
    parts = item.values() if isinstance(item, Mapping) else item if isinstance(item, (list, tuple)) else ()
    return [path for part in parts for path in list_files(part)]


def describe_files(paths: list[str]) -> str:
    """Returns a cell that makes the piece run again when one of its files changes. Marea follows a single path."""
    if len(paths) <= 1:
        return "".join(paths)
    states = [(state.st_size, state.st_mtime_ns) for state in [os.stat(path) for path in paths]]
    return hashlib.sha256(repr(states).encode()).hexdigest()[:16]


def list_earlier_cells(run: Run) -> set[str]:
    try:
        return {row.get("path") or "" for row in run.fetch_rows()}
    except Error:
        return set()


def encode_row(index: int, item: object, path: str) -> bytes:
    try:
        text = json.dumps(item, ensure_ascii=False, default=simplify_item)
    except (TypeError, ValueError) as error:
        raise Error(f"cannot send item {index}: {error}") from None
    # For bytes that are not UTF-8, `backslashreplace` writes the escapes of JSON.
    row = ",".join('"' + cell.replace('"', '""') + '"' for cell in (text, path)).encode("utf-8", "backslashreplace")
    if len(row) >= MAX_ROW_BYTES:
        raise Error(f"item {index} has {len(row)} bytes, but the limit is 64 KiB; pass the path of a file instead")
    return row + b"\n"


def simplify_item(value: object) -> object:
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if hasattr(value, "tolist"):
        return value.tolist()
    raise TypeError(f"expected a path or a type that JSON can hold, but got {type(value).__name__}")


def read_result(row: Mapping[str, Any]) -> Any:
    # The worker adds `exact` if strict JSON cannot hold the result, as with NaN.
    if row.get("exact") is not None:
        return json.loads(row["exact"])
    if "result" not in row:
        raise Error(f"the table has no result for item {row['index']}; write large results to a parameter `out`")
    return row["result"]
