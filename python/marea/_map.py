"""`marea.map`: sends items to a Python function as the rows of a run, and reads its results."""

from __future__ import annotations

import hashlib
import inspect
import json
import os
import re
import sys
import warnings
from collections.abc import Callable, Iterable, Mapping
from itertools import chain
from pathlib import Path
from typing import Any

from ._errors import Error
from ._options import format_option, list_values
from ._run import Run
from ._tables import encode_csv_row, encode_json, list_records
from ._variables import find_changed_variables, list_reachable_globals

# The program's limits.
MAX_ROW_BYTES = 64 * 1024
MAX_NAME_CHARACTERS = 52
# These options would change the pieces, or the output that carries the results.
RESERVED_OPTIONS = {
    "call",
    "chunks",
    "each",
    "from_",
    "grid",
    "group_by",
    "lines",
    "once",
    "range",
    "rows",
    "shell",
    "split",
}
JSON_SCALARS = {type(None), bool, int, float, str}


def map(
    function: Callable[..., Any] | str,
    items: Iterable[Any] | None = None,
    name: str | None = None,
    *,
    rows: object = None,
    **options: object,
) -> list[Any]:
    """Calls `function` for each item, in parallel, and returns the results in order.

    `function` is defined at the top level of a file, or named as "FILE.py:FUNCTION". Each worker loads that file once.
    Items and results travel as JSON, so tuples and arrays arrive as lists, and keys as strings, with a warning; `Pool`
    keeps all types. A path arrives as a string unless the parameter is annotated as `Path`. An item has at most 64 KiB.

    Instead of `items`, `rows` takes dictionaries or a DataFrame, whose columns become keyword arguments.

    The same call again runs only the items that failed, are new, or have read a file that has changed. `name`
    identifies the run, and defaults to the function's name. `options` are those of `run`, such as `workers=4`.

    Raises `PiecesFailed`, which has the successful results, if the function raises for any item.
    """
    refuse_reserved("marea.map", options)
    if (items is None) == (rows is None):
        raise TypeError("marea.map takes either items or `rows`")
    target = function if isinstance(function, str) else locate_function(function)
    if hasattr(items, "columns"):
        warnings.warn("the items of a DataFrame are its columns; to map its rows, pass it as `rows=`", stacklevel=2)
    items = list_records(rows) if items is None else list(items)
    if not items:
        return []
    paths = [list_files(item) for item in items]
    variables = [*format_option("set", options.get("set") or []), f"MAREA_CALL_JSON={1 if rows is None else 'columns'}"]
    options.update(call=target, rows="-", set=variables + describe_script(function))
    environment = send_changed_variables(function, options)
    if options.get("image"):
        # The program sends each other file with the piece that names it.
        unusual = [path for path in dict.fromkeys(chain(*paths)) if not is_plain_path(path)]
        options["input"] = [*list_values(options.get("input") or []), *unusual]
    run = Run(name or derive_name(target), options, environment)
    table = encode_items(items, paths, run) if rows is None else encode_rows(items)
    warn_about_items(function, ([item] if rows is None else item.values() for item in items))
    run.execute([], table, read_results)
    results = read_results(run.fetch_rows())
    if len(results) != len(items):
        raise Error(f"expected {len(items)} results, but got {len(results)}; give concurrent runs different names")
    return results


def refuse_reserved(taker: str, options: Mapping[str, object]) -> None:
    for option in sorted(RESERVED_OPTIONS.intersection(options)):
        raise TypeError(f"{taker} does not take `{option}`; use marea.run for it")


def describe_script(function: Callable[..., Any] | str) -> list[str]:
    """Returns a variable with the arguments of a script that maps its own function."""
    is_script = not isinstance(function, str) and function.__module__ == "__main__"
    return [f"MAREA_CALL_ARGUMENTS={json.dumps(sys.argv[1:])}"] if is_script and sys.argv[1:] else []


def send_changed_variables(function: Callable[..., Any] | str, options: dict[str, Any]) -> dict[str, str]:
    """Passes the variables of the function's file that have changed. They may have keys, so they travel as a secret."""
    if isinstance(function, str):
        return {}
    module = sys.modules[function.__module__]
    source = Path(module.__file__ or "").read_bytes()
    changed = find_changed_variables(module, source, list_reachable_globals(function, module))
    if not changed:
        return {}
    text = json.dumps(changed)
    options["secret"] = [*list_values(options.get("secret") or []), "MAREA_CALL_VARIABLES"]
    options["set"].append(f"MAREA_CALL_VARIABLES_HASH={hashlib.sha256(text.encode()).hexdigest()[:16]}")
    return {"MAREA_CALL_VARIABLES": text}


