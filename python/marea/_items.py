"""Pickles the items of a pool, and loads their results."""

from __future__ import annotations

import functools
import io
import os
import pickle
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, BinaryIO

from ._pickling import ItemPickler, References, Sink, TooLarge
from ._worker.marea_pool_job import JOB_MODULE
from ._worker.marea_pool_worker import MAX_PICKLE_BYTES, MODULE_NAME, PROTOCOL, SCALARS

# A larger pickle is a file. The values of a piece on a cluster may have 4 KiB on average.
MAX_INLINE_BYTES = 1536
# An item with at most this many parts may be a tuple of arguments, which other items share.
MAX_PARTS = 32


class ItemWriter:
    """Pickles items. Large ones and their large parts become files, which are named by their content."""

    def __init__(self, folder: Path, references: References) -> None:
        self.folder = folder
        self.references = references
        # The objects that are files, by their identities.
        self.written: dict[int, tuple[Any, str]] = {}

    def write_item(self, item: Any) -> tuple[bytes, list[str]]:
        """Returns a short pickle, and the names of the files that it refers to."""
        data = self.pickle_inline(item, {})
        if data is not None:
            return data, []
        values = item.values() if type(item) is dict else item if type(item) in (tuple, list) else ()
        parts: dict[int, tuple[str, int]] = {}
        for part in values if len(values) <= MAX_PARTS else ():
            if id(part) not in parts and (id(part) in self.written or self.pickle_inline(part, {}) is None):
                parts[id(part)] = (self.write_file(part), len(parts))
        data = self.pickle_inline(item, parts) if parts else None
        if data is None:
            parts = {id(item): (self.write_file(item), 0)}
            data = self.pickle_inline(item, parts)
        return data or b"", [name for name, _ in parts.values()]

    def pickle_inline(self, value: Any, parts: dict[int, tuple[str, int]]) -> bytes | None:
        if type(value) in SCALARS and not parts:
            data = pickle.dumps(value, PROTOCOL) if sys.getsizeof(value) <= 4 * MAX_INLINE_BYTES else None
            return data if data and len(data) <= MAX_INLINE_BYTES else None
        output = io.BytesIO()
        try:
            ItemPickler(Sink(output, MAX_INLINE_BYTES), self.references, parts).dump(value)
        except TooLarge:
            return None
        return output.getvalue()

    def write_file(self, value: Any) -> str:
        if id(value) not in self.written:
            with tempfile.NamedTemporaryFile(dir=self.folder, delete=False) as file:
                sink = Sink(file, MAX_PICKLE_BYTES)
                ItemPickler(sink, self.references, {}).dump(value)
            name = sink.hash.hexdigest()[:32]
            os.replace(file.name, self.folder / name)
            self.written[id(value)] = (value, name)
        return self.written[id(value)][1]


class ResultUnpickler(pickle.Unpickler):
    """Gives results the classes of this process, and adds the findings of their workers to a set."""

    def __init__(self, file: BinaryIO, definitions: Mapping[bytes, Any], findings: set[tuple[str, str]]) -> None:
        super().__init__(file)
        self.definitions = definitions
        self.findings = findings

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) == (JOB_MODULE, "attach_findings"):
            # No method of this object, whose memo would then keep it and the result alive.
            return functools.partial(take_findings, self.findings)
        is_definition = (module, name) == (MODULE_NAME, "find_definition")
        return self.definitions.__getitem__ if is_definition else super().find_class(module, name)


def take_findings(all_findings: set[tuple[str, str]], result: Any, findings: list[tuple[str, str]]) -> Any:
    all_findings.update(findings)
    return result
