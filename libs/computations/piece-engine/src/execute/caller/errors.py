"""Errors of the caller, and reports of those of the user's code."""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from contextlib import AbstractContextManager
    from typing import Any

STANDARD_FOLDER = os.path.dirname(os.__file__)
OWN_FILE = sys._getframe().f_code.co_filename
# Beginnings of the files whose frames say nothing about the user's code.
HIDDEN_FILES = (OWN_FILE, "<frozen importlib", os.path.join(STANDARD_FOLDER, "asyncio", "base_events.py"))
POOL_FILE = "/marea_pool_worker.py"


class SetupError(Exception):
    """The function cannot be called for any piece. The arguments are a message and a hint."""


class ConversionError(Exception):
    """A value does not fit the annotation of its parameter."""


def describe_error(error: BaseException) -> str:
    try:
        message = str(error).strip().partition("\n")[0]
    except Exception:  # noqa: BLE001
        message = ""
    return f"{type(error).__name__}: {message}" if message else type(error).__name__


def format_traceback(error: BaseException, imports: AbstractContextManager[None]) -> bytes:
    with imports:
        import traceback

        report = traceback.TracebackException.from_exception(error)
        for part in walk_causes(report):
            part.stack[:] = [frame for frame in part.stack if is_shown(frame.filename)]
        return "".join(report.format()).encode("utf-8", "backslashreplace")


def is_shown(file: str) -> bool:
    return not file.startswith(HIDDEN_FILES) and not file.endswith(POOL_FILE)


def walk_causes(report: Any) -> Iterator[Any]:
    while report is not None:
        yield report
        report = report.__cause__ or report.__context__
