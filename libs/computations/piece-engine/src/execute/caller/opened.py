"""Counts the files that each call opens. Marea sees only those of the whole process, which handles several pieces."""

from __future__ import annotations

import contextvars
import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

# Without concurrent calls, all threads work for the one call, and share the default.
opened: contextvars.ContextVar[dict[bytes, int]] = contextvars.ContextVar("opened", default={})  # noqa: B039


def count_opened_files() -> None:
    def note_event(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open" and not isinstance(arguments[0], int):
            try:
                path = os.fsencode(os.path.abspath(arguments[0]))
            except (OSError, TypeError, ValueError):
                return
            counts = opened.get()
            counts[path] = counts.get(path, 0) + 1

    sys.addaudithook(note_event)


def take_opened_files() -> tuple[bytes, bytes]:
    """Returns the reply with the files of the call that ends."""
    counts = opened.get()
    listing = b"".join(b"%d %b\0" % (count, path) for path, count in counts.copy().items())
    counts.clear()
    return b"U", listing
