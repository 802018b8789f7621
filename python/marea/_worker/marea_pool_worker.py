"""The function that `marea.Pool` has `marea run --call` run: it unpickles items, and pickles their results.

The pool fills a folder with the function, the large items and a copy of cloudpickle. A piece has three values: the texts
in its item, the files that it needs from that folder, and `marea-pickle:FUNCTION_HASH:PICKLE_IN_BASE64`.

This file runs in images without the package `marea`, so it imports nothing from it. Its folder is no package for the same
reason.
"""

from __future__ import annotations

import base64
import hashlib
import inspect
import io
import json
import os
import pickle
import sys
from collections.abc import Awaitable, Callable
from typing import Any

MODULE_NAME = "marea_pool_worker"
FOLDER_VARIABLE = "MAREA_POOL_FOLDER"
VALUE_MARK = "marea-pickle:"
RESULT_MARK = b"\0marea-pickle"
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
        try:
            with open(os.path.join(folder, "function.pickle"), "rb") as file:
                self.function, self.definitions, variables = pickle.load(file)
        except ModuleNotFoundError as error:
            hint = "name its package in a file, and pass that as `requirements=`, or use an image that has it"
            raise SetupError(f"the workers cannot load the function: {error}", hint) from None
        for owner, name, value in variables:
            # An equal object stays, because others may refer to it.
            if name not in vars(owner) or not has_same_pickle(vars(owner)[name], value):
                setattr(owner, name, value)
        self.create_pickler = create_result_pickler(self.definitions)

    def load_item(self, value: str) -> Any:
        data = base64.b64decode(value.rpartition(":")[2])
        return ItemUnpickler(io.BytesIO(data), self.folder, self.definitions).load()

    def start(self, values: Any) -> Any:
        if not self.is_batch:
            item = self.load_item(values)
            return self.function(*item) if self.is_star else self.function(item)
        items = [self.load_item(value) for value in values]
        return self.function(*map(list, zip(*items))) if self.is_star else self.function(items)

    def finish(self, values: Any, result: Any) -> Any:
        if not self.is_batch:
            return self.encode_result(values, result)
        # Marea explains what is wrong with any other result.
        if isinstance(result, (str, bytes, dict, set)) or hasattr(result, "columns") or not hasattr(result, "__iter__"):
            return result
        results = list(result)
        return list(map(self.encode_result, values, results)) if len(results) == len(values) else results

    def encode_result(self, value: str, result: Any) -> bytes:
        output = io.BytesIO()
        output.write(mark_result(value))
        (pickle.Pickler if type(result) in SCALARS else self.create_pickler)(output, PROTOCOL).dump(result)
        if output.tell() > MAX_PICKLE_BYTES:
            raise ValueError("the result exceeds 4 GiB; write it to a file, and return its path")
        return output.getvalue()

    async def finish_later(self, values: Any, result: Awaitable[Any]) -> Any:
        return self.finish(values, await result)

    def call(self, pickle: Any) -> Any:
        result = self.start(pickle)
        return self.finish_later(pickle, result) if inspect.iscoroutine(result) else self.finish(pickle, result)

    async def call_on_loop(self, pickle: Any) -> Any:
        return self.finish(pickle, await self.start(pickle))


def has_same_pickle(one: object, other: object) -> bool:
    try:
        return one is other or pickle.dumps(one, PROTOCOL) == pickle.dumps(other, PROTOCOL)
    except Exception:  # noqa: BLE001
        return False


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
    job = Job(os.environ.pop(FOLDER_VARIABLE, "") or os.path.dirname(__file__))
    call = job.call_on_loop if inspect.iscoroutinefunction(job.function) else job.call
