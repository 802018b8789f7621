"""Prepares the function, and calls it for one request after the other."""

# The loop runs the user's code and must survive whatever that code raises.
# ruff: noqa: BLE001

from __future__ import annotations

import json
import os
import types

from .binding import Binding
from .conversion import decode_text
from .errors import SetupError, describe_error, format_traceback
from .loading import StandardImports, find_function, load_module, read_source
from .mistakes import MistakeFinder
from .replies import Replies, encode_text
from .results import encode_map_output, encode_output, split_batch
from .streams import redirect_stdin

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, BinaryIO

    # Letters of replies, with their payloads.
    Parts = list[tuple[bytes, bytes]]


class Worker:
    """The loaded function, and the state that its calls share."""

    def __init__(self, setup: dict[str, Any], log: Callable[[bytes], None]) -> None:
        # `marea.map` sends its items in the column `item`, or with `columns`, its rows as JSON in each cell.
        map_mode = {"1": "1", "columns": "columns"}.get(os.environ.pop("MAREA_CALL_JSON", ""))
        if map_mode == "1" and "item" not in setup["columns"]:
            raise SetupError("MAREA_CALL_JSON is set, but the pieces have no column `item`", "unset the variable")
        file = decode_text(setup["file"])
        source = read_source(file)
        self.log = log
        self.out = os.path.abspath(decode_text(setup["out"]))
        self.is_batch = setup["batch"] is not None
        self.shares_out = (setup["batch"] or 1) * setup["concurrency"] == 1
        self.imports = StandardImports(os.path.dirname(os.path.realpath(file)))
        module = load_module(file, source, self.imports)
        with self.imports:
            self.function = find_function(module, file, setup["function"])
            binding = Binding(self.function, module, setup)
            binding.bind_parameters(setup, map_mode)
            self.mistakes = MistakeFinder(file, source, module, self.out)
        self.takes_out = binding.takes_out
        self.call_with_values = binding.build_call(self.function)
        self.encode = encode_map_output if map_mode else encode_output
        self.event_loop: Any = None

    def call(self, number: int, rows: list[list[Any]]) -> Any:
        if self.takes_out:
            for position, values in enumerate(rows):
                values.append(self.out if self.shares_out else f"{self.out}/{number}-{position}")
        return self.call_with_values(rows if self.is_batch else rows[0])

    def encode_results(self, result: Any, count: int) -> Parts:
        if not self.is_batch:
            return [(b"O", self.encode(result))]
        parts = []
        for own in split_batch(result, count):
            try:
                parts.append((b"O", self.encode(own)))
            except Exception as error:
                parts.append((b"E", encode_text(describe_error(error))))
        return parts

    def report_error(self, error: BaseException) -> Parts:
        self.log(format_traceback(error, self.imports))
        return [(b"X", encode_text(describe_error(error)))]

    def examine_process(self, rows: list[list[Any]]) -> None:
        self.mistakes.examine([values[-1] for values in rows] if self.takes_out else [])

    def serve_requests(self, requests: BinaryIO, replies: Replies) -> None:
        parse_request = json.JSONDecoder().raw_decode
        working_folder = os.open(".", getattr(os, "O_PATH", os.O_RDONLY))
        for line in requests:
            request = parse_request(line.decode())[0]
            number = request[0]
            rows = request[1]
            has_stdin = len(request) > 2
            try:
                if has_stdin:
                    redirect_stdin(decode_text(request[2]))
                result = self.call(number, rows)
                if type(result) is types.CoroutineType:
                    result = self.await_result(result)
                parts = self.encode_results(result, len(rows))
            except KeyboardInterrupt:
                raise
            except BaseException as error:
                parts = self.report_error(error)
            # A large result must not stay in memory during the next call.
            result = None
            if has_stdin:
                redirect_stdin(os.devnull)
            if self.takes_out or self.mistakes.calls_left:
                self.examine_process(rows)
            replies.end_call(number, parts)
            del parts
            os.fchdir(working_folder)

    def await_result(self, coroutine: Any) -> Any:
        # All pieces share one loop, because clients that the function keeps are bound to it.
        if self.event_loop is None:
            with self.imports:
                import asyncio

                self.event_loop = asyncio.new_event_loop()
                asyncio.set_event_loop(self.event_loop)
        return self.event_loop.run_until_complete(coroutine)
