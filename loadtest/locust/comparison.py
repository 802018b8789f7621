"""Collects what Marea accepts from the users of all of Locust's processes, and ends the test with the comparison."""

import dataclasses
import json
import sys
from collections.abc import Callable
from typing import Any

import outcome

# Advice by the HTTP or gRPC status of a failure.
ADVICE = {
    ("401", "UNAUTHENTICATED"): "set MAREA_TOKEN to a valid token",
    ("403", "PERMISSION_DENIED"): "MAREA_TOKEN needs the scope `ballots`, and for --tasks also `read` and `write`",
    ("404", "NOT_FOUND"): "check --contest and --kind; `marea contest list` shows the contests",
    ("409", "FAILED_PRECONDITION"): "the contest is not open",
    ("0", "UNAVAILABLE"): "nothing answers at this address; start Marea, for example with `make up`",
}

accepted = outcome.Accepted()


def note_ballots(response: str) -> None:
    """Note the ballots of a response with the status 202."""
    receipt = json.loads(response)
    ids = receipt.get("ids") or [""]
    accepted.add_ballots(receipt["accepted"], ids["first"] if isinstance(ids, dict) else ids[0])


class Comparison:
    """Listens to the events of the process that leads the test."""

    def __init__(self, environment: Any, has_ids: bool) -> None:
        self.environment = environment
        self.has_ids = has_ids
        # Totals of the contest before the test, or the reason why they could not be read.
        self.before: outcome.Counts | OSError | None = None

    def find_server(self) -> outcome.Server:
        """Return the server, which users may choose on Locust's web page."""
        return outcome.Server(self.environment.host, self.environment.parsed_options.token)

    def read_start(self, **_: object) -> None:
        """Read the totals before the first test."""
        try:
            if self.before is None:
                server = dataclasses.replace(self.find_server(), retry_seconds=0)
                self.before = server.read_totals(self.environment.parsed_options.contest)
        except OSError as error:
            self.before = error

    def is_futile(self) -> bool:
        """Return whether requests have failed, and nothing was accepted."""
        return bool(self.environment.stats.errors) and not accepted.tasks and not accepted.ballots

    def explain_failures(self) -> str:
        """Return what to do about the most frequent failure."""
        failure = max(self.environment.stats.errors.values(), key=lambda error: error.occurrences)
        status = str(failure.error).split(" ")[0]
        return next((advice for statuses, advice in ADVICE.items() if status in statuses), "see the errors above")

    def compare_ballots(self) -> tuple[bool, str]:
        """Return whether all ballots were counted, and a sentence."""
        if not isinstance(self.before, dict):
            raise self.before or OSError("the test has not started")
        contest = self.environment.parsed_options.contest
        return outcome.compare_ballots(self.find_server(), contest, self.before, accepted, self.has_ids)

    def report_outcome(self, exit_code: int, **_: object) -> None:
        """Print the comparisons below Locust's tables, and fail if work is missing."""
        comparisons: list[tuple[int, str, Callable[[], tuple[bool, str]]]] = [
            (len(accepted.tasks), "tasks", lambda: outcome.compare_tasks(self.find_server(), accepted)),
            (accepted.ballots, "ballots", self.compare_ballots),
        ]
        is_complete = True
        for count, name, compare in comparisons:
            if not count:
                continue
            print(f"waiting until Marea has processed the {name}", file=sys.stderr)
            try:
                agrees, text = compare()
            except OSError as error:
                # A token that may only send is enough for a load test.
                agrees = outcome.find_status(error) in (401, 403, 404)
                text = f"{name}: {count:,} accepted, but could not be compared: {error}"
            print(text, file=sys.stderr)
            is_complete = is_complete and agrees
        if self.is_futile():
            print(f"{self.environment.host} accepted nothing: {self.explain_failures()}", file=sys.stderr)
        if not is_complete:
            sys.exit(exit_code or self.environment.parsed_options.exit_code_on_error)


def attach(environment: Any, has_ids: bool) -> Comparison | None:
    """Listen to Locust's events, and return the comparison if this process makes one.

    `has_ids` says whether the ballots bring their own ids.
    """
    events = environment.events
    if environment.parsed_options.worker:
        events.report_to_master.add_listener(lambda data, **_: data.update(accepted=accepted.take_all()))
        return None
    events.worker_report.add_listener(lambda data, **_: accepted.add_taken(data["accepted"]))
    if environment.parsed_options.no_comparison:
        return None
    comparison = Comparison(environment, has_ids)
    events.test_start.add_listener(comparison.read_start)
    events.quit.add_listener(comparison.report_outcome)
    return comparison
