"""Shows Marea that a call uses a file which `functools.cache` has kept from an earlier call.

A file counts for all later items of its worker, unless its path has a value of the item that opened it. So a hit opens
such files of its miss again.
"""

from __future__ import annotations

import contextlib
import contextvars
import functools
import os
import sys
import types
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Any

STANDARD_FOLDER = os.path.dirname(os.__file__) + os.sep
# A miss of a `FileCache` takes three frames instead of one, and Python's limit is 1,000.
MIN_RECURSION_LIMIT = 3000
# Limits of the texts by which people and Marea recognize an item.
MAX_TEXTS = 16
MAX_TEXT_BYTES = 300
create_lru_cache = functools.lru_cache


def is_own_file(path: str) -> bool:
    return not (path.startswith((STANDARD_FOLDER, "<frozen")) or "/site-packages/" in path or "/dist-packages/" in path)


def list_texts(value: object, depth: int) -> Iterator[object]:
    if isinstance(value, (str, os.PathLike)):
        yield from [text for text in [os.fsdecode(value)] if len(text) <= MAX_TEXT_BYTES]
    elif type(value) is float or (type(value) is int and value.bit_length() < 64):
        yield value
    elif depth > 0:
        is_record = hasattr(type(value), "__dataclass_fields__") and hasattr(value, "__dict__")
        fields = vars(value) if is_record else value
        parts = fields.values() if isinstance(fields, dict) else fields if isinstance(fields, (tuple, list)) else ()
        for part in islice(parts, MAX_TEXTS):
            yield from list_texts(part, depth - 1)


def select_named(paths: Iterable[str], items: list[Any]) -> set[str]:
    """Returns the paths that have a value of these items."""
    values = [value for item in items for value in islice(list_texts(item, 2), MAX_TEXTS)]
    texts = [os.path.splitext(os.path.basename(str(value).rstrip("/")))[0] for value in values]
    return {path for path in paths if any(text in path for text in texts)}


class CallState:
    """The items of one call, and the kept files that Marea has seen it use."""

    __slots__ = ("findings", "items", "reopened")

    def __init__(self) -> None:
        self.items: list[Any] = []
        self.reopened: set[str] = set()
        # None until the call has ended.
        self.findings: list[tuple[str, str]] | None = None


class FileTracker:
    """Collects the data files that Python opens for reading."""

    def __init__(self, folder: str, is_batch: bool, is_concurrent: bool) -> None:
        self.folder = folder
        self.is_batch = is_batch
        self.is_concurrent = is_concurrent
        self.is_enabled = False
        self.is_listening = False
        # Each of these sets gets every opened file, by the identities of the sets.
        self.collectors: dict[int, set[str]] = {}
        self.latest_call = CallState()
        self.own_call: contextvars.ContextVar[CallState] = contextvars.ContextVar("call")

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

    def add_item(self, item: Any) -> None:
        """Starts a call, unless the item belongs to a batch that has begun."""
        call = self.own_call.get(None) if self.is_concurrent else self.latest_call
        if call is None or not self.is_batch or call.findings is not None or call.reopened:
            call = self.latest_call = CallState()
            if self.is_concurrent:
                self.own_call.set(call)
        call.items.append(item)

    def find_call(self) -> CallState:
        # A thread that a call has started lacks its context.
        return self.own_call.get(self.latest_call)

    def collect(self, paths: Iterable[str]) -> None:
        for collector in list(self.collectors.values()):
            collector.update(paths)

    def reopen(self, paths: set[str]) -> None:
        self.collect(paths)
        reopened = self.find_call().reopened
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
            call = tracker.find_call()
            # A path may have the value of any item that uses the process at the same time.
            if paths and not (tracker.is_batch or tracker.is_concurrent):
                paths = select_named(paths.copy(), call.items) | (paths & call.reopened)
            call.reopened.update(paths)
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
