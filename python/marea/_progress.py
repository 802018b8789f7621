"""Shows the progress of the program in a terminal, a notebook or a log."""

from __future__ import annotations

import contextlib
import fcntl
import html
import os
import re
import struct
import sys
import termios
import threading
import tty
from collections.abc import Iterator
from typing import Any

# The program draws only its bar on a terminal with two rows.
NOTEBOOK_SIZE = struct.pack("HHHH", 2, 200, 0, 0)
DRAWN_LINE = re.compile(r"\r([█░]*) ?([^\r\n\x1b]*)\x1b\[J")
# The program ends each drawing of its bar with this, and leaves the cursor in the bar's first line.
END_OF_BAR = re.compile(r"\x1b\[J(\x1b\[\d+A)?\Z")
ERASE_BAR = "\r\x1b[J"
SUMMARY = re.compile(r"([\d,]+) of ([\d,]+) pieces? done[^;\n]*")
NEW_PIECES = re.compile(r"([\d,]+ pieces?) (is|are) new or unfinished")
UNFINISHED_NOTE = re.compile(r"(?<![\[;?\d])\d[\d,]*( [a-z ]*)?\Z")
BAR_COLUMNS = 30
# Lines below the bar of a notebook.
MAX_NOTES = 20


class Progress:
    """Copies the program's standard error to `sys.stderr`, which need not be descriptor 2."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.has_bar = False

    def open_channel(self) -> tuple[int, int]:
        """Returns the two ends of the program's standard error."""
        if not is_terminal():
            return os.pipe()
        return open_terminal(fcntl.ioctl(sys.stderr.fileno(), termios.TIOCGWINSZ, bytes(8)))

    def write(self, text: str) -> None:
        if sys.stderr is not None and text:
            with self.lock:
                sys.stderr.write(text)
                sys.stderr.flush()
                self.has_bar = END_OF_BAR.search(text) is not None

    @contextlib.contextmanager
    def hide_bar(self) -> Iterator[None]:
        """Lets another thread print lines. The program draws its bar again below them."""
        with self.lock:
            if self.has_bar:
                self.write(ERASE_BAR)
                self.has_bar = False
            yield


class NotebookProgress(Progress):
    """Turns the program's bar and its notes into one output of the cell, which it updates.

    A notebook shows standard error in red, so only problems go there.
    """

    def __init__(self, display: Any) -> None:
        super().__init__()
        self.share = 0.0
        self.label = "starting"
        self.notes: list[str] = []
        self.has_failed = False
        self.unread = ""
        self.shown = self.describe()
        self.handle = display(self.shown, raw=True, display_id=True)

    def open_channel(self) -> tuple[int, int]:
        return open_terminal(NOTEBOOK_SIZE)

    def write(self, text: str) -> None:
        self.unread += text
        for bar, label in [drawn for drawn in DRAWN_LINE.findall(self.unread) if drawn[1]][-1:]:
            self.share = bar.count("█") / max(len(bar), 1)
            self.label = label
        lines, _, self.unread = DRAWN_LINE.sub("", self.unread).rpartition("\n")
        for line in lines.splitlines():
            self.add_line(line)
        if self.describe() != self.shown:
            self.shown = self.describe()
            self.handle.update(self.shown, raw=True)

    def add_line(self, line: str) -> None:
        summary = SUMMARY.match(line)
        self.has_failed |= line.startswith(("failed", "error"))
        if summary:
            done, total = (int(number.replace(",", "")) for number in summary.groups())
            self.share = done / max(total, 1)
            self.label = line
        elif self.has_failed or line.startswith("warning"):
            super().write(f"{line}\n")
        else:
            self.notes.append(line)

    def describe(self) -> dict[str, str]:
        filled = round(self.share * BAR_COLUMNS)
        notes = "".join(f"\n{note}" for note in self.notes[-MAX_NOTES:])
        return {
            "text/plain": f"{'█' * filled}{'░' * (BAR_COLUMNS - filled)} {self.label}{notes}",
            "text/html": f'<progress value="{self.share:.3f}" style="vertical-align: middle"></progress> '
            f"{html.escape(self.label)}<pre>{html.escape(notes)}</pre>",
        }


class ExplainedProgress(Progress):
    """Gives the reason that only the pool knows for new pieces."""

    def __init__(self, display: Progress, reason: str) -> None:
        super().__init__()
        self.display = display
        self.reason = reason
        self.unread = ""

    def open_channel(self) -> tuple[int, int]:
        return self.display.open_channel()

    @contextlib.contextmanager
    def hide_bar(self) -> Iterator[None]:
        with self.display.hide_bar():
            yield

    def write(self, text: str) -> None:
        text = self.unread + text
        # The rest of a line may come with the next text.
        unfinished = UNFINISHED_NOTE.search(text)
        end = unfinished.start() if unfinished else len(text)
        self.unread = text[end:]
        self.display.write(NEW_PIECES.sub(self.explain, text[:end]))

    def explain(self, note: re.Match[str]) -> str:
        return f"{note[1]} {'runs' if note[2] == 'is' else 'run'} again, because {self.reason}"


def choose_progress() -> Progress:
    modules: dict[str, Any] = sys.modules
    shell = modules["IPython"].get_ipython() if "IPython" in modules and "IPython.display" in modules else None
    is_notebook = hasattr(shell, "kernel") and os.environ.get("TERM") != "dumb"
    return NotebookProgress(modules["IPython.display"].display) if is_notebook else Progress()


def is_terminal() -> bool:
    try:
        return sys.stderr.isatty() and os.isatty(sys.stderr.fileno())
    except (AttributeError, OSError, ValueError):
        return False


def open_terminal(size: bytes) -> tuple[int, int]:
    """Returns a pseudo-terminal, so that the program draws its live progress display."""
    reader, writer = os.openpty()
    tty.setraw(writer)
    fcntl.ioctl(writer, termios.TIOCSWINSZ, size)
    return reader, writer
