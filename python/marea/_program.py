"""Finds and starts the `marea` program, and passes its progress on."""

from __future__ import annotations

import codecs
import contextlib
import fcntl
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, Callable

from ._errors import Error
from ._progress import Progress

EXIT_INTERRUPTED = 130
# Ctrl-C in a terminal reaches the program too. It gets this long to stop before it is sent a signal of its own.
INTERRUPT_GRACE_SECONDS = 1
# The error message is at the end of standard error.
MAX_KEPT_CHARACTERS = 64 * 1024
READ_BYTES = 64 * 1024
# Large results pass a pipe of this size with fewer turns. Only Linux has the command that sets it.
OUTPUT_PIPE_BYTES = 1 << 20
SET_PIPE_SIZE = 1031
ESCAPE_SEQUENCE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
# Reads the standard output of the running program in a thread of its own, and returns the part after the outputs.
StreamReader = Callable[["subprocess.Popen[bytes]"], bytes]


@dataclass(frozen=True)
class Completion:
    """How one start of the program ended."""

    exit_code: int
    stdout: bytes
    stderr: str

    def build_error(self) -> Error:
        text = ESCAPE_SEQUENCE.sub("", self.stderr).replace("\r", "\n")
        message = re.split(r"^error: ", text, flags=re.MULTILINE)[-1].strip()
        return Error(message or f"marea ended with exit code {self.exit_code}", self.exit_code)


def find_program() -> str:
    """Returns MAREA_PROGRAM, or else the program that was installed with this package, or else the one on PATH."""
    chosen = os.environ.get("MAREA_PROGRAM")
    if chosen:
        return os.path.abspath(shutil.which(chosen) or chosen)
    packages = Path(__file__).absolute().parent.parent
    # `pip install --target DIR` uses DIR/bin. Other installations have PREFIX/lib/pythonX.Y/site-packages.
    prefixes = [packages, *list(packages.parents)[2:3]] if packages.name.endswith("-packages") else [packages]
    folders = [str(prefix / "bin") for prefix in prefixes] + [os.path.dirname(sys.executable)]
    found = shutil.which("marea", path=os.pathsep.join(folders)) or shutil.which("marea")
    if found is None:
        raise Error("cannot find the `marea` program; install this package with pip, or set MAREA_PROGRAM to its path")
    return os.path.abspath(found)


@dataclass(frozen=True)
class Program:
    """The program, with the folder and the environment of one run."""

    path: str
    folder: str
    environment: Mapping[str, str]

    def execute(
        self,
        arguments: Sequence[str],
        stdin: bytes | None = b"",
        progress: Progress | None = None,
        read_stream: StreamReader | None = None,
    ) -> Completion:
        """Runs the program to its end. With `stdin=None`, it reads the standard input of this process."""
        # With files for input and output, one thread can relay standard error and no pipe can fill up.
        with tempfile.TemporaryFile() as source, tempfile.TemporaryFile() as sink:
            source.write(stdin or b"")
            source.seek(0)
            reader, writer = progress.open_channel() if progress else os.pipe()
            stdout = subprocess.PIPE if read_stream else sink.fileno()
            try:
                process = self.spawn(arguments, None if stdin is None else source.fileno(), stdout, writer)
                if read_stream:
                    thread = threading.Thread(target=lambda: sink.write(read_stream(process)), daemon=True)
                    thread.start()
                stderr = wait_for_exit(process, reader, progress)
            finally:
                os.close(reader)
            if read_stream:
                thread.join()
            if process.returncode in (EXIT_INTERRUPTED, -signal.SIGINT):
                raise KeyboardInterrupt
            sink.seek(0)
            return Completion(process.returncode, sink.read(), stderr)

    @contextlib.contextmanager
    def open_output(self, arguments: Sequence[str]) -> Iterator[BinaryIO]:
        """Yields the standard output of the program while it runs. If the program ends it early, raises its error."""
        reader, writer = os.pipe()
        with open(reader, "rb") as output, tempfile.TemporaryFile() as log:
            try:
                if sys.platform == "linux":
                    with contextlib.suppress(OSError):
                        fcntl.fcntl(writer, SET_PIPE_SIZE, OUTPUT_PIPE_BYTES)
                process = self.spawn(arguments, subprocess.DEVNULL, writer, os.dup(log.fileno()))
            finally:
                os.close(writer)
            try:
                yield output
            except Error:
                if output.peek(1) or process.wait() == 0:
                    raise
                log.seek(0)
                raise Completion(process.returncode, b"", log.read().decode("utf-8", "replace")).build_error() from None
            finally:
                process.kill()
                process.wait()

    def spawn(self, arguments: Sequence[str], stdin: int | None, stdout: int, stderr: int) -> subprocess.Popen[bytes]:
        """Starts the program, and closes this process's copy of `stderr`."""
        command = [self.path, *arguments]
        try:
            return subprocess.Popen(
                command, stdin=stdin, stdout=stdout, stderr=stderr, cwd=self.folder, env=self.environment
            )
        except OSError as error:
            raise Error(f"cannot start {self.path}: {error.strerror}") from error
        finally:
            os.close(stderr)


def wait_for_exit(process: subprocess.Popen[bytes], reader: int, progress: Progress | None) -> str:
    """Returns the end of the program's standard error. After any exception, stops the program before raising it."""
    try:
        stderr = relay_stderr(reader, progress)
        process.wait()
    except BaseException:
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(INTERRUPT_GRACE_SECONDS)
            process.send_signal(signal.SIGINT)
            relay_stderr(reader, progress)
            process.wait()
        finally:
            # The program still runs only if a second Ctrl-C ended the wait.
            process.terminate()
        raise
    return stderr


def relay_stderr(reader: int, progress: Progress | None) -> str:
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    kept = ""
    while data := read_available(reader):
        text = decoder.decode(data)
        kept = (kept + text)[-MAX_KEPT_CHARACTERS:]
        if progress:
            progress.write(text)
    return kept


def read_available(reader: int) -> bytes:
    try:
        return os.read(reader, READ_BYTES)
    except OSError:
        # A pseudo-terminal reports its end as an error.
        return b""
