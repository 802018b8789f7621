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
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any

import cloudpickle

from ._environment import ARGUMENT_READERS, hash_text, list_arguments, list_unloaded_names, warn_about_unsent_variables
from ._errors import Error
from ._items import ItemWriter
from ._logging import describe_logging
from ._module_values import ValueCollector
from ._modules import list_import_folders
from ._pickling import FunctionPickler, References, TooLarge
from ._settings import Setting, describe_settings, hash_settings, read_settings
from ._shared_state import hash_mapped_file
from ._tables import encode_csv_row
from ._warnings import warn
from ._worker import marea_pool_worker
from ._worker.marea_pool_caches import MAX_TEXT_BYTES, MAX_TEXTS, list_texts
from ._worker.marea_pool_job import JOB_MODULE
from ._worker.marea_pool_watch import COPIED_GENERATOR, is_numpy_seeded
from ._worker.marea_pool_worker import VALUE_MARK

# The folder has this path on a cluster.
CLUSTER_FOLDER = ".marea-pool"
WORKER_FILE = Path(marea_pool_worker.__file__).absolute()
# Changes with the form of items and results, so that a pool never reuses one that it cannot read.
FORMAT = 1
# A folder is locked within this time after it was created.
LOCK_SECONDS = 60
# Limit of the texts by which people and Marea recognize an item.
MAX_LABEL_BYTES = 1500


@dataclass(frozen=True)
class Calling:
    """What is called, and how and where."""

    function: Callable[..., Any]
    initializer: Callable[..., object] | None
    initargs: tuple[Any, ...]
    is_star: bool
    is_batch: bool
    is_concurrent: bool
    is_on_cluster: bool
    has_requirements: bool
    # The variables of `set=` and `secret=`.
    passed_variables: Collection[str]
    # The script's TZ, if the pool passes it to a cluster.
    time_zone: str | None = None


@dataclass(frozen=True)
class StagedJob:
    """The pieces of a function and its items."""

    table: bytes
    # The last value of each piece.
    values: list[str]
    # The hash of everything that all items depend on.
    identity: str
    references: References
    # Hashes of the inputs that the function's pickle lacks, by their names for people.
    inputs: dict[str, str]
    findings: set[tuple[str, str]]


def find_state_folder() -> Path:
    state = os.environ.get("XDG_STATE_HOME", "")
    return Path(state if os.path.isabs(state) else Path.home() / ".local/state", "marea")


@contextlib.contextmanager
def create_folder() -> Iterator[Path]:
    """Yields a new folder in Marea's state folder, whose files no piece depends on."""
    root = find_state_folder()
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


def stage_job(folder: Path, items: Sequence[Any], calling: Calling) -> StagedJob:
    references = References(calling.is_on_cluster)
    with explain_errors("the initializer or the function" if calling.initializer else "the function"):
        preparation = (calling.initializer, calling.initargs, calling.function)
        digest = references.hash_value(preparation if calling.initializer else calling.function)
        references.register_classes()
    pickles = write_items(folder, items, references)

    collector = ValueCollector(references)
    collector.collect()
    references.register_classes()
    sources = {name: path.read_bytes() for name, path in sorted(collector.files.items())}

    names = references.names | list_unloaded_names(sources)
    if calling.is_on_cluster:
        warn_about_unsent_variables(names, calling.passed_variables)

    settings = read_settings()
    state = {**describe_maps(references), **hash_settings(settings)}
    reads_arguments = not names.isdisjoint(ARGUMENT_READERS)
    if reads_arguments:
        state["`sys.argv`"] = hash_text(repr(list_arguments()))

    write_function(folder, calling, collector)
    write_setup(folder, calling, collector, settings, reads_arguments)

    modules = [(name, hashlib.sha256(source).hexdigest()) for name, source in sources.items()]
    counted = [FORMAT, sys.version_info[:2], calling.is_star, digest.hex(), [collector.digests, *modules]]
    identity = hashlib.sha256(repr(counted + sorted(state.items())).encode()).hexdigest()[:32]

    values = [f"{VALUE_MARK}{identity}:{base64.b64encode(data).decode()}" for data, _ in pickles]
    files = [json.dumps([f"{CLUSTER_FOLDER}/items/{name}" for name in names]) if names else "" for _, names in pickles]
    table = b"item,files,pickle\n" + b"".join(map(encode_csv_row, zip(map(label_item, items), files, values)))

    state.update({f"the module `{name}`": source for name, source in modules})
    state.update({f"`{owner.replace(':', '.')}.{name}`": value for owner, name, value in collector.digests})
    return StagedJob(table, values, identity, references, state, find_generators(references))


