"""`marea.run`, and the steps of a run that `marea.map` and `marea.Pool` share."""

from __future__ import annotations

import inspect
import json
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any, BinaryIO

from ._errors import Error, Failure, PiecesFailed
from ._options import build_flags, format_value
from ._program import Program, StreamReader, find_program
from ._progress import Progress, choose_progress
from ._tables import encode_json_lines, is_table, list_records

EXIT_FAILED = 1
# An error message lists only the first failures; `PiecesFailed.failures` has all.
MAX_DESCRIBED_FAILURES = 3


class Run:
    """A named run in the current folder, on this computer or on a cluster."""

    def __init__(self, name: str, options: Mapping[str, object], variables: Mapping[str, str] | None = None) -> None:
        if name.startswith("-"):
            raise ValueError(f"the name of a run must start with a letter, but got {name!r}")
        self.name = name
        self.options = dict(options)
        environment = {**os.environ, **(variables or {})}
        # In the environment, because other users can read a command line.
        token = self.options.pop("token", None)
        if token is not None:
            environment["MAREA_TOKEN"] = format_value(token)
        # The program must know the calling notebook, whose edits repeat nothing. Jupyter sets this variable itself.
        if notebook := getattr(sys.modules.get("__main__"), "__vsc_ipynb_file__", None):
            environment.setdefault("JPY_SESSION_NAME", notebook)
        if options.get("call"):
            refuse_recursion()
            prefer_own_python(environment)
        self.program = Program(find_program(), os.getcwd(), environment)
        self.location = build_flags({"local": not options.get("image"), "server": options.get("server")})
        # The status at the end of this start.
        self.status: dict[str, Any] = {}

    def execute(
        self,
        words: Sequence[str],
        stdin: bytes | None,
        read_results: Callable[[list[dict[str, Any]]], list[Any]],
        progress: Progress | None = None,
        read_stream: StreamReader | None = None,
    ) -> None:
        """Runs the pieces. If some fail, `read_results` turns the rows into `PiecesFailed.results`."""
        flags = ["--output=json", *(["--stream"] if read_stream else []), *build_flags(self.options)]
        arguments = ["run", self.name, *flags, *(["--", *words] if words else [])]
        completion = self.program.execute(arguments, stdin, progress or choose_progress(), read_stream)
        status = self.status = parse_status(completion.stdout)
        if completion.exit_code == 0:
            return
        # Without failed pieces in the status of this start, the rows may be those of an earlier start.
        if completion.exit_code != EXIT_FAILED or not status.get("failed") or status.get("stale"):
            raise completion.build_error()
        rows = self.fetch_rows()
        failures = list_failures(status, rows)
        raise PiecesFailed(describe_failures(status, failures), read_results(rows), failures, rows)

    def fetch_rows(self) -> list[dict[str, Any]]:
        completion = self.program.execute(["result", self.name, *self.location, "--table=jsonl"])
        # The program prints the rows of an incomplete run, too.
        if completion.exit_code != 0 and not (completion.exit_code == EXIT_FAILED and completion.stdout):
            raise completion.build_error()
        return [json.loads(line.decode("utf-8", "surrogateescape")) for line in completion.stdout.splitlines()]

    def fetch_status(self) -> dict[str, Any]:
        return parse_status(self.program.execute(["status", self.name, *self.location, "--output=json"]).stdout)

    def open_output(self) -> AbstractContextManager[BinaryIO]:
        """Returns the outputs of the successful pieces."""
        return self.program.open_output(["result", self.name, *self.location, "--output=-"])

    def fetch_result(self, flags: Sequence[str]) -> bytes:
        completion = self.program.execute(["result", self.name, *self.location, *flags])
        if completion.exit_code != 0:
            raise completion.build_error()
        return completion.stdout


