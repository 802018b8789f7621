"""Sends replies to Marea.

A request is a line of JSON: the number of the call, the values of each piece, and with `--from` a file for standard
input. Text that is not UTF-8 is a list of bytes. The empty request is a ping.

A reply is a line with a letter, the number of its call and a length, and then that many bytes:

    R  ready; 1 if the function takes `out`, and 0 otherwise
    F  the function cannot be called at all: a message, a tab and a hint
    O  the output of a piece. The O and E of one call follow each other, one per piece
    E  why one piece of a call has failed
    X  why a whole call has failed
    L  the log of a call, if others run at the same time
    U  the files that a call has opened, right before its end
    N  a warning for the user
    P  the answer to a ping
"""

from __future__ import annotations

from _thread import RLock

from .opened import opened, take_opened_files
from .streams import flush_streams, write_all

# Larger payloads are not copied to join them with their first lines.
MAX_JOINED_BYTES = 64 << 10

known_warnings: set[str] = set()
unsent_warnings: list[str] = []


def warn_once(text: str) -> None:
    """Has the next result carry a warning, unless an earlier one has."""
    if text not in known_warnings:
        known_warnings.add(text)
        unsent_warnings.append(f"warning: {text}")


def encode_text(text: str) -> bytes:
    return text.encode("utf-8", "backslashreplace")


class Replies:
    """The pipe to Marea. Threads may share it."""

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor
        self.lock = RLock()

    def send(self, number: int, parts: list[tuple[bytes, bytes]]) -> None:
        """Sends letters with their payloads, and nothing between them."""
        with self.lock:
            # Most replies are one short result.
            if len(parts) == 1 and len(parts[0][1]) <= MAX_JOINED_BYTES:
                letter, payload = parts[0]
                return write_all(self.descriptor, b"%b %d %d\n%b" % (letter, number, len(payload), payload))
            joined = []
            for letter, payload in parts:
                joined.append(b"%b %d %d\n" % (letter, number, len(payload)))
                if len(payload) > MAX_JOINED_BYTES:
                    write_all(self.descriptor, b"".join(joined))
                    write_all(self.descriptor, payload)
                    joined.clear()
                else:
                    joined.append(payload)
            write_all(self.descriptor, b"".join(joined))

    def end_call(self, number: int, parts: list[tuple[bytes, bytes]]) -> None:
        """Sends the results of a call, after its log and the warnings."""
        flush_streams()
        if unsent_warnings:
            with self.lock:
                parts = [(b"N", encode_text(unsent_warnings.pop(0))) for _ in range(len(unsent_warnings))] + parts
        self.send(number, [take_opened_files(), *parts] if opened.get() else parts)
