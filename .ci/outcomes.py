"""Decides for all levels which failed tests are repeated: those that timed out, once, alone and with the same seed.

No other failure is repeated, because a lost or doubled ballot may need a race that a second run does not have.
libs/testing/testkit-base/src/wait.rs decides what a time-out is.
"""

from __future__ import annotations

import re
import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

# More time-outs than this have a common cause, which repeating does not remove.
MAX_REPEATED_TESTS = 8
MAX_CAUSE_LINES = 25
# The failure of a test that has panicked or returned an error, in the words of nextest.
PANICKED = "test failure with exit code 101"


@dataclass
class Outcome:
    """How one test has ended."""

    binary: str
    name: str
    failure: str | None
    output: str

    def has_only_time_outs(self) -> bool:
        messages = re.findall(r"^thread .* panicked at .*\n(.*)", self.output, re.MULTILINE)
        # `expect` and `unwrap` put their own words before the message.
        are_late = bool(messages) and all(re.match(r'([^"]*: ")?TIMED OUT: ', message) for message in messages)
        return self.failure == PANICKED and are_late and not self.find_lines("Error: ")

    def find_lines(self, beginning: str) -> list[str]:
        return [line for line in self.output.splitlines() if line.startswith(beginning)]

    def describe_cause(self) -> list[str]:
        """Returns the seed and the first panic, without the logs of processes, which would push it off the screen."""
        pattern = r"^(thread [^\n]* panicked at |Error: ).*?(?=^(stack backtrace:|note: run with|--- last output of )|\Z)"
        cause = re.search(pattern, self.output, re.MULTILINE | re.DOTALL)
        lines = cause[0].splitlines() if cause else [self.failure or ""]
        return self.find_lines("TESTKIT_SEED=")[:1] + [line[:600] for line in lines[:MAX_CAUSE_LINES]]


@dataclass
class Summary:
    """The last lines of a run."""

    lines: list[str] = field(default_factory=list)
    total: Counter[str] = field(default_factory=Counter)

    def add_pass(self, label: str, outcomes: list[Outcome], repeat: Callable[[Outcome, dict[str, str]], Outcome]) -> None:
        """Counts the outcomes. Calls `repeat` for each time-out, with the variables that its repetition needs."""
        may_repeat = sum(outcome.has_only_time_outs() for outcome in outcomes) <= MAX_REPEATED_TESTS
        counts: Counter[str] = Counter()
        for first in outcomes:
            last = first
            if may_repeat and first.has_only_time_outs():
                last = repeat(first, dict(line.split("=", 1) for line in first.find_lines("TESTKIT_SEED=")[:1]))

            skips = last.find_lines("skipped: ")[:1]
            counts["failed" if last.failure else "skipped" if skips else "passed"] += 1
            self.lines += skips
            if last.failure:
                self.lines += [f"FAILED: {last.binary} {last.name}", *last.describe_cause()]
            elif first.failure:
                self.lines.append(f"FLAKY: {last.binary} {last.name} timed out, then passed when repeated alone")

        if outcomes:
            self.lines.append(label + ", ".join(f"{counts[kind]} {kind}" for kind in ("passed", "failed", "skipped")))
        self.total += counts

    def exit(self) -> None:
        if not self.total:
            sys.exit("error: PACKAGE and TESTS select no test of this level")
        sys.exit(1 if self.total["failed"] else 0)
