"""`marea.Pool`: sends any function and any items to the workers as pickles, and loads their results."""

from __future__ import annotations

import importlib.util
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

from ._errors import Error
from ._map import refuse_reserved
from ._run import refuse_recursion

# These need cloudpickle, which the rest of the package does not.
if TYPE_CHECKING:
    from ._pool_start import PoolStart
    from ._result_iterator import ResultIterator


class Pool:
    """Calls a function for each item, on this computer or with `image=` on a cluster, and keeps the results.

    The function may be one of a notebook, a lambda, a closure or a `partial`. It travels by cloudpickle, as do the items
    and the results. A result is reused, also by another process, if the item, the function, and the code and values that
    it refers to are the same.

    `processes` is the number of workers. Each calls `initializer(*initargs)` before its first item. `options` are those
    of `marea.map`, such as `image=`, `requirements=`, `batch=`, `concurrency=` and `name=`.

    Loading a result runs code that its worker has chosen, so use only images, packages and clusters that you trust.
    """

    _initializer: Callable[..., object] | None = None
    _initargs: tuple[Any, ...] = ()
    _iterators: tuple[ResultIterator, ...] = ()

    def __init__(
        self,
        processes: int | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        **options: object,
    ) -> None:
        refuse_recursion()
        refuse_reserved("marea.Pool", options)
        if "maxtasksperchild" in options:
            raise TypeError("marea.Pool does not take `maxtasksperchild`")
        if initializer is not None and not callable(initializer):
            raise TypeError(f"expected a function as the initializer, but got {type(initializer).__name__}")
        if isinstance(processes, int) and processes < 1:
            raise ValueError("the number of processes must be at least 1")
        if importlib.util.find_spec("cloudpickle") is None:
            raise Error("marea.Pool needs the package cloudpickle; install it with `pip install cloudpickle`")
        self._options = {"workers": processes, **options}
        self._is_closed = False
        self._initializer = initializer
        self._initargs = tuple(initargs)

    def map(
        self, func: Callable[..., Any], iterable: Iterable[Any], chunksize: int | None = None, **options: object
    ) -> list[Any]:
        """Returns `[func(item) for item in iterable]`. With `batch=N`, `func` gets a list of items and returns a list.

        `options` replace those of the pool for this call. `chunksize` has no effect.

        Raises `PiecesFailed`, which has the successful results, if the function raises for any item.
        """
        return self._run(func, list(iterable), False, options)

    def starmap(
        self,
        func: Callable[..., Any],
        iterable: Iterable[Iterable[Any]],
        chunksize: int | None = None,
        **options: object,
    ) -> list[Any]:
        """Returns `[func(*item) for item in iterable]`, like `map`. With `batch=N`, each parameter gets a list."""
        return self._run(func, [tuple(item) for item in iterable], True, options)

    def imap(
        self, func: Callable[..., Any], iterable: Iterable[Any], chunksize: int | None = None, **options: object
    ) -> ResultIterator:
        """Starts the calls like `map`, and returns an iterator that yields each result in order, once it is there.

        It raises `PiecesFailed` at the position of a failed item, and can go on after that.
        """
        return self._iterate(self._prepare(func, list(iterable), False, options), is_ordered=True)

    def imap_unordered(
        self, func: Callable[..., Any], iterable: Iterable[Any], chunksize: int | None = None, **options: object
    ) -> ResultIterator:
        """Like `imap`, but a result does not wait for those of earlier items."""
        return self._iterate(self._prepare(func, list(iterable), False, options), is_ordered=False)

    def close(self) -> None:
        """Refuses further calls. Those of `imap` and `imap_unordered` carry on."""
        self._is_closed = True

    def terminate(self) -> None:
        """Refuses further calls, and stops those of `imap` and `imap_unordered`. Finished items keep their results."""
        self.close()
        for iterator in self._iterators:
            iterator.stop()
        self.join()

    def join(self) -> None:
        """Waits for the calls of `imap` and `imap_unordered`."""
        for iterator in self._iterators:
            iterator.wait()

    def __enter__(self) -> Pool:  # noqa: PYI034
        return self

    def __exit__(self, *_: object) -> None:
        self.terminate()

    def __getstate__(self) -> dict[str, Any]:
        # A function may refer to its pool. Without an initializer, the pickle is that of the options alone.
        state = {"_options": self._options, "_is_closed": self._is_closed}
        return {**state, "_initializer": self._initializer, "_initargs": self._initargs} if self._initializer else state

    def _prepare(
        self, function: Callable[..., Any], items: list[Any], is_star: bool, own: Mapping[str, object]
    ) -> PoolStart | None:
        from ._pool_start import prepare_start

        if self._is_closed:
            raise ValueError("the pool is closed")
        if not callable(function):
            raise TypeError(f"expected a function, but got {type(function).__name__}")
        refuse_reserved("marea.Pool", own)
        return prepare_start(function, self._initializer, self._initargs, items, is_star, {**self._options, **own})

    def _run(
        self, function: Callable[..., Any], items: list[Any], is_star: bool, own: Mapping[str, object]
    ) -> list[Any]:
        start = self._prepare(function, items, is_star, own)
        return start.collect_results() if start else []

    def _iterate(self, start: PoolStart | None, is_ordered: bool) -> ResultIterator:
        from ._result_iterator import ResultIterator

        iterator = ResultIterator(start, is_ordered)
        self._iterators = (*[other for other in self._iterators if other.is_running], iterator)
        return iterator
