"""Describes the script's loggers for the workers of a pool, and passes the workers' records to its handlers."""

from __future__ import annotations

import contextlib
import dis
import functools
import linecache
import logging
import os
import pickle
import re
import threading
import traceback
import types
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any, BinaryIO

from ._progress import Progress
from ._worker.marea_pool_logging import (
    PART_HEADER,
    PIPE_NAME,
    SOURCE_MARK,
    Message,
    find_logger,
    identify_filter,
    identify_handler,
    write_message,
)

# Newer versions of cloudpickle give this file name to all code that they send.
UNKNOWN_FILE = "<dynamic-code>"
MARKED_FRAME = re.compile(rf'File "(.*)", line (\d+), in (.*)(\n[ |]*){SOURCE_MARK}')
# As in the program, shorter values and lines are not masked, because they would match ordinary text.
MIN_MASKED_BYTES = 4
MIN_MASKED_LINE_BYTES = 8


class Masker:
    """Replaces each byte of a secret with `*`, as the program does in its logs. A pickle thus keeps its lengths."""

    def __init__(self, values: Collection[str]) -> None:
        self.secrets: set[bytes] = set()
        for value in values:
            whole = value.encode("utf-8", "surrogatepass").strip()
            if len(whole) >= MIN_MASKED_BYTES:
                self.secrets.add(whole)
            lines = [line.strip() for line in whole.split(b"\n")]
            self.secrets.update(line for line in lines if len(line) >= MIN_MASKED_LINE_BYTES)

    def mask(self, value: Any) -> Any:
        """Takes a field as `pack_value` returns it."""
        if not self.secrets or type(value) not in (tuple, str, bytes):
            return value
        if type(value) is tuple:
            return tuple(map(self.mask, value))
        if type(value) is str:
            return self.mask(value.encode("utf-8", "surrogatepass")).decode("utf-8", "surrogatepass")

        masked = bytearray(value)
        for secret in self.secrets:
            for found in re.finditer(re.escape(secret), value):
                masked[found.start() : found.end()] = b"*" * len(secret)
        return bytes(masked)


class SourceFinder:
    """Finds the files and lines of the sent code, which the workers do not have."""

    def __init__(self, code: Collection[types.CodeType]) -> None:
        self.code = code

    @functools.cached_property
    def files(self) -> dict[tuple[str, int | None], set[str]]:
        """The files that have a function of some name at some line."""
        files: dict[tuple[str, int | None], set[str]] = {}
        pending = list(self.code)
        while pending:
            code = pending.pop()
            pending += [constant for constant in code.co_consts if isinstance(constant, types.CodeType)]
            for _, line in dis.findlinestarts(code):
                files.setdefault((code.co_name, line), set()).add(code.co_filename)
        return files

    def find_file(self, file: str, function: str, line: int) -> str:
        if file != UNKNOWN_FILE:
            return file

        found = self.files.get((function, line), set())
        return next(iter(found)) if len(found) == 1 else file

    def complete_frame(self, frame: re.Match[str]) -> str:
        file, line, function, indent = frame.groups()
        file = self.find_file(file, function, int(line))
        source = linecache.getline(file, int(line)).strip()
        return f'File "{file}", line {line}, in {function}' + (indent + source if source else "")

    def complete_fields(self, fields: dict[str, Any]) -> None:
        if fields["pathname"] == UNKNOWN_FILE:
            fields["pathname"] = self.find_file(UNKNOWN_FILE, fields["funcName"], fields["lineno"])
            fields["filename"] = os.path.basename(fields["pathname"])
            fields["module"] = os.path.splitext(fields["filename"])[0]
        if fields["exc_text"]:
            fields["exc_text"] = MARKED_FRAME.sub(self.complete_frame, fields["exc_text"])


def list_loggers() -> list[logging.Logger]:
    named = list(logging.root.manager.loggerDict.values())
    return [logging.root, *[logger for logger in named if isinstance(logger, logging.Logger)]]


