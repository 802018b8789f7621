"""Gives a worker the loggers of the script, and sends their records to the script's handlers.

Records travel through a named pipe in the pool's folder: Marea follows no path there, and nothing reaches the disk.
Without that pipe, as on a cluster, they go to standard error.
"""

from __future__ import annotations

import contextlib
import io
import logging
import os
import pickle
import re
import select
import struct
import sys
import traceback
from collections.abc import Iterator
from typing import Any, NamedTuple

PIPE_NAME = "log-records"
# The id of a message, the length of this part, and whether it is the last one.
PART_HEADER = struct.Struct("!8sH?")
# A pipe keeps a write of this size together, so all workers can share it.
MAX_PART_BYTES = select.PIPE_BUF - PART_HEADER.size
PLAIN_TYPES = (type(None), bool, int, float, str, bytes)
# Stands for the source line of a frame in a traceback.
SOURCE_MARK = "\0"
STDERR_FORMATTER = logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s")


class Message(NamedTuple):
    """A record on its way to the script."""

    # The loggers whose handlers get the record.
    owners: list[str]
    # The handlers and filters that the record has passed in the worker. The script skips its own copies of them.
    passed: list[str]
    # The attributes of the record. Any that is not plain is a pair of its pickle and its text.
    fields: dict[str, Any]


def find_logger(name: str) -> logging.Logger:
    return logging.root if name == logging.root.name else logging.getLogger(name)


def list_handlers(logger: logging.Logger | None) -> Iterator[logging.Handler]:
    """Returns the handlers that the records of a logger reach."""
    while logger is not None:
        yield from logger.handlers
        logger = logger.parent if logger.propagate else None


def identify_handler(handler: logging.Handler) -> str:
    """Returns a text that is equal for handlers of two processes that write to the same place."""
    if isinstance(handler, logging.FileHandler):
        return handler.baseFilename
    if isinstance(handler, logging.StreamHandler):
        # The streams of a worker are not those of the script.
        return f"a stream of process {os.getpid()}"
    return f"{type(handler).__module__}.{type(handler).__qualname__}"


def identify_filter(record_filter: Any) -> str:
    definition = record_filter if hasattr(record_filter, "__qualname__") else type(record_filter)
    return f"{definition.__module__}.{definition.__qualname__}"


class RelayHandler(logging.Handler):
    """Stands for the handlers that one logger has in the script."""

    def __init__(self, owner: str, level: int, pipe: int | None) -> None:
        super().__init__(level)
        self.owner = owner
        self.pipe = pipe

    def emit(self, record: logging.LogRecord) -> None:
        logger = find_logger(record.name)
        handlers = [handler for handler in list_handlers(logger) if record.levelno >= handler.level]
        relays = [handler for handler in handlers if isinstance(handler, RelayHandler)]
        if self not in relays:
            relays = [self]
        # The first relay sends the record for all of them.
        if self is not relays[0]:
            return

        passed = [identify_handler(handler) for handler in handlers if handler not in relays]
        passed += map(identify_filter, logger.filters)
        try:
            fields = read_fields(record)
            is_sent = self.send([relay.owner for relay in relays], passed, fields)
            if not is_sent and not any(map(is_printing, handlers)):
                print_record(fields)
        except Exception:  # noqa: BLE001
            self.handleError(record)

    def send(self, owners: list[str], passed: list[str], fields: dict[str, Any]) -> bool:
        """Returns false if the script does not listen."""
        if self.pipe is None:
            return False

        packed = {name: pack_value(value) for name, value in fields.items()}
        try:
            write_message(self.pipe, pickle.dumps(tuple(Message(owners, passed, packed))))
        except OSError:
            self.pipe = None
            return False
        return True


