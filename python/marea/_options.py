"""Turns keyword arguments into the options of `marea run`. The program validates them."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping

# These options end without a result or replace the status on standard output.
UNSUPPORTED_OPTIONS = ("detach", "dry_run", "export", "output", "stream", "work")


def build_flags(options: Mapping[str, object]) -> list[str]:
    """Returns each option as `--flag=value`, so that a value may begin with a dash. Skips None and False."""
    flags = []
    for name, value in options.items():
        if value is None or value is False:
            continue
        if name in UNSUPPORTED_OPTIONS:
            raise ValueError(f"`{name}` is not supported from Python; use the `marea` program for it")
        flag = "--" + name.rstrip("_").replace("_", "-")
        if value is True:
            flags.append(flag)
        else:
            flags += [f"{flag}={text}" for text in format_option(name, value)]
    return flags


def format_option(name: str, value: object) -> list[str]:
    if isinstance(value, Mapping):
        format_entry = format_grid_values if name == "grid" else format_value
        return [f"{key}={format_entry(entry)}" for key, entry in value.items()]
    if isinstance(value, range):
        if value.step != 1 or not value:
            raise ValueError(f"`{name}` expects a range with step 1 that is not empty, but got {value!r}")
        return [f"{value[0]}..{value[-1]}"]
    return [format_value(entry) for entry in list_values(value)]


def list_values(value: object) -> list[object]:
    if isinstance(value, (set, frozenset)):
        # The order of a set changes between processes, which would reorder the pieces.
        return sorted(value)
    return list(value) if isinstance(value, Iterable) and not isinstance(value, (str, bytes)) else [value]


def format_value(value: object) -> str:
    if isinstance(value, (bytes, os.PathLike)):
        return os.fsdecode(value)
    if isinstance(value, bool):
        return str(value).lower()
    return "" if value is None else str(value)


def format_grid_values(values: object) -> str:
    if isinstance(values, range) and values and values.step == 1 and values.start >= 0:
        return f"{values[0]}..{values[-1]}"
    texts = [escape_grid_value(format_value(value)) for value in list_values(values)]
    if not texts:
        raise ValueError("each name in `grid` needs at least one value")
    return ",".join(texts)


def escape_grid_value(text: str) -> str:
    text = text.replace("\\", "\\\\").replace(",", "\\,")
    return text.replace("..", "\\..", 1)