def write_items(folder: Path, items: Sequence[Any], references: References) -> list[tuple[bytes, list[str]]]:
    (folder / "items").mkdir()
    writer = ItemWriter(folder / "items", references)
    of_function = references.generators
    references.generators = {}
    # The generators of the items, each with the first item that has it.
    owners: dict[int, tuple[int, Any]] = {}
    sharing = []
    pickles = []
    for index, item in enumerate(items):
        with explain_errors(f"item {index}"):
            pickles.append(writer.write_item(item))
        while references.generators:
            key, generator = references.generators.popitem()
            if (first := owners.setdefault(key, (index, generator))[0]) != index:
                sharing.append(f"items {first} and {index}")
    references.generators = of_function
    for pair in sharing[:1]:
        warn(f"{pair} get copies of one generator, so they draw the same numbers; give each item its own")
    return pickles


def find_generators(references: References) -> set[tuple[str, str]]:
    """Returns the variables that are copied generators, or their methods. Workers find those in other places."""
    owners = {
        name: getattr(value, "__self__", None) if callable(value) else value
        for (name, _), value in references.variables.items()
    }
    return {(COPIED_GENERATOR, name) for name, owner in owners.items() if id(owner) in references.generators}


def describe_maps(references: References) -> dict[str, str]:
    for whole in list(references.copied_maps.values())[:1]:
        subject = f"the memmap of {whole.filename}" if whole.filename else "a memmap without a file name"
        warn(f'the workers get a copy of {subject}, so their writes are lost; return the values, or use mode="r"')
    hashes: dict[str, str] = {}
    for whole in references.shared_maps.values():
        name = f"the writable memmap of {whole.filename}"
        hashes[name] = hashes.get(name, "") + hash_mapped_file(whole)
    return hashes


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


def write_function(folder: Path, calling: Calling, collector: ValueCollector) -> None:
    references = collector.references
    sent = {id(definition): definition for definition in references.list_sent()}
    script = vars(sys.modules["__main__"])
    parts = {
        "function": calling.function,
        "initializer": calling.initializer,
        "initargs": calling.initargs,
        "definitions": references.definitions,
        "module_values": collector.values,
        "sent": list(sent.values()),
        "main": {name: value for name, value in list(script.items()) if id(value) in sent},
        "generators": list(references.generators.values()),
    }
    with explain_errors("the function"), open(folder / "parts.pickle", "wb") as file:
        FunctionPickler(file, references).dump(parts)
    # This pickle calls `load_job()`.
    (folder / "function.pickle").write_text(f"c{JOB_MODULE}\nload_job\n)R.", encoding="ascii")


def write_setup(
    folder: Path, calling: Calling, collector: ValueCollector, settings: list[Setting], reads_arguments: bool
) -> None:
    """Writes the code and the settings with which workers load the function."""
    # The workers need the version that has written the pickle.
    (folder / "cloudpickle").mkdir()
    for path in Path(cloudpickle.__file__).parent.glob("*.py"):
        shutil.copyfile(path, folder / "cloudpickle" / path.name)
    # No piece depends on these copies, so another version of this package reuses the results.
    for path in WORKER_FILE.parent.glob("*.py"):
        shutil.copyfile(path, folder / path.name)
    if calling.is_on_cluster:
        for name, path in collector.files.items():
            copy = folder.joinpath("modules", *name.split(".")[: None if path.name == "__init__.py" else -1], path.name)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, copy)

    sends_arguments = reads_arguments or not calling.is_on_cluster
    setup = {
        "python": "{}.{}".format(*sys.version_info),
        "path": [] if calling.is_on_cluster else list_import_folders(with_packages=not calling.has_requirements),
        "modules": sorted(collector.files),
        "arguments": list_arguments() if sends_arguments else sys.argv[:1],
        "reads_arguments": reads_arguments,
        "is_star": calling.is_star,
        "is_batch": calling.is_batch,
        "is_concurrent": calling.is_concurrent,
        "is_observed": not calling.is_on_cluster,
        "time_zone": calling.time_zone,
        "is_numpy_seeded": is_numpy_seeded(),
        "settings": describe_settings(settings),
        "logging": describe_logging(),
    }
    (folder / "setup.json").write_text(json.dumps(setup), encoding="utf-8")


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
