"""One call of a pool's `map` or `imap`: stages the function, starts its run, and loads the results."""

from __future__ import annotations

import contextlib
import functools
import os
import re
import shlex
import sys
import threading
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Any, BinaryIO

from ._errors import Error
from ._findings import describe_findings, refuse_other_arguments
from ._history import History
from ._items import ResultUnpickler
from ._logging import Masker, SourceFinder, receive_records
from ._map import derive_name
from ._options import format_option, format_value, list_values
from ._program import StreamReader
from ._progress import ExplainedProgress, choose_progress
from ._run import Run
from ._staging import CLUSTER_FOLDER, WORKER_FILE, Calling, create_folder, stage_job
from ._warnings import warn
from ._worker.marea_pool_worker import FOLDER_VARIABLE, mark_result

# Functions of the same name share a run, which cannot start twice at the same time.
run_locks: dict[str, threading.Lock] = {}


def prepare_start(
    function: Callable[..., Any],
    initializer: Callable[..., object] | None,
    initargs: tuple[Any, ...],
    items: list[Any],
    is_star: bool,
    options: dict[str, Any],
) -> PoolStart | None:
    """Returns None if there are no items."""
    name = format_value(options.pop("name", None)) or derive_name(f"pool-{name_function(function)}")
    image = format_value(options.get("image"))
    check_image(image)

    assignments = format_option("set", options.get("set") or [])
    secrets = format_option("secret", options.get("secret") or [])
    passed = {text.partition("=")[0] for text in assignments + secrets}
    # Any function may depend on the time zone. Local workers inherit it.
    time_zone = os.environ.get("TZ") if image and "TZ" not in passed else None
    if time_zone is not None:
        options["set"] = [*assignments, f"TZ={time_zone}"]
        passed.add("TZ")

    calling = Calling(
        function=function,
        initializer=initializer,
        initargs=initargs,
        is_star=is_star,
        is_batch=options.get("batch") is not None,
        is_concurrent=options.get("concurrency") is not None,
        is_on_cluster=bool(image),
        has_requirements=bool(options.get("requirements")),
        passed_variables=passed,
        time_zone=time_zone,
    )
    if calling.is_star and calling.is_batch and len(set(map(len, items))) > 1:
        raise ValueError("with `batch`, all items of starmap need the same number of arguments")
    return PoolStart(name, items, calling, options) if items else None


class PoolStart:
    """A staged function with its items. It can run once."""

    def __init__(self, name: str, items: list[Any], calling: Calling, options: dict[str, Any]) -> None:
        self.calling = calling
        with contextlib.ExitStack() as stack:
            self.folder = stack.enter_context(create_folder())
            self.job = stage_job(self.folder, items, calling)
            variables = {FOLDER_VARIABLE: str(self.folder)}
            if calling.is_on_cluster:
                options.update(call=f"{CLUSTER_FOLDER}/{WORKER_FILE.name}:call", attach=self.folder)
            else:
                # The pieces have the hashes of these files.
                mapped = [whole.filename for whole in self.job.references.shared_maps.values()]
                ignored = [*list_values(options.get("ignore") or []), *mapped]
                options.update(call=f"{WORKER_FILE}:call", ignore=ignored)
            # Calls of an outer pool would otherwise start the same run at the same time. That pool keeps the results.
            is_inner = FOLDER_VARIABLE in os.environ and not calling.is_on_cluster
            if is_inner:
                variables["XDG_STATE_HOME"] = str(self.folder)
            self.run = Run(name, {**options, "rows": "-"}, variables)
            secrets = format_option("secret", options.get("secret") or [])
            self.masker = Masker([os.environ.get(secret, "") for secret in secrets])
            self.lock = threading.Lock() if is_inner else run_locks.setdefault(name, threading.Lock())
            self.history = None if is_inner else History(self.run, self.job, calling)
            reason = self.history.describe_change() if self.history else ""
            self.progress = ExplainedProgress(choose_progress(), reason) if reason else choose_progress()
            self.shown_warnings: set[str] = set()
            self.show_warnings()
            self.cleanup = stack.pop_all()

    @contextlib.contextmanager
    def hold_run(self) -> Iterator[None]:
        """Keeps other threads from starting the run, and removes the staged files afterwards."""
        with self.cleanup, self.lock:
            yield

    def collect_results(self) -> list[Any]:
        with self.hold_run():
            try:
                self.execute(lambda rows: self.load_results([row["state"] == "done" for row in rows]))
                return self.load_results([True] * len(self.job.values))
            finally:
                self.show_warnings()

    def execute(
        self, read_results: Callable[[list[dict[str, Any]]], list[Any]], read_stream: StreamReader | None = None
    ) -> None:
        try:
            with contextlib.ExitStack() as stack:
                if not self.calling.is_on_cluster:
                    sources = SourceFinder(self.job.references.code)
                    stack.enter_context(receive_records(self.folder, sources, self.masker, self.progress))
                self.run.execute([], self.job.table, read_results, self.progress, read_stream)
        except KeyboardInterrupt:
            self.stop_task()
            raise
        finally:
            if self.history:
                with contextlib.suppress(OSError):
                    self.history.save()

    def stop_task(self) -> None:
        """A task would carry on after the program has ended."""
        if not self.calling.is_on_cluster:
            return

        arguments = ["stop", self.run.name, *self.run.location]
        problem = "stopping it was interrupted"
        try:
            completion = self.run.program.execute(arguments)
            problem = str(completion.build_error()) if completion.exit_code != 0 else ""
        except Error as error:
            problem = str(error)
        finally:
            # Not a warning, which a filter could hide, or raise in place of the interrupt.
            if problem:
                command = shlex.join(["marea", *arguments])
                print(f"error: the task may still run; stop it with `{command}`\n{problem}", file=sys.stderr)

    def load_results(self, is_done: Sequence[bool]) -> list[Any]:
        """Returns the result of each item, and None for those that are not done."""
        values = self.job.values
        replaced = Error(
            f"another start of the run `{self.run.name}` has replaced its results; give each its own `name=`"
        )
        if len(is_done) != len(values):
            raise replaced
        results: list[Any] = [None] * len(values)
        with self.run.open_output() as output:
            for index in [index for index, done in enumerate(is_done) if done]:
                mark = mark_result(values[index])
                if output.read(len(mark)) != mark:
                    raise replaced
                results[index] = self.load_result(output, index)

        refuse_other_arguments(self.job.findings, self.run)
        return results

    def load_result(self, output: BinaryIO, index: int) -> Any:
        try:
            return ResultUnpickler(output, self.job.references.definitions, self.job.findings).load()
        except Exception as error:
            raise Error(f"cannot load the result of item {index}: {type(error).__name__}: {error}") from error

    def show_warnings(self) -> None:
        """Shows each warning once. Call it in the user's thread."""
        if not self.job.findings:
            return
        for message in describe_findings(self.job.findings, self.run):
            if message not in self.shown_warnings:
                self.shown_warnings.add(message)
                warn(message)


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