def read_fields(record: logging.LogRecord) -> dict[str, Any]:
    """Returns the attributes of a record, with its arguments and its exception as text."""
    fields = {**vars(record), "args": (), "exc_info": None}
    # Formatters for JSON take a dictionary as the message.
    if record.args or not isinstance(record.msg, dict):
        fields["msg"] = record.getMessage()
    if record.exc_info and record.exc_info[1] is not None:
        fields["exc_text"] = format_exception(record.exc_info[1], record.exc_info[2])
    if record.processName == "MainProcess":
        fields["processName"] = f"PoolWorker-{record.process}"
    return fields


def pack_value(value: object) -> object:
    if type(value) in PLAIN_TYPES:
        return value

    try:
        data = pickle.dumps(value)
    except Exception:  # noqa: BLE001
        data = b""

    try:
        return data, str(value)
    except Exception:  # noqa: BLE001
        return data, object.__repr__(value)


def format_exception(error: BaseException, frames: Any) -> str:
    """Returns a traceback with marks for its source lines. A worker that read the script would depend on all of it."""
    report = traceback.TracebackException(type(error), error, frames, lookup_lines=False)

    pending: list[Any] = [report]
    while pending:
        part = pending.pop()
        part.stack = traceback.StackSummary.from_list(
            [(frame.filename, frame.lineno, frame.name, SOURCE_MARK) for frame in part.stack]
        )
        inner = [part.__cause__, part.__context__, *(getattr(part, "exceptions", None) or ())]
        pending += [other for other in inner if other is not None]

    return "".join(report.format()).rstrip("\n")


def is_printing(handler: logging.Handler) -> bool:
    return isinstance(handler, logging.StreamHandler) and handler.stream in (sys.stdout, sys.stderr)


def print_record(fields: dict[str, Any]) -> None:
    record = logging.makeLogRecord(fields)
    if record.exc_text:
        record.exc_text = re.sub(rf"\n[ |]*{SOURCE_MARK}", "", record.exc_text)

    sys.stderr.write(STDERR_FORMATTER.format(record) + "\n")
    sys.stderr.flush()


def write_message(pipe: int, data: bytes) -> None:
    message_id = os.urandom(8)
    for start in range(0, max(len(data), 1), MAX_PART_BYTES):
        part = data[start : start + MAX_PART_BYTES]
        os.write(pipe, PART_HEADER.pack(message_id, len(part), start + len(part) == len(data)) + part)


def open_pipe(folder: str) -> int | None:
    with contextlib.suppress(OSError):
        # Without a reader, this fails instead of waiting.
        pipe = os.open(os.path.join(folder, PIPE_NAME), os.O_WRONLY | os.O_NONBLOCK)
        os.set_blocking(pipe, True)
        return pipe
    return None


def configure_logging(setup: dict[str, Any], folder: str, own_modules: list[str]) -> None:
    """Applies what `marea._logging.describe_logging` returns. Call it after the modules have set up their loggers."""
    for level, name in setup["level_names"]:
        logging.addLevelName(level, name)
    if setup["captures_warnings"]:
        logging.captureWarnings(True)

    pipe = open_pipe(folder)
    for name, settings in setup["loggers"].items():
        # A library with its own class of loggers, such as astropy, must be the one that creates them.
        if settings["class_module"] not in sys.modules:
            continue

        logger = find_logger(name)
        logger.level = settings["level"]
        logger.propagate = settings["propagate"]
        logger.disabled = settings["disabled"]

        # The script has imported the same modules, so it has their handlers too.
        logger.handlers = [handler for handler in logger.handlers if may_be_read(handler, own_modules)]
        if settings["handler_level"] is not None:
            logger.addHandler(RelayHandler(name, settings["handler_level"], pipe))
        elif settings["has_null_handler"]:
            logger.addHandler(logging.NullHandler())

    # This also makes all loggers look up their levels again.
    logging.disable(setup["disabled_level"])


def may_be_read(handler: logging.Handler, own_modules: list[str]) -> bool:
    """Returns true if a handler may collect records for the calls themselves."""
    if isinstance(getattr(handler, "stream", None), io.StringIO):
        return True
    return type(handler).__module__ in own_modules and not isinstance(handler, logging.StreamHandler)
