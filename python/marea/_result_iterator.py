"""The iterator of `imap` and `imap_unordered`, which yields results while the run goes on in other threads.

The program streams the results in order, and leaves out the failed ones. Local workers also write their results to
files, which an unordered iterator reads.
"""

from __future__ import annotations

import atexit
import contextlib
import io
import multiprocessing
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ._errors import Error, Failure, PiecesFailed
from ._findings import refuse_other_arguments
from ._pool_start import PoolStart
from ._run import list_failures
from ._worker.marea_pool_job import EARLY_FOLDER, LENGTH_BYTES
from ._worker.marea_pool_worker import RESULT_MARK, mark_result

MARK_BYTES = len(mark_result(""))
# Pause of a waiting iterator between two looks at the workers' files.
POLL_SECONDS = 0.02
# It also asks the program for failures, after pauses that double within these limits.
MIN_STATUS_SECONDS = 0.25
MAX_STATUS_SECONDS = 4


class ResultIterator:
    """Yields the result of each item, or raises `PiecesFailed` in its place."""

    def __init__(self, start: PoolStart | None, is_ordered: bool) -> None:
        self._stream = ResultStream(start, is_ordered) if start else None

    @property
    def is_running(self) -> bool:
        return self._stream is not None and not self._stream.has_ended.is_set()

    def __iter__(self) -> ResultIterator:
        return self

    def __next__(self) -> Any:
        return self.next()

    def next(self, timeout: float | None = None) -> Any:
        """Raises `multiprocessing.TimeoutError` if no result arrives within `timeout` seconds."""
        if self._stream is None:
            raise StopIteration
        try:
            return self._stream.take_result(float("inf") if timeout is None else time.monotonic() + timeout)
        except KeyboardInterrupt:
            self._stream.end()
            raise

    def stop(self) -> None:
        """Asks the run to stop. Finished items keep their results."""
        if self._stream:
            self._stream.stop()

    def wait(self) -> None:
        """Returns when the run has ended."""
        if self._stream:
            self._stream.has_ended.wait()


