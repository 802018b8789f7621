"""Prepares a worker like one of `multiprocessing`, and watches its calls.

This extends `marea_pool_worker.py`, which must keep its bytes: where Marea cannot observe, a change of that file or of
a module that it imports would repeat every stored item. Its `function.pickle` only calls `load_job`.
"""

from __future__ import annotations

import functools
import json
import os
import pickle
import sys
import types
from importlib.machinery import ModuleSpec
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from .marea_pool_caches import FileTracker
    from .marea_pool_logging import configure_logging
    from .marea_pool_settings import EARLY_SETTERS, LATE_SETTERS, apply_settings, check_time_zone
    from .marea_pool_watch import StateWatcher, WatchedArguments
    from .marea_pool_worker import FOLDER_VARIABLE, Job, has_same_pickle
else:
    from marea_pool_caches import FileTracker
    from marea_pool_logging import configure_logging
    from marea_pool_settings import EARLY_SETTERS, LATE_SETTERS, apply_settings, check_time_zone
    from marea_pool_watch import StateWatcher, WatchedArguments
    from marea_pool_worker import FOLDER_VARIABLE, Job, has_same_pickle

JOB_MODULE = "marea_pool_job"
# If the pool creates this folder, each worker appends its results to a file there, each after its length.
EARLY_FOLDER = "early"
LENGTH_BYTES = 8


def attach_findings(result: Any, findings: list[tuple[str, str]]) -> Any:
    """Stands in a result for the function by which the pool takes the findings of `StateWatcher`."""
    raise pickle.UnpicklingError("only marea.Pool can load this result")


class ResultWithFindings:
    def __init__(self, result: Any, findings: list[tuple[str, str]]) -> None:
        self.arguments = (result, findings)

    def __reduce__(self) -> tuple[Any, ...]:
        return attach_findings, self.arguments


def load_job() -> tuple[Any, dict[bytes, Any], list[Any]]:
    """Loads what `marea._staging.write_function` has written, and returns the parts that `Job` takes."""
    # A pool within a call needs the variable.
    folder = os.environ[FOLDER_VARIABLE] = os.path.dirname(__file__)
    with open(os.path.join(folder, "setup.json"), encoding="utf-8") as text:
        setup = json.load(text)
    sys.argv = setup["arguments"] if setup["reads_arguments"] else WatchedArguments(setup["arguments"])
    tracker = FileTracker(folder, setup["is_batch"], setup["is_concurrent"])
    if setup["is_observed"]:
        tracker.enable()

    if setup["time_zone"]:
        check_time_zone(setup["time_zone"])
    apply_settings(setup["settings"], EARLY_SETTERS)
    with open(os.path.join(folder, "parts.pickle"), "rb") as file:
        parts = pickle.load(file)
    # The initializer needs these values, so they cannot wait for `Job`.
    for owner, name, value in parts["module_values"]:
        if name not in vars(owner) or not has_same_pickle(vars(owner)[name], value):
            setattr(owner, name, value)

    apply_settings(setup["settings"], LATE_SETTERS)
    configure_logging(setup["logging"], folder, setup["modules"])

    is_spawned = getattr(getattr(sys.modules.get("__mp_main__"), "__spec__", None), "name", "") == "marea_pool_main"
    replace_main(parts["main"])
    prepare_generators(setup["is_numpy_seeded"])

    if not is_spawned:
        watcher = StateWatcher(parts, setup["modules"], tracker)
        watcher.start(parts["initializer"] and functools.partial(parts["initializer"], *parts["initargs"]))
        watch_calls(tracker, watcher, os.path.join(folder, EARLY_FOLDER))
        if setup["is_concurrent"]:
            separate_contexts()
    return parts["function"], parts["definitions"], []


def replace_main(definitions: dict[str, Any]) -> None:
    """Lets `pickle` find the functions and classes of the script, as a pool within a call needs."""
    main = types.ModuleType("__main__")
    vars(main).update(definitions, __spec__=ModuleSpec("marea_pool_main", None))
    sys.modules["__main__"] = main


def prepare_generators(is_numpy_seeded: bool) -> None:
    # As after a fork, a seed that a module sets when it loads must not make all workers draw the same numbers.
    if hasattr(sys.modules.get("random"), "seed"):
        sys.modules["random"].seed()
    # numpy loads this module at its first use, which would hide the draws of the first call.
    if is_numpy_seeded and "numpy" in sys.modules:
        __import__("numpy.random")


def separate_contexts() -> None:
    """Gives each concurrent call a copy of the worker's settings of `decimal` and numpy, which belong to a thread."""
    load_item = Job.load_item
    decimal: Any = sys.modules.get("decimal")
    numpy: Any = sys.modules.get("numpy")
    context = decimal.getcontext() if hasattr(decimal, "setcontext") else None
    modes = {**numpy.geterr(), "call": numpy.geterrcall()} if hasattr(numpy, "geterr") else None

    def copy_context_and_load(self: Job, value: str) -> Any:
        if context:
            decimal.setcontext(context.copy())
        if modes:
            numpy.errstate(**modes).__enter__()
        return load_item(self, value)

    Job.load_item = copy_context_and_load  # type: ignore[method-assign]


def watch_calls(tracker: FileTracker, watcher: StateWatcher, early_folder: str) -> None:
    """Extends the steps before and after a call. A wrapper of the call itself would show in its traceback."""
    load_item = Job.load_item
    encode_result = Job.encode_result
    early_path = os.path.join(early_folder, os.urandom(8).hex())
    early_file = open(early_path, "wb") if os.path.isdir(early_folder) else None  # noqa: SIM115

    def load_and_note_item(self: Job, value: str) -> Any:
        item = load_item(self, value)
        tracker.add_item(item)
        return item

    def examine_and_encode(self: Job, value: str, result: Any) -> bytes:
        call = tracker.find_call()
        # The items of a batch share their findings.
        if call.findings is None:
            call.findings = watcher.examine(call.items)
            call.items.clear()
        output = encode_result(self, value, ResultWithFindings(result, call.findings) if call.findings else result)
        if early_file:
            early_file.write(len(output).to_bytes(LENGTH_BYTES, "big") + output)
            early_file.flush()
        return output

    Job.load_item = load_and_note_item  # type: ignore[method-assign]
    Job.encode_result = examine_and_encode  # type: ignore[method-assign]
