"""The standard streams of the user's code, apart from the pipes to Marea."""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import BinaryIO


def flush_streams() -> None:
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except Exception:  # noqa: BLE001, S112
            # The user's code closed or replaced the stream.
            continue


def write_all(descriptor: int, data: bytes) -> None:
    written = os.write(descriptor, data)
    while written < len(data):
        written += os.write(descriptor, memoryview(data)[written:])


def print_log(text: bytes) -> None:
    flush_streams()
    write_all(2, text)


def redirect_descriptor(descriptor: int, path: str, inheritable: bool = True) -> None:
    opened = os.open(path, os.O_RDONLY)
    if opened == descriptor:
        os.set_inheritable(descriptor, inheritable)
    else:
        os.dup2(opened, descriptor, inheritable)
        os.close(opened)


def redirect_stdin(path: str) -> None:
    redirect_descriptor(0, path)
    # A new object, because the old one may hold unread input of the previous piece.
    sys.stdin = open(0, encoding="utf-8", errors="surrogateescape", closefd=False)  # noqa: SIM115


def take_pipes() -> tuple[BinaryIO, int]:
    """Moves the requests and replies to private descriptors, so that the user's code cannot disturb them."""
    requests = os.dup(0)
    replies = os.dup(1)
    os.dup2(2, 1)
    redirect_descriptor(0, os.devnull)

    # A forked child that kept the pipes open would hide the death of this process from Marea.
    def release_pipes() -> None:
        for descriptor in (requests, replies):
            redirect_descriptor(descriptor, os.devnull, inheritable=False)

    os.register_at_fork(after_in_child=release_pipes)
    return open(requests, "rb", closefd=False), replies