class ResultStream:
    """Runs a start, and holds its results until the user's thread takes them."""

    def __init__(self, start: PoolStart, is_ordered: bool) -> None:
        self.start = start
        self.is_ordered = is_ordered
        self.marks = [mark_result(value) for value in start.job.values]
        self.changed = threading.Condition()
        # The items whose outcome is known, and the outcomes that were not taken yet.
        self.known: set[int] = set()
        self.outcomes: dict[int, tuple[Any, Failure | None]] = {}
        self.taken = 0
        # The items that the stream has left out.
        self.skipped: set[int] = set()
        # Until this start has a status, the program shows that of the one before.
        self.earlier_start: object = None
        self.error: BaseException | None = None
        self.process: subprocess.Popen[bytes] | None = None
        self.is_stopped = False
        self.has_ended = threading.Event()
        self.early_results = (
            None if is_ordered or start.calling.is_on_cluster else EarlyResults(start.folder, self.marks)
        )
        atexit.register(self.end)
        threading.Thread(target=self.execute, daemon=True).start()

    def execute(self) -> None:
        try:
            with self.start.hold_run():
                self.earlier_start = self.start.run.fetch_status().get("start")
                if not self.is_stopped:
                    self.start.execute(lambda _: [], self.read_stream)
                    refuse_other_arguments(self.start.job.findings, self.start.run)
        except PiecesFailed as error:
            self.add_failures(error.failures)
            # The failures are raised at their positions. This error is for the items that have not run.
            if len(self.known) < len(self.marks):
                self.error = self.error or Error(str(error), error.exit_code)
        except BaseException as error:  # noqa: BLE001
            # `read_stream` also ends the program after an error. After an interrupt, the start has stopped the task.
            if self.process and (self.is_stopped or self.error) and not isinstance(error, KeyboardInterrupt):
                self.start.stop_task()
            self.error = self.error or error
        atexit.unregister(self.end)
        with self.changed:
            self.has_ended.set()
            self.changed.notify_all()

    def read_stream(self, process: subprocess.Popen[bytes]) -> bytes:
        with self.changed:
            self.process = process
            if self.is_stopped:
                process.terminate()
        output: Any = process.stdout
        index = 0
        with output:
            try:
                while (mark := output.read(MARK_BYTES)).startswith(RESULT_MARK):
                    found = self.marks.index(mark, index)
                    with self.changed:
                        self.skipped.update(skipped for skipped in range(index, found) if skipped not in self.known)
                    self.add_outcome(found, self.start.load_result(output, found), None)
                    index = found + 1
            except (Error, ValueError) as error:
                self.error = error
                process.terminate()
            return bytes(mark + output.read())

    def add_outcome(self, index: int, result: Any, failure: Failure | None) -> None:
        with self.changed:
            if index not in self.known:
                self.known.add(index)
                self.skipped.discard(index)
                self.outcomes[index] = (result, failure)
                self.changed.notify_all()

    def add_failures(self, failures: list[Failure]) -> None:
        for failure in failures:
            self.add_outcome(failure.index, None, failure)

    def take_result(self, deadline: float) -> Any:
        pause = 0.0 if self.skipped else MIN_STATUS_SECONDS
        status_time = time.monotonic() + pause
        while (outcome := self.take_outcome()) is None:
            if time.monotonic() >= deadline:
                raise multiprocessing.TimeoutError
            self.add_early_results()
            if time.monotonic() >= status_time:
                self.fetch_failures()
                pause = min(max(2 * pause, MIN_STATUS_SECONDS), MAX_STATUS_SECONDS)
                status_time = time.monotonic() + pause
            with self.changed:
                self.changed.wait_for(lambda: self.find_next() is not None or self.has_ended.is_set(), POLL_SECONDS)
        self.start.show_warnings()
        result, failure = outcome
        if failure:
            label = f" ({failure.label})" if failure.label else ""
            raise PiecesFailed(f"piece {failure.index}{label} failed: {failure.reason}", failures=[failure])
        return result

    def find_next(self) -> int | None:
        # The last result waits for the end of the run, after which the script may exit or start the run again.
        if self.taken == len(self.marks) - 1 and not self.has_ended.is_set():
            return None
        index = self.taken if self.is_ordered else next(iter(self.outcomes), None)
        return index if index in self.outcomes else None

    def take_outcome(self) -> tuple[Any, Failure | None] | None:
        with self.changed:
            if self.taken == len(self.marks):
                raise StopIteration

            # If a run fails although each item has an outcome, the outcomes may be stale.
            is_rejected = self.error is not None and not self.is_stopped and len(self.known) == len(self.marks)
            if not is_rejected and (index := self.find_next()) is not None:
                self.taken += 1
                return self.outcomes.pop(index)
            if not self.has_ended.is_set():
                return None
            self.taken = len(self.marks)
            if self.is_stopped or self.error is None:
                raise Error(
                    "the run was stopped before all items had a result; take the results within the `with` block"
                )
            raise self.error

    def add_early_results(self) -> None:
        for index, output in self.early_results.read_new() if self.early_results else ():
            if index not in self.known:
                self.add_outcome(index, self.start.load_result(output, index), None)

    def fetch_failures(self) -> None:
        with self.changed:
            if self.process is None:
                return
            skipped = set(self.skipped)
        # After an error, the end of the run has all failures.
        with contextlib.suppress(Error):
            status = self.start.run.fetch_status()
            # The status has only the first failures.
            rows = [row for row in self.start.run.fetch_rows() if row["index"] in skipped] if skipped else []
            if status.get("start") != self.earlier_start and not self.has_ended.is_set():
                self.add_failures(list_failures(status, rows))

    def stop(self) -> None:
        with self.changed:
            self.is_stopped |= not self.has_ended.is_set()
            if self.process:
                self.process.terminate()

    def end(self) -> None:
        self.stop()
        self.has_ended.wait()


class EarlyResults:
    """Reads the results that local workers append to their files."""

    def __init__(self, folder: Path, marks: list[bytes]) -> None:
        self.folder = folder / EARLY_FOLDER
        self.folder.mkdir()
        counts = Counter(marks)
        # Only the stream shows which of two equal items a result belongs to.
        self.indexes = {mark: index for index, mark in enumerate(marks) if counts[mark] == 1}
        self.positions: dict[Path, int] = {}

    def read_new(self) -> Iterator[tuple[int, io.BytesIO]]:
        # The folder is removed when the run ends.
        with contextlib.suppress(FileNotFoundError):
            for path in list(self.folder.iterdir()):
                with open(path, "rb") as file:
                    file.seek(self.positions.get(path, 0))
                    while len(head := file.read(LENGTH_BYTES)) == LENGTH_BYTES:
                        length = int.from_bytes(head, "big")
                        if len(data := file.read(length)) < length:
                            break
                        self.positions[path] = file.tell()
                        output = io.BytesIO(data)
                        if (index := self.indexes.get(output.read(MARK_BYTES))) is not None:
                            yield index, output