@dataclass(frozen=True)
class Result:
    """The result of a finished run.

    `rows` has one dict per piece: `index`, its values, `state`, `exit_code`, `seconds`, `memory_bytes`, `error` and
    `output`. If an output is a JSON object, its fields replace `output`. The attribute `output` is the whole result.
    """

    name: str
    rows: list[dict[str, Any]] = field(repr=False)
    output: str = field(repr=False)
    _run: Run = field(repr=False, compare=False)

    def save(self, folder: str | os.PathLike[str], *, overwrite: bool = False, prune_saved: bool = False) -> None:
        """Writes the files of the run's latest start into `folder`.

        `overwrite` also replaces other files, and `prune_saved` removes those that the run no longer makes.
        """
        options = {"save": os.path.abspath(folder), "overwrite": overwrite, "prune_saved": prune_saved}
        self._run.fetch_result(build_flags(options))


def run(command: str | Sequence[str | os.PathLike[str]] | None = None, *, name: str, **options: object) -> Result:
    """Runs a command for each piece, like `marea run`, and waits for the result.

    `command` is a list of words, a string for a shell, or None with `call="FILE.py:FUNCTION"`. Each option of the
    program is a keyword: `each="texts"`, `range=range(1, 5)`, `grid={"rate": [0.1, 0.01]}`, `set={"SEED": 1}`,
    `from_="earlier"`, `fail_fast=True`. A list repeats its option. `rows=` also takes dictionaries or a DataFrame.
    Progress goes to `sys.stderr`.

    Raises `PiecesFailed` if pieces fail, and `Error` if the run fails otherwise.
    """
    words = []
    if isinstance(command, str):
        options["shell"] = command
    elif command is not None:
        words = [format_value(word) for word in command]
    reads_stdin = any(isinstance(value, str) and value == "-" for value in options.values())
    stdin = None if reads_stdin else b""
    if is_table(options.get("rows")):
        stdin = encode_json_lines(list_records(options["rows"]))
        options["rows"] = "-"
    started = Run(name, options)
    started.execute(words, stdin, lambda rows: [row if row["state"] == "done" else None for row in rows])
    rows = started.fetch_rows()
    # Fetched at once, because the next start with this name replaces it.
    output = started.fetch_result(["--output=-"]).decode("utf-8", "surrogateescape")
    return Result(name, rows, output, started)


def refuse_recursion() -> None:
    """Raises if a worker is loading the user's file, and that file starts a run, which would load it again."""
    frame = inspect.currentframe()
    while frame is not None:
        if (frame.f_code.co_filename, frame.f_code.co_name) == ("<marea>", "load_module"):
            raise Error('the file starts a run when it is loaded; move that call under `if __name__ == "__main__":`')
        frame = frame.f_back


def prefer_own_python(environment: dict[str, str]) -> None:
    """Makes `python3` this interpreter, so that workers find the packages of an environment that is not activated."""
    folder = os.path.dirname(sys.executable)
    folders = os.get_exec_path(environment)
    if folder and folders[:1] != [folder] and os.path.exists(os.path.join(folder, "python3")):
        environment["PATH"] = os.pathsep.join([folder, *folders])


def parse_status(stdout: bytes) -> dict[str, Any]:
    try:
        status = json.loads(stdout)
    except ValueError:
        return {}
    return status if isinstance(status, dict) else {}


def list_failures(status: Mapping[str, Any], rows: Sequence[Mapping[str, Any]]) -> list[Failure]:
    """Returns all failed pieces. The status has details, but only for the first ones."""
    failures = {row["index"]: Failure(row["index"], "", row["error"], []) for row in rows if row["state"] == "failed"}
    for entry in status.get("failures", []):
        failures[entry["index"]] = Failure(entry["index"], entry["label"], entry["reason"], entry["last_lines"])
    return [failures[index] for index in sorted(failures)]


def describe_failures(status: Mapping[str, Any], failures: Sequence[Failure]) -> str:
    lines = [status.get("error") or f"{status['failed']} of {status['total']} pieces failed"]
    for failure in failures[:MAX_DESCRIBED_FAILURES]:
        lines.append(f"  piece {failure.index} ({failure.label}): {failure.reason}")
    return "\n".join(lines)
