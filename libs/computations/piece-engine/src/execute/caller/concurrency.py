"""Runs many calls at once: coroutines on one loop in the main thread, and other functions in threads."""

# The calls run the user's code and must survive whatever that code raises.
# ruff: noqa: BLE001

from __future__ import annotations

import ast  # noqa: F401 - `traceback` imports it later, when a file of the user could hide it
import asyncio
import contextvars
import inspect
import io
import json
import os
import sys
import types
from concurrent.futures import ThreadPoolExecutor

from .conversion import decode_text
from .opened import opened
from .streams import write_all

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any, BinaryIO, TextIO

    from .replies import Replies
    from .worker import Parts, Worker

READ_BYTES = 64 << 10

# The number of the call that runs, and its standard input.
current_call: contextvars.ContextVar[int | None] = contextvars.ContextVar("call", default=None)
current_stdin: contextvars.ContextVar[TextIO] = contextvars.ContextVar("stdin", default=sys.stdin)


class CallLog(io.RawIOBase):
    """Sends what a call prints to the log of that call. Anything else goes to standard error."""

    name = "<stderr>"

    def __init__(self, replies: Replies) -> None:
        self.replies = replies
        self.process = os.getpid()

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return 2

    def write(self, data: Any) -> int:
        number = current_call.get()
        if number is None or os.getpid() != self.process:
            write_all(2, data)
        else:
            self.replies.send(number, [(b"L", bytes(data))])
        return len(data)


class CallInput:
    """Stands for the standard input of the call that runs."""

    def __getattr__(self, name: str) -> Any:
        return getattr(current_stdin.get(), name)

    def __iter__(self) -> Iterator[str]:
        return iter(current_stdin.get())

    def __next__(self) -> str:
        return next(current_stdin.get())

    def __enter__(self) -> TextIO:
        return current_stdin.get()

    def __exit__(self, *_: object) -> None:
        pass


class ConcurrentServer:
    """Create it before the user's file loads, which may keep the streams and the loop."""

    def __init__(self, concurrency: int, replies: Replies) -> None:
        self.replies = replies
        self.threads = ThreadPoolExecutor(concurrency)
        self.loop = asyncio.new_event_loop()
        asyncio.set_event_loop(self.loop)
        # The loop keeps only weak references.
        self.tasks: set[asyncio.Task[None]] = set()
        self.stream: Any = CallLog(replies)
        sys.stdout = io.TextIOWrapper(self.stream, "utf-8", "backslashreplace", write_through=True)
        sys.stderr = io.TextIOWrapper(self.stream, "utf-8", "backslashreplace", write_through=True)
        sys.stdin = CallInput()

    def log(self, text: bytes) -> None:
        self.stream.write(text)

    def serve_requests(self, worker: Worker, requests: BinaryIO) -> None:
        worker.imports.is_disabled = True
        is_async = inspect.iscoroutinefunction(worker.function)
        unread = bytearray()

        def read_requests() -> None:
            data = os.read(requests.fileno(), READ_BYTES)
            if not data:
                self.loop.stop()
            unread.extend(data)
            end = unread.rfind(b"\n") + 1
            for line in unread[:end].splitlines():
                request = json.loads(line)
                if not request:
                    self.replies.send(0, [(b"P", b"")])
                    continue
                task = self.loop.create_task(self.handle_request(worker, is_async, *request))
                self.tasks.add(task)
                task.add_done_callback(self.tasks.discard)
            del unread[:end]

        self.loop.add_reader(requests.fileno(), read_requests)
        self.loop.run_forever()

    async def handle_request(
        self, worker: Worker, is_async: bool, number: int, rows: list[list[Any]], stdin: str | list[int] | None = None
    ) -> None:
        def call() -> Parts | types.CoroutineType[Any, Any, Any]:
            try:
                result = worker.call(number, rows)
                return result if type(result) is types.CoroutineType else worker.encode_results(result, len(rows))
            except BaseException as error:
                return worker.report_error(error)

        current_call.set(number)
        opened.set({})
        try:
            if stdin is not None:
                current_stdin.set(open(decode_text(stdin), encoding="utf-8", errors="surrogateescape"))  # noqa: ASYNC230, SIM115
            called = (
                call()
                if is_async
                else await self.loop.run_in_executor(self.threads, contextvars.copy_context().run, call)
            )
            parts = called if isinstance(called, list) else worker.encode_results(await called, len(rows))
        except BaseException as error:
            parts = worker.report_error(error)
        if stdin is not None:
            current_stdin.get().close()
        worker.examine_process(rows)
        self.replies.end_call(number, parts)
