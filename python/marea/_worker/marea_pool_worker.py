"""The function that `marea.Pool` has `marea run --call` run: it unpickles items, and pickles their results.

The pool fills a folder with the function, the large items and a copy of cloudpickle. A piece has three values: the texts
in its item, the files that it needs from that folder, and `marea-pickle:FUNCTION_HASH:PICKLE_IN_BASE64`.

The files of this folder run in images without the package `marea`, so they import nothing from it, and the folder is no
package. A change of them repeats no item; `marea._staging.FORMAT` does that.
"""

from __future__ import annotations

import base64
import functools
import hashlib
import inspect
import io
import json
import os
import pickle
import sys
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from .marea_pool_caches import FileTracker
    from .marea_pool_main import FOLDER_VARIABLE, load_function, replace_main
    from .marea_pool_watch import StateWatcher, WatchedArguments
else:
    from marea_pool_caches import FileTracker
    from marea_pool_main import FOLDER_VARIABLE, load_function, replace_main
    from marea_pool_watch import StateWatcher, WatchedArguments

MODULE_NAME = "marea_pool_worker"
VALUE_MARK = "marea-pickle:"
RESULT_MARK = b"\0marea-pickle"
# If the pool creates this folder, each worker appends its results to a file there, each after its length.
EARLY_FOLDER = "early"
LENGTH_BYTES = 8
PROTOCOL = 5
MAX_PICKLE_BYTES = 4 << 30
SCALARS = {type(None), bool, int, float, str, bytes}


class SetupError(Exception):
    """No item can run. Marea shows the message and the hint without a traceback."""

    def __init__(self, message: str, hint: str) -> None:
        super().__init__(message)
        self.marea_hint = hint


def mark_result(value: str) -> bytes:
    """Returns the beginning of the result of a piece, by which the pool knows that it belongs to its item."""
    return RESULT_MARK + hashlib.sha256(value.encode()).digest()[:16]


def find_definition(digest: bytes) -> Any:
    """Stands in a result for a class of the notebook. The pool puts its own class there."""
    raise pickle.UnpicklingError("only marea.Pool can load this result")


def attach_findings(result: Any, findings: list[tuple[str, str]]) -> Any:
    """Stands in a result for the function by which the pool takes the findings of `StateWatcher`."""
    raise pickle.UnpicklingError("only marea.Pool can load this result")


class ResultWithFindings:
    def __init__(self, result: Any, findings: list[tuple[str, str]]) -> None:
        self.arguments = (result, findings)

    def __reduce__(self) -> tuple[Any, ...]:
        return attach_findings, self.arguments


class ItemUnpickler(pickle.Unpickler):
    """Reads what `marea._pickling.ItemPickler` writes."""

    def __init__(self, file: Any, folder: str, definitions: dict[bytes, Any]) -> None:
        super().__init__(file)
        self.folder = folder
        self.definitions = definitions
        self.parts: dict[tuple[str, int], Any] = {}

    def persistent_load(self, key: Any) -> Any:
        if type(key) is bytes:
            return self.definitions[key]
        if type(key) is not tuple:
            return key
        if key not in self.parts:
            with open(os.path.join(self.folder, "items", key[0]), "rb") as file:
                self.parts[key] = ItemUnpickler(file, self.folder, self.definitions).load()
        return self.parts[key]