def locate_function(function: Callable[..., Any]) -> str:
    """Returns "FILE.py:FUNCTION", or raises if a worker could not load the function by that name."""
    name = getattr(function, "__qualname__", "")
    module = sys.modules.get(getattr(function, "__module__", ""))
    file = getattr(module, "__file__", None) or ""
    advice = "use marea.Pool, or define it with `def` at the top level of a .py file"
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


def is_plain_path(path: str) -> bool:
    """Returns true for a relative path below the working folder that is neither hidden nor reached through a link."""
    is_shown = not os.path.isabs(path) and not any(part.startswith(".") for part in Path(path).parts)
    return is_shown and os.path.realpath(path) == os.path.abspath(path)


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


def encode_items(items: list[Any], paths: list[list[str]], run: Run) -> bytes:
    cells = [""] * len(items) if run.options.get("image") else [describe_files(own) for own in paths]
    if any(cells):
        # The program follows an item's files by itself. A cell stays only where an earlier result has it in its id.
        earlier = list_earlier_cells(run)
        cells = [cell if cell in earlier else "" for cell in cells]
    rows = [encode_row(index, [encode_json(item, f"item {index}"), cells[index]]) for index, item in enumerate(items)]
    return b"item,path\n" + b"".join(rows)


def encode_rows(records: list[dict[str, Any]]) -> bytes:
    """Returns a table with JSON in each cell, or nothing for a missing key."""
    columns = list(dict.fromkeys(chain(*records)))
    rows = [
        encode_row(index, [encode_json(record[name], f"row {index}") if name in record else "" for name in columns])
        for index, record in enumerate(records)
    ]
    return encode_csv_row(columns) + b"".join(rows)


def encode_row(index: int, cells: list[str]) -> bytes:
    row = encode_csv_row(cells)
    if len(row) > MAX_ROW_BYTES:
        raise Error(
            f"item {index} has {len(row)} bytes, but the limit is 64 KiB; use marea.Pool, or the path of a file"
        )
    return row


def warn_about_items(function: Callable[..., Any] | str, arguments: Iterable[Iterable[Any]]) -> None:
    """Takes the arguments of each call."""
    # The worker turns a text into a path again if its parameter asks for that.
    takes_paths = isinstance(function, str) or "Path" in repr(getattr(function, "__annotations__", ""))
    for index, values in enumerate(arguments):
        for value in values:
            changed = None if takes_paths and isinstance(value, os.PathLike) else find_changed_type(value)
            if changed:
                warn_about_type(f"item {index}", changed)
                return


def find_changed_type(value: Any) -> str | None:
    """Returns the first type in a value that is another one after JSON."""
    if type(value) is dict:
        keys = (f"a key of the type {type(key).__name__}" for key in value if type(key) is not str)
        return next(keys, None) or find_changed_type(list(value.values()))
    if type(value) is list:
        return next((changed for part in value for changed in [find_changed_type(part)] if changed), None)
    return None if type(value) in JSON_SCALARS else f"the type {type(value).__name__}"


def warn_about_type(subject: str, changed: str) -> None:
    message = f"{subject} has {changed}, which marea.map changes because it travels as JSON; marea.Pool keeps all types"
    warnings.warn(message, stacklevel=4)


def read_results(rows: list[dict[str, Any]]) -> list[Any]:
    outputs = [select_fields(row) for row in rows]
    for index, fields in [(index, fields) for index, fields in enumerate(outputs) if fields.get("changed")][:1]:
        warn_about_type(f"the result of item {index}", fields["changed"])
    return [read_result(index, outputs[index]) if row["state"] == "done" else None for index, row in enumerate(rows)]


def select_fields(row: dict[str, Any]) -> dict[str, Any]:
    """Returns the fields of an output. They come last, and have a prefix if a column of `rows` has their name."""
    names = list(row)
    return {name.rpartition(".")[2]: row[name] for name in names[names.index("output") + 1 :]}


def read_result(index: int, fields: Mapping[str, Any]) -> Any:
    # The worker adds `exact` if strict JSON cannot hold the result, as with NaN.
    if fields.get("exact") is not None:
        return json.loads(fields["exact"])
    if "result" not in fields:
        raise Error(f"the table has no result for item {index}; write large results to a parameter `out`")
    return fields["result"]
