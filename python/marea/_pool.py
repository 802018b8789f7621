"""`marea.Pool`: sends any function and any items to the workers as pickles, and loads their results."""

from __future__ import annotations

import functools
import importlib.util
import re
import sys
import threading
import types
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ._errors import Error
from ._map import derive_name, refuse_reserved
from ._options import format_value
from ._run import Run, refuse_recursion
from ._worker.marea_pool_worker import FOLDER_VARIABLE, mark_result

if TYPE_CHECKING:
    from ._staging import StagedJob

# Functions of the same name share a run, which cannot start twice at the same time.
run_locks: dict[str, threading.Lock] = {}


class Pool:
    """Calls a function for each item, on this computer or with `image=` on a cluster, and keeps the results.

    The function may be one of a notebook, a lambda, a closure or a `partial`. It travels by cloudpickle, as do the items
    and the results. A result is reused, also by another process, if the item, the function, and the code and values that
    it refers to are the same.

    `processes` is the number of workers. `options` are those of `marea.map`, such as `image=`, `requirements=`, `batch=`,
    `concurrency=` and `name=`.

    Loading a result runs code that its worker has chosen, so use only images, packages and clusters that you trust.
    """

    def __init__(self, processes: int | None = None, **options: object) -> None:
        refuse_recursion()
        refuse_reserved("marea.Pool", options)
        for option in sorted({"initializer", "initargs", "maxtasksperchild"}.intersection(options)):
            raise TypeError(f"marea.Pool does not take `{option}`; to prepare once per worker, use functools.cache")
        if isinstance(processes, int) and processes < 1:
            raise ValueError("the number of processes must be at least 1")
        if importlib.util.find_spec("cloudpickle") is None:
            raise Error("marea.Pool needs the package cloudpickle; install it with `pip install cloudpickle`")
        self._options = {"workers": processes, **options}
        self._is_closed = False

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

    def close(self) -> None:
        """Refuses further calls. Workers run only during a call, so none is left to end."""
        self._is_closed = True

    terminate = close

    def join(self) -> None:
        """Returns at once."""

    def __enter__(self) -> Pool:  # noqa: PYI034
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _run(
        self, function: Callable[..., Any], items: list[Any], is_star: bool, own: Mapping[str, object]
    ) -> list[Any]:
        # These need cloudpickle, which the rest of the package does not.
        from ._staging import CLUSTER_FOLDER, WORKER_FILE, Calling, create_folder, stage_job

        if self._is_closed:
            raise ValueError("the pool is closed")
        if not callable(function):
            raise TypeError(f"expected a function, but got {type(function).__name__}")
        refuse_reserved("marea.Pool", own)
        options = {**self._options, **own}
        name = format_value(options.pop("name", None)) or derive_name(f"pool-{name_function(function)}")
        image = format_value(options.get("image"))
        check_image(image)
        calling = Calling(is_star, options.get("batch") is not None, bool(image), bool(options.get("requirements")))
        if calling.is_star and calling.is_batch and len(set(map(len, items))) > 1:
            raise ValueError("with `batch`, all items of starmap need the same number of arguments")
        if not items:
            return []
        with run_locks.setdefault(name, threading.Lock()), create_folder() as folder:
            job = stage_job(folder, function, items, calling)
            file = f"{CLUSTER_FOLDER}/{WORKER_FILE.name}" if image else WORKER_FILE
            options.update(call=f"{file}:call", rows="-", attach=folder if image else None)
            run = Run(name, options, {FOLDER_VARIABLE: str(folder)})
            try:
                run.execute(
                    [], job.table, lambda rows: load_results(run, job, [row["state"] == "done" for row in rows])
                )
            except KeyboardInterrupt:
                # Otherwise the task would carry on.
                if image:
                    run.program.execute(["stop", name, *run.location])
                raise
            return load_results(run, job, [True] * len(items))


def name_function(function: Callable[..., Any]) -> str:
    """Returns the name of a function; for a lambda, that of the first function that it calls."""
    while isinstance(function, functools.partial):
        function = function.func
    if isinstance(function, types.FunctionType) and function.__name__ == "<lambda>":
        names = function.__code__.co_names
        return next((name for name in names if callable(function.__globals__.get(name))), "lambda")
    return getattr(function, "__name__", type(function).__name__)


def check_image(image: str) -> None:
    """Refuses an image whose name shows another Python, before anything is sent. The workers check any other."""
    named = re.search(r"(?:^|/)python:(\d+\.\d+)", image)
    own = "{}.{}".format(*sys.version_info)
    if named and named[1] != own:
        raise Error(
            f"this is Python {own}, but the image {image} has Python {named[1]}; code that is pickled needs the same "
            f"version, so use an image such as python:{own}-slim"
        )


def load_results(run: Run, job: StagedJob, is_done: Sequence[bool]) -> list[Any]:
    """Returns the result of each item, and None for those that are not done."""
    from ._pickling import ResultUnpickler

    replaced = Error(f"another start of the run `{run.name}` has replaced its results; give each its own `name=`")
    if len(is_done) != len(job.values):
        raise replaced
    results: list[Any] = [None] * len(job.values)
    with run.open_output() as output:
        for index in [index for index, done in enumerate(is_done) if done]:
            mark = mark_result(job.values[index])
            if output.read(len(mark)) != mark:
                raise replaced
            try:
                results[index] = ResultUnpickler(output, job.definitions.__getitem__).load()
            except Exception as error:
                raise Error(f"cannot load the result of item {index}: {type(error).__name__}: {error}") from error
    return results
