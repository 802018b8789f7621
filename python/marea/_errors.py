"""The errors that the package raises."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any


class Error(Exception):
    """A run could not start or finish. `exit_code` is that of the program, or None if the program did not run."""

    def __init__(self, message: str, exit_code: int | None = None) -> None:
        super().__init__(message)
        self.exit_code = exit_code


@dataclass(frozen=True)
class Failure:
    """A failed piece. `index` counts from 0. Only the first failures of a run have a `label` and `last_lines`."""

    index: int
    label: str
    reason: str
    last_lines: list[str]


class PiecesFailed(Error):
    """Some pieces failed. The same call again runs only the pieces that have no result.

    `results` has one entry per piece, in order: the function's result for `map`, the row for `run`, and None if the
    piece failed or did not finish. `rows` describes every piece, as in `Result`. An iterator of `Pool` raises this
    for one item, and fills only `failures`.
    """

    def __init__(
        self,
        message: str,
        results: Sequence[Any] = (),
        failures: Sequence[Failure] = (),
        rows: Sequence[dict[str, Any]] = (),
    ) -> None:
        super().__init__(message, exit_code=1)
        self.results = list(results)
        self.failures = list(failures)
        self.rows = list(rows)