class Job:
    """The function of the pool."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        with open(os.path.join(folder, "setup.json"), encoding="utf-8") as text:
            setup = json.load(text)
        check_python(setup["python"])
        sys.path[:0] = [folder, os.path.join(folder, "modules"), *setup["path"]]
        self.is_batch = setup["is_batch"]
        self.is_star = setup["is_star"]
        sys.argv = setup["arguments"] if setup["reads_arguments"] else WatchedArguments(setup["arguments"])
        self.tracker = FileTracker(folder, setup["is_shared"])
        if setup["is_observed"]:
            self.tracker.enable()
        try:
            parts = load_function(folder)
        except ModuleNotFoundError as error:
            hint = "name its package in a file, and pass that as `requirements=`, or use an image that has it"
            raise SetupError(f"the workers cannot load the function: {error}", hint) from None
        self.function = parts["function"]
        self.definitions = parts["definitions"]
        self.create_pickler = create_result_pickler(self.definitions)
        replace_main(parts["main"])
        prepare_generators(setup["is_numpy_seeded"])
        self.watcher = StateWatcher(parts, setup["modules"], self.tracker)
        self.watcher.start(parts["initializer"] and functools.partial(parts["initializer"], *parts["initargs"]))
        self.early_file = None
        if os.path.isdir(os.path.join(folder, EARLY_FOLDER)):
            self.early_file = open(os.path.join(folder, EARLY_FOLDER, os.urandom(8).hex()), "wb")  # noqa: SIM115

    def load_item(self, value: str) -> Any:
        data = base64.b64decode(value.rpartition(":")[2])
        return ItemUnpickler(io.BytesIO(data), self.folder, self.definitions).load()

    def start(self, labels: Any, values: Any) -> Any:
        self.tracker.start_call(labels if self.is_batch else [labels])
        if not self.is_batch:
            item = self.load_item(values)
            return self.function(*item) if self.is_star else self.function(item)
        items = [self.load_item(value) for value in values]
        return self.function(*map(list, zip(*items))) if self.is_star else self.function(items)

    def finish(self, labels: Any, values: Any, result: Any) -> Any:
        if not self.is_batch:
            return self.encode_result(values, result, self.watcher.examine([labels]))
        # Marea explains what is wrong with any other result.
        if isinstance(result, (str, bytes, dict, set)) or hasattr(result, "columns") or not hasattr(result, "__iter__"):
            return result
        results = list(result)
        if len(results) != len(values):
            return results
        findings = self.watcher.examine(labels)
        return [self.encode_result(value, own, findings) for value, own in zip(values, results)]

    def encode_result(self, value: str, result: Any, findings: list[tuple[str, str]]) -> bytes:
        if findings:
            result = ResultWithFindings(result, findings)
        output = io.BytesIO()
        output.write(mark_result(value))
        (pickle.Pickler if type(result) in SCALARS else self.create_pickler)(output, PROTOCOL).dump(result)
        if output.tell() > MAX_PICKLE_BYTES:
            raise ValueError("the result exceeds 4 GiB; write it to a file, and return its path")
        if self.early_file:
            self.early_file.write(output.tell().to_bytes(LENGTH_BYTES, "big") + output.getvalue())
            self.early_file.flush()
        return output.getvalue()

    async def finish_later(self, labels: Any, values: Any, result: Awaitable[Any]) -> Any:
        return self.finish(labels, values, await result)

    def call(self, item: Any, pickle: Any) -> Any:
        result = self.start(item, pickle)
        return (self.finish_later if inspect.iscoroutine(result) else self.finish)(item, pickle, result)

    async def call_on_loop(self, item: Any, pickle: Any) -> Any:
        return self.finish(item, pickle, await self.start(item, pickle))


def prepare_generators(is_numpy_seeded: bool) -> None:
    # As after a fork, a seed that a module sets when it loads must not make all workers draw the same numbers.
    if hasattr(sys.modules.get("random"), "seed"):
        sys.modules["random"].seed()
    # numpy loads this module at its first use, which would hide the draws of the first call.
    if is_numpy_seeded and "numpy" in sys.modules:
        __import__("numpy.random")


def check_python(version: str) -> None:
    own = "{}.{}".format(*sys.version_info)
    if own != version:
        raise SetupError(
            f"the function comes from Python {version}, but the workers have Python {own} ({sys.executable})",
            f"code that is pickled needs the same version; use an image such as python:{version}-slim",
        )


def create_result_pickler(definitions: dict[bytes, Any]) -> Callable[..., Any]:
    import cloudpickle

    digests = {id(definition): digest for digest, definition in definitions.items()}

    class ResultPickler(cloudpickle.Pickler):  # type: ignore[misc]
        def reducer_override(self, value: Any) -> Any:
            digest = digests.get(id(value))
            return super().reducer_override(value) if digest is None else (find_definition, (digest,))

    return ResultPickler


if __name__ == MODULE_NAME:
    job = Job(os.environ.setdefault(FOLDER_VARIABLE, os.path.dirname(__file__)))
    call = job.call_on_loop if inspect.iscoroutinefunction(job.function) else job.call
