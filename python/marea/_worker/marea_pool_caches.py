"""Shows Marea that a call uses a file which `functools.cache` has kept from an earlier call.

A file counts for all later items of its worker, unless its path has a value of the item that opened it. So a hit opens
such files of its miss again.
"""

from __future__ import annotations

import contextlib
import contextvars
import functools
import json
import os
import sys
import types
from collections.abc import Callable, Iterable
from typing import Any

STANDARD_FOLDER = os.path.dirname(os.__file__) + os.sep
# A miss of a `FileCache` takes three frames instead of one, and Python's limit is 1,000.
MIN_RECURSION_LIMIT = 3000
create_lru_cache = functools.lru_cache


def is_own_file(path: str) -> bool:
    return not (path.startswith((STANDARD_FOLDER, "<frozen")) or "/site-packages/" in path or "/dist-packages/" in path)


def select_named(paths: Iterable[str], labels: list[str]) -> set[str]:
    """Returns the paths that have a value of the items with these labels."""
    values: list[object] = []
    for label in labels:
        try:
            values += json.loads(label) if label.startswith("[") else [label]
        except ValueError:
            values.append(label)
    texts = [os.path.splitext(os.path.basename(str(value).rstrip("/")))[0] for value in values]
    return {path for path in paths if any(text in path for text in texts)}


class FileTracker:
    """Collects the data files that Python opens for reading."""

    def __init__(self, folder: str, is_shared: bool) -> None:
        self.folder = folder
        # True if several items use the process at the same time.
        self.is_shared = is_shared
        self.is_enabled = False
        self.is_listening = False
        self.labels: list[str] = []
        # Each of these sets gets every opened file, by the identities of the sets.
        self.collectors: dict[int, set[str]] = {}
        self.reopened: set[str] = set()
        self.reopened_by_call: contextvars.ContextVar[set[str]] = contextvars.ContextVar("reopened")

    def listen(self) -> None:
        """Starts to collect. That slows down functions such as `copy.deepcopy`, so it waits for a sign of a cache."""

        def note_event(event: str, arguments: tuple[Any, ...]) -> None:
            if event == "open" and not isinstance(arguments[0], int) and not arguments[2] & os.O_WRONLY:
                with contextlib.suppress(OSError, TypeError, ValueError):
                    path = os.path.abspath(os.fsdecode(arguments[0]))
                    if not path.endswith((".py", ".pyc")) and not path.startswith((self.folder, "/dev/", "/proc/")):
                        self.collect([path])

        if self.is_enabled and not self.is_listening:
            self.is_listening = True
            sys.addaudithook(note_event)

    def enable(self) -> None:
        """Gives the user's functions a `FileCache` from now on."""

        @functools.wraps(create_lru_cache)
        def lru_cache(maxsize: Any = 128, typed: bool = False) -> Any:
            if callable(maxsize):
                return self.create_cache(maxsize, 128, typed)
            return lambda function: self.create_cache(function, maxsize, typed)

        self.is_enabled = True
        functools.lru_cache = lru_cache

    def create_cache(self, function: Callable[..., Any], maxsize: int | None, typed: bool) -> Any:
        code = getattr(function, "__code__", None)
        # A recursive function would become much slower.
        if code is None or not is_own_file(code.co_filename) or code.co_name in code.co_names + code.co_freevars:
            return create_lru_cache(maxsize, typed)(function)
        sys.setrecursionlimit(max(sys.getrecursionlimit(), MIN_RECURSION_LIMIT))
        return FileCache(self, function, maxsize, typed)

    def start_call(self, labels: list[str]) -> None:
        self.labels = labels
        self.reopened = set()
        if self.is_shared:
            self.reopened_by_call.set(self.reopened)

    def collect(self, paths: Iterable[str]) -> None:
        for collector in list(self.collectors.values()):
            collector.update(paths)

    def reopen(self, paths: set[str]) -> None:
        self.collect(paths)
        reopened = self.reopened_by_call.get(self.reopened)
        for path in paths - reopened:
            reopened.add(path)
            with contextlib.suppress(OSError):
                os.close(os.open(path, os.O_RDONLY | os.O_NONBLOCK))


class FileCache:
    """Replaces a function with `lru_cache`, and keeps the files of each miss next to its result."""

    def __init__(self, tracker: FileTracker, function: Callable[..., Any], maxsize: int | None, typed: bool) -> None:
        def compute(*arguments: Any, **keywords: Any) -> tuple[Any, set[str]]:
            tracker.listen()
            paths: set[str] = set()
            tracker.collectors[id(paths)] = paths
            try:
                result = function(*arguments, **keywords)
            finally:
                del tracker.collectors[id(paths)]
            if paths and not tracker.is_shared:
                paths = select_named(paths.copy(), tracker.labels) | (paths & tracker.reopened)
            tracker.reopened_by_call.get(tracker.reopened).update(paths)
            return result, paths

        functools.update_wrapper(self, function)
        self._tracker = tracker
        self._cached = create_lru_cache(maxsize, typed)(compute)
        self.cache_info = self._cached.cache_info
        self.cache_clear = self._cached.cache_clear
        self.cache_parameters = lambda: {"maxsize": maxsize, "typed": typed}

    def __call__(self, /, *arguments: Any, **keywords: Any) -> Any:
        result, paths = self._cached(*arguments, **keywords)
        if paths:
            self._tracker.reopen(paths)
        return result

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        return self if instance is None else types.MethodType(self, instance)

    def __reduce__(self) -> str:
        return str(vars(self)["__qualname__"])
