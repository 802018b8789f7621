"""Turns dictionaries and DataFrames into the rows of a run."""

from __future__ import annotations

import json
import math
import os
from collections.abc import Iterable, Mapping
from typing import Any

from ._errors import Error

# Types of the gaps of pandas, apart from NaN.
MISSING_TYPES = ("NAType", "NaTType")


def is_table(rows: object) -> bool:
    """Returns true unless the value of `rows=` names a file."""
    is_path = isinstance(rows, (str, bytes, os.PathLike))
    has_path = isinstance(rows, (list, tuple)) and any(isinstance(row, (str, bytes, os.PathLike)) for row in rows[:1])
    return rows is not None and not is_path and not has_path


def list_records(table: Any) -> list[dict[str, Any]]:
    """Returns the rows of dictionaries, of a dictionary of columns, or of a table of pandas, Polars or Arrow."""
    if isinstance(table, (str, os.PathLike)):
        raise Error("`rows` expects dictionaries or a DataFrame, not a file; load it with pandas, or use marea.run")
    if hasattr(table, "reset_index") and hasattr(table, "columns"):
        is_named = any(name is not None and name not in table.columns for name in table.index.names)
        table = table.reset_index() if is_named else table
        if not table.columns.is_unique:
            raise Error("`rows` has two columns of the same name; rename one")
        table = table.to_dict("records")
    elif hasattr(table, "to_dicts") or hasattr(table, "to_pylist"):
        table = table.to_dicts() if hasattr(table, "to_dicts") else table.to_pylist()
    elif isinstance(table, Mapping):
        columns = [column for column in table.values() if hasattr(column, "__len__") and not isinstance(column, str)]
        if len(columns) < len(table) or len(set(map(len, columns))) > 1:
            raise Error("`rows` expects a list of dictionaries, or a dictionary of columns of the same length")
        table = [dict(zip(table, cells)) for cells in zip(*columns)]
    records = []
    for index, row in enumerate(table):
        if not isinstance(row, Mapping) or not row:
            kind = "empty" if isinstance(row, Mapping) else f"a {type(row).__name__}"
            raise Error(f"`rows` expects dictionaries or a DataFrame, but row {index} is {kind}")
        records.append(
            {str(name): None if type(cell).__name__ in MISSING_TYPES else cell for name, cell in row.items()}
        )
    return records


def simplify_cell(value: object) -> object:
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    for method in ("isoformat", "tolist"):
        if hasattr(value, method):
            return getattr(value, method)()
    if type(value).__name__ in ("Decimal", "UUID"):
        return str(value)
    raise TypeError(f"expected a path or a type that JSON can hold, but got {type(value).__name__}")


def encode_json(value: object, subject: str) -> str:
    try:
        return json.dumps(value, ensure_ascii=False, default=simplify_cell)
    except (TypeError, ValueError) as error:
        raise Error(f"cannot send {subject}: {error}") from None


def is_nan(cell: object) -> bool:
    return isinstance(cell, float) and math.isnan(cell)


def encode_json_lines(records: Iterable[Mapping[str, Any]]) -> bytes:
    """Returns the rows for a command, in which NaN is an empty cell."""
    rows = ({name: None if is_nan(cell) else cell for name, cell in record.items()} for record in records)
    lines = (encode_json(row, f"row {index}") + "\n" for index, row in enumerate(rows))
    return "".join(lines).encode("utf-8", "backslashreplace")


def encode_csv_row(cells: Iterable[str]) -> bytes:
    # For bytes that are not UTF-8, `backslashreplace` writes the escapes of JSON.
    return (",".join('"' + cell.replace('"', '""') + '"' for cell in cells) + "\n").encode("utf-8", "backslashreplace")
