"""Fills the folder through which a pool hands its function and its large items to the workers."""

from __future__ import annotations

import base64
import contextlib
import fcntl
import hashlib
import json
import os
import shutil
import sys
import tempfile
import time
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any

import cloudpickle

from ._errors import Error
from ._module_values import ValueCollector
from ._modules import list_import_folders
from ._pickling import FunctionPickler, ItemWriter, References, TooLarge
from ._tables import encode_csv_row
from ._worker import marea_pool_worker
from ._worker.marea_pool_worker import PROTOCOL, VALUE_MARK

# The folder has this path on a cluster.
CLUSTER_FOLDER = ".marea-pool"
WORKER_FILE = Path(marea_pool_worker.__file__).absolute()
# Changes with the form of items and results, so that a pool never reuses one that it cannot read.
FORMAT = 1
# A folder is locked within this time after it was created.
LOCK_SECONDS = 60
# Limits of the texts by which people and Marea recognize an item.
MAX_TEXTS = 16
MAX_TEXT_BYTES = 300
MAX_LABEL_BYTES = 1500


@dataclass(frozen=True)
class Calling:
    """How and where a function is called."""

    is_star: bool
    is_batch: bool
    is_on_cluster: bool
    has_requirements: bool


@dataclass(frozen=True)
class StagedJob:
    """The pieces of a function and its items."""

    table: bytes
    # The last value of each piece.
    values: list[str]
    definitions: Mapping[bytes, Any]


@contextlib.contextmanager
def create_folder() -> Iterator[Path]:
    """Yields a new folder in Marea's state folder, whose files no piece depends on."""
    state = os.environ.get("XDG_STATE_HOME", "")
    root = Path(state if os.path.isabs(state) else Path.home() / ".local/state", "marea")
    root.mkdir(mode=0o700, parents=True, exist_ok=True)
    (root / "pools").mkdir(mode=0o700, exist_ok=True)
    for other in (root / "pools").iterdir():
        # A process that was killed has left it.
        with contextlib.suppress(OSError), lock_folder(other) as is_locked:
            if is_locked and time.time() - other.stat().st_mtime > LOCK_SECONDS:
                shutil.rmtree(other)
    with tempfile.TemporaryDirectory(dir=root / "pools") as folder, lock_folder(Path(folder)):
        yield Path(folder)


@contextlib.contextmanager
def lock_folder(folder: Path) -> Iterator[bool]:
    descriptor = os.open(folder, os.O_RDONLY)
    is_locked = False
    with contextlib.suppress(OSError):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        is_locked = True
    try:
        yield is_locked
    finally:
        os.close(descriptor)


def stage_job(folder: Path, function: Callable[..., Any], items: Sequence[Any], calling: Calling) -> StagedJob:
    references = References()
    with explain_errors("the function"):
        digest = references.hash_value(function)
        references.register_classes()
    for name in sorted(references.generators)[:1]:
        message = f"each worker gets a copy of `{name}`, so all draw the same numbers; seed a generator from the item"
        warnings.warn(message, stacklevel=4)
    (folder / "items").mkdir()
    writer = ItemWriter(folder / "items", references)
    pickles = []
    for index, item in enumerate(items):
        with explain_errors(f"item {index}"):
            pickles.append(writer.write_item(item))
    modules = write_function(folder, function, references, calling)
    identity = [FORMAT, sys.version_info[:2], calling.is_star, digest.hex(), modules]
    prefix = f"{VALUE_MARK}{hashlib.sha256(repr(identity).encode()).hexdigest()[:32]}:"
    values = [prefix + base64.b64encode(data).decode() for data, _ in pickles]
    files = [json.dumps([f"{CLUSTER_FOLDER}/items/{name}" for name in names]) if names else "" for _, names in pickles]
    rows = map(encode_csv_row, zip(map(label_item, items), files, values))
    return StagedJob(b"item,files,pickle\n" + b"".join(rows), values, references.definitions)


@contextlib.contextmanager
def explain_errors(subject: str) -> Iterator[None]:
    try:
        yield
    except TooLarge:
        raise Error(f"cannot send {subject}: it exceeds 4 GiB; pass the path of a file instead") from None
    except OSError as error:
        raise Error(f"cannot write {subject} to Marea's state folder: {error}") from error
    except Exception as error:
        advice = "open files, connections and locks cannot travel, so create them in the function"
        raise Error(f"cannot send {subject}, or a value that it refers to: {error}; {advice}") from error


def write_function(folder: Path, function: Callable[..., Any], references: References, calling: Calling) -> list[Any]:
    """Writes what all calls need, and returns what identifies the user's modules."""
    collector = ValueCollector(references, calling.is_on_cluster)
    collector.collect()
    references.register_classes()
    identities: list[Any] = [collector.digests]
    for name, path in sorted(collector.files.items()):
        source = path.read_bytes()
        identities.append((name, hashlib.sha256(source).hexdigest()))
        if calling.is_on_cluster:
            copy = folder.joinpath("modules", *name.split(".")[: None if path.name == "__init__.py" else -1], path.name)
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(source)
    with explain_errors("the function"), open(folder / "function.pickle", "wb") as file:
        FunctionPickler(file, PROTOCOL).dump((function, references.definitions, collector.values))
    # The workers need the version that has written the pickle.
    (folder / "cloudpickle").mkdir()
    for path in Path(cloudpickle.__file__).parent.glob("*.py"):
        shutil.copyfile(path, folder / "cloudpickle" / path.name)
    if calling.is_on_cluster:
        shutil.copyfile(WORKER_FILE, folder / WORKER_FILE.name)
    setup = {
        "python": "{}.{}".format(*sys.version_info),
        "path": [] if calling.is_on_cluster else list_import_folders(with_packages=not calling.has_requirements),
        "is_star": calling.is_star,
        "is_batch": calling.is_batch,
    }
    (folder / "setup.json").write_text(json.dumps(setup), encoding="utf-8")
    return identities


def label_item(item: object) -> str:
    """Returns the texts and numbers in an item. Messages show them, and Marea finds the item's files by them."""
    if type(item) is int:
        return str(item) if item.bit_length() < MAX_TEXT_BYTES else "int"
    texts = list(islice(list_texts(item, 2), MAX_TEXTS))
    while len(json.dumps(texts)) > MAX_LABEL_BYTES:
        texts.pop()
    if not texts:
        return type(item).__name__
    is_plain = isinstance(item, (str, float, os.PathLike)) and str(texts[0]).isprintable()
    return str(texts[0]) if is_plain else json.dumps(texts, ensure_ascii=False)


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
