"""Pickles by reference the state that must not be a copy: the environment, global generators, and memmaps."""

from __future__ import annotations

import hashlib
import importlib
import mmap
import operator
import os
import random
import sys
from typing import Any

from ._worker.marea_pool_watch import find_global_generators


class Call:
    """Stands in a pickle for the result of a call."""

    def __init__(self, function: Any, *arguments: Any) -> None:
        self.reduced = (function, arguments)

    def __reduce__(self) -> tuple[Any, ...]:
        return self.reduced


def reduce_process_state(value: Any) -> tuple[Any, ...] | None:
    """Refers to the worker's own environment, or to its generator behind functions such as `random.gauss`."""
    if type(value) is type(os.environ):
        return getattr, (os, "environ" if value is os.environ else "environb")
    if type(value) is random.SystemRandom:
        return random.SystemRandom, ()
    if type(value).__name__ in ("Random", "RandomState"):
        for module in [module for module, generator in find_global_generators().items() if generator is value]:
            return operator.attrgetter("shuffle.__self__"), (Call(importlib.import_module, module),)
    return None


def find_mapped_file(value: Any) -> Any:
    """Returns the whole memmap if writes to this array reach a file, and None otherwise."""
    numpy = sys.modules.get("numpy")
    if type(value) not in (getattr(numpy, "ndarray", None), getattr(numpy, "memmap", None)):
        return None
    whole = value
    while getattr(whole, "base", None) is not None and not isinstance(whole.base, mmap.mmap):
        whole = whole.base
    return whole if getattr(whole, "mode", "") in ("r+", "w+") and value.flags.writeable and value.size else None


def reduce_mapped_array(array: Any, whole: Any) -> tuple[Any, ...]:
    numpy = sys.modules["numpy"]
    path = os.fspath(whole.filename)
    offset = whole.offset + array.ctypes.data - whole.ctypes.data
    if type(array) is numpy.memmap and array.flags.c_contiguous:
        return numpy.memmap, (path, array.dtype, "r+", offset, array.shape)
    view = Call(numpy.ndarray, array.shape, array.dtype, Call(numpy.memmap, path, "u1", "r+"), offset, array.strides)
    return numpy.ndarray.view, (view, type(array))


def hash_mapped_file(whole: Any) -> str:
    """Includes the time of the last write, because a reused result would not write to a file that was emptied."""
    digest = hashlib.sha256(whole.base)
    digest.update(str(os.stat(whole.filename).st_mtime_ns).encode())
    return digest.hexdigest()
