"""Remembers hashes of the parts of a pool's function, so that the next start can name the part that has changed.

The record only explains; it never decides which results are reused.
"""

from __future__ import annotations

import contextlib
import json
import os
import tempfile
import time
import types
from collections.abc import Iterator
from typing import Any

from ._environment import hash_text
from ._pickling import DEFINITION_TYPES, ShallowPickler, Sink, TooLarge
from ._run import Run
from ._staging import Calling, StagedJob, find_state_folder

# A larger value is not hashed a second time. It is named if no other part has changed.
MAX_PART_BYTES = 16 << 20
LARGE_PART = "large"
MAX_NAMED_PARTS = 3
# `marea delete` does not remove a record.
KEPT_SECONDS = 90 * 24 * 3600


class History:
    """The record of one run, and the start that will replace it."""

    def __init__(self, run: Run, job: StagedJob, calling: Calling) -> None:
        self.job = job
        self.path = find_state_folder() / "pool-functions" / hash_text(repr((os.getcwd(), run.name, run.location)))
        self.earlier: dict[str, Any] = {"identity": None, "parts": {}}
        with contextlib.suppress(OSError, ValueError):
            self.earlier.update(json.loads(self.path.read_bytes()))
        self.is_same = self.earlier["identity"] == job.identity
        self.parts: dict[str, str] = self.earlier["parts"] if self.is_same else hash_parts(job, calling)

    def describe_change(self) -> str:
        """Returns why the pieces differ from those of the last start, or nothing if only the items can."""
        if self.is_same or self.earlier["identity"] is None:
            return ""
        earlier = self.earlier["parts"]
        # A part that only one version has usually comes with an edit of the code that names it.
        names = [name for name, digest in self.parts.items() if earlier.get(name, digest) != digest]
        names = names or sorted(self.parts.keys() ^ earlier.keys())
        names = names or [name for name, digest in self.parts.items() if digest == LARGE_PART]
        rest = f" and {len(names) - MAX_NAMED_PARTS} more" if len(names) > MAX_NAMED_PARTS else ""
        return "the function has changed" + (f": {', '.join(names[:MAX_NAMED_PARTS])}{rest}" if names else "")

    def save(self) -> None:
        folder = self.path.parent
        folder.mkdir(mode=0o700, exist_ok=True)
        with tempfile.NamedTemporaryFile("w", dir=folder, delete=False) as file:
            json.dump({"identity": self.job.identity, "parts": self.parts}, file)
        os.replace(file.name, self.path)
        if self.earlier["identity"] is None:
            for other in [other for other in folder.iterdir() if time.time() - other.stat().st_mtime > KEPT_SECONDS]:
                other.unlink()


def hash_parts(job: StagedJob, calling: Calling) -> dict[str, str]:
    digests: dict[str, list[str]] = {}
    for name, value in list_parts(job, calling):
        digests.setdefault(name, []).append(hash_part(value))
    parts = {name: LARGE_PART if own == [LARGE_PART] else hash_text(repr(own)) for name, own in digests.items()}
    return {**parts, **job.inputs}


def hash_part(value: object) -> str:
    sink = Sink(limit=MAX_PART_BYTES)
    try:
        ShallowPickler(sink).dump(value)
    except TooLarge:
        return LARGE_PART
    except Exception:  # noqa: BLE001
        # It belongs to a value that stays in its module.
        return ""
    return sink.hash.hexdigest()


def list_parts(job: StagedJob, calling: Calling) -> Iterator[tuple[str, Any]]:
    for definition in job.references.list_sent():
        description = ShallowPickler(Sink()).describe_definition(definition)
        if isinstance(definition, types.FunctionType):
            # Its variables are parts of their own.
            del description[1]
        yield f"the definition of `{definition.__qualname__}`", description
    yield from ((f"`{name}`", value) for (name, _), value in job.references.variables.items())
    if not isinstance(calling.function, DEFINITION_TYPES):
        yield f"the values in its `{type(calling.function).__name__}`", calling.function
    if calling.initializer:
        yield "`initializer`", calling.initializer
        yield "`initargs`", calling.initargs