def list_active_handlers(logger: logging.Logger) -> list[logging.Handler]:
    return [handler for handler in logger.handlers if type(handler) is not logging.NullHandler]


def describe_logging() -> dict[str, Any]:
    """Returns the settings by which a worker decides which records to send. No result depends on them."""
    loggers = {
        logger.name: {
            "class_module": type(logger).__module__,
            "level": logger.level,
            "propagate": bool(logger.propagate),
            "disabled": bool(logger.disabled),
            "handler_level": min((handler.level for handler in list_active_handlers(logger)), default=None),
            "has_null_handler": any(type(handler) is logging.NullHandler for handler in logger.handlers),
        }
        for logger in list_loggers()
    }
    return {
        "loggers": loggers,
        "disabled_level": logging.root.manager.disable,
        "level_names": [(level, str(name)) for level, name in logging._levelToName.items()],
        "captures_warnings": getattr(logging, "_warnings_showwarning", None) is not None,
    }


@contextlib.contextmanager
def receive_records(folder: Path, sources: SourceFinder, masker: Masker, progress: Progress) -> Iterator[None]:
    """Handles the records of local workers in a thread. The end of the block waits for those that were sent."""
    path = folder / PIPE_NAME
    if not any(map(list_active_handlers, list_loggers())) or not create_pipe(path):
        yield
        return

    with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader, open(path, "wb") as writer:
        os.set_blocking(reader.fileno(), True)
        thread = threading.Thread(target=handle_messages, args=(reader, sources, masker, progress), daemon=True)
        thread.start()
        try:
            yield
        finally:
            # A daemon of a call may keep the pipe open, so an empty message marks the end.
            write_message(writer.fileno(), b"")
            thread.join()


def create_pipe(path: Path) -> bool:
    """Returns false on a file system without named pipes. The records then go to the logs of the run."""
    try:
        os.mkfifo(path, 0o600)
    except OSError:
        return False
    return True


def read_messages(reader: BinaryIO) -> Iterator[bytes]:
    unfinished: dict[bytes, list[bytes]] = {}
    while header := reader.read(PART_HEADER.size):
        message_id, length, is_last = PART_HEADER.unpack(header)
        if length == 0:
            return

        unfinished.setdefault(message_id, []).append(reader.read(length))
        if is_last:
            yield b"".join(unfinished.pop(message_id))


def handle_messages(reader: BinaryIO, sources: SourceFinder, masker: Masker, progress: Progress) -> None:
    for data in read_messages(reader):
        try:
            message = Message(*pickle.loads(data))
            sources.complete_fields(message.fields)
            record = build_record(message.fields, masker)
            with progress.hide_bar():
                handle_record(record, message)
        except BaseException:  # noqa: BLE001
            # A filter or a handler has raised. The workers would wait forever if this thread ended.
            with contextlib.suppress(Exception):
                traceback.print_exc()


def handle_record(record: logging.LogRecord, message: Message) -> None:
    for record_filter in list(find_logger(record.name).filters):
        if identify_filter(record_filter) in message.passed:
            continue
        apply_filter: Any = getattr(record_filter, "filter", record_filter)
        verdict = apply_filter(record)
        if not verdict:
            return
        if isinstance(verdict, logging.LogRecord):
            record = verdict

    for owner in message.owners:
        for handler in list_active_handlers(find_logger(owner)):
            if record.levelno >= handler.level and identify_handler(handler) not in message.passed:
                handler.handle(record)


def build_record(fields: dict[str, Any], masker: Masker) -> logging.LogRecord:
    record = logging.makeLogRecord({})
    started = record.created - record.relativeCreated / 1000

    vars(record).update({name: unpack_value(masker.mask(value)) for name, value in fields.items()})
    # The name selects the filters, and may equal a weak password such as `postgres`.
    record.name = fields["name"]
    record.relativeCreated = (record.created - started) * 1000
    return record


def unpack_value(value: Any) -> Any:
    if type(value) is not tuple:
        return value

    data, text = value
    try:
        return pickle.loads(data)
    except Exception:  # noqa: BLE001
        return text
