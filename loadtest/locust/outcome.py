"""Compares what Marea accepted during a load test with what it has counted or applied."""

import collections
import dataclasses
import datetime
import json
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

# Seconds without progress after which missing work counts as lost.
STALL_SECONDS = 30
# Seconds by which the clocks of two `ingest` processes may differ.
CLOCK_MARGIN = 60
VERDICTS = {"counted": "counted", "duplicate": "duplicate", "over_limit": "over the limit", "replaced": "replaced"}
OPEN_STATES = ("PENDING", "APPLYING_IN_CLUSTER")

Counts = collections.Counter[str]


@dataclasses.dataclass
class Accepted:
    """Work that Marea has answered with 202."""

    ballots: int = 0
    # For each request, the UUID with which the ids of its ballots begin.
    requests: list[str] = dataclasses.field(default_factory=list)
    tasks: list[str] = dataclasses.field(default_factory=list)
    # Tasks that a user has seen DONE.
    done: list[str] = dataclasses.field(default_factory=list)
    deleted: list[str] = dataclasses.field(default_factory=list)

    def add_ballots(self, count: int, first_id: str) -> None:
        """Note the ballots of one request."""
        if count:
            self.ballots += count
            self.requests.append(first_id.partition(".")[0])

    def take_all(self) -> dict[str, Any]:
        """Return everything for another process, and forget it."""
        taken = vars(self).copy()
        vars(self).update(vars(Accepted()))
        return taken

    def add_taken(self, taken: dict[str, Any]) -> None:
        """Add what another process has taken."""
        for name, more in taken.items():
            vars(self)[name] += more


def find_status(error: OSError) -> int:
    """Return the HTTP status of a failed request; 503 if there was no response."""
    return error.code if isinstance(error, urllib.error.HTTPError) else 503


@dataclasses.dataclass
class Server:
    """Marea's HTTP API. Its methods raise OSError if it refuses a request or does not answer."""

    url: str
    token: str
    # Seconds for which a request is repeated while the server is unavailable.
    retry_seconds: float = STALL_SECONDS

    def send_request(self, path: str, method: str = "GET", **query: object) -> Any:
        """Send a request, without a proxy as Locust does, and return the JSON of the response."""
        url = f"{self.url.rstrip('/')}{path}?{urllib.parse.urlencode(query)}"
        headers = {"authorization": f"Bearer {self.token}"} if self.token else {}
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        request = urllib.request.Request(url, headers=headers, method=method)
        deadline = time.monotonic() + self.retry_seconds
        while True:
            try:
                with opener.open(request, timeout=STALL_SECONDS) as response:
                    return json.load(response)
            except OSError as error:
                if find_status(error) < 500 or time.monotonic() > deadline:
                    raise
                time.sleep(1)

    def read_first_state(self, task: str) -> str:
        """Return the state of a task's first revision."""
        try:
            revisions = self.send_request(f"/status/{task}")["revisions"]
        except OSError as error:
            if find_status(error) == 404:
                return "LOST"
            raise
        return next((str(one["state"]) for one in revisions if one["revision"] == 1), "PENDING")

    def read_totals(self, contest: str) -> Counts:
        """Return the ballots of a contest by verdict."""
        totals = self.send_request(f"/contests/{contest}/standings", top=1)["totals"]
        return collections.Counter({verdict: totals.get(verdict, 0) for verdict in VERDICTS})

    def read_log(self, contest: str, since: datetime.datetime) -> Iterator[dict[str, Any]]:
        """Return the logged ballots of a contest."""
        query = {"since": since.isoformat(), "limit": "1000"}
        while True:
            page = self.send_request(f"/contests/{contest}/ballots", "GET", **query)
            yield from page["ballots"]
            if not page.get("next"):
                return
            query["cursor"] = page["next"]


def _await_all[Result](read: Callable[[], Result], count_missing: Callable[[Result], int]) -> Result:
    """Read until nothing is missing, or until that number has not fallen for a while."""
    fewest, deadline = None, 0.0
    while True:
        result = read()
        missing = count_missing(result)
        if fewest is None or missing < fewest:
            fewest, deadline = missing, time.monotonic() + STALL_SECONDS
        if missing <= 0 or time.monotonic() > deadline:
            return result
        time.sleep(0.5)


def _find_own_ballots(server: Server, contest: str, accepted: Accepted) -> Counts:
    """Return the ballots of this test in the log, by verdict."""
    own = set(accepted.requests)
    # A UUID of version 7 begins with the server's time in milliseconds.
    start = int(min(own).replace("-", "")[:12], 16) / 1000 - CLOCK_MARGIN
    rows = server.read_log(contest, datetime.datetime.fromtimestamp(start, datetime.UTC))
    return collections.Counter(row["verdict"] for row in rows if row["id"].partition(".")[0] in own)


def compare_ballots(server: Server, contest: str, before: Counts, accepted: Accepted, has_ids: bool) -> tuple[bool, str]:
    """Wait until the ballots are counted. Return whether all were, and a sentence."""

    def count_missing(verdicts: Counts) -> int:
        return accepted.ballots - verdicts.total()

    verdicts = _await_all(lambda: server.read_totals(contest) - before, count_missing)
    note = ""
    if count_missing(verdicts) < 0 and has_ids:
        note = ", including those of other senders"
    elif count_missing(verdicts) < 0:
        # Others have voted too, for example the demo.
        try:
            verdicts = _await_all(lambda: _find_own_ballots(server, contest, accepted), count_missing)
        except OSError as error:
            # The log of a secret vote has no times, and that of hidden standings is only for its tenant.
            if find_status(error) not in (400, 403):
                raise
            note = ", including those of other senders"
    parts = [f"{verdicts[name]:,} {words}" for name, words in VERDICTS.items() if verdicts[name] or name == "counted"]
    missing = count_missing(verdicts)
    if missing > 0:
        parts.append(f"{missing:,} STILL MISSING after {STALL_SECONDS} s without progress (see /system)")
    return missing <= 0, f"ballots for {contest}: {accepted.ballots:,} accepted, {', '.join(parts)}{note}"


def compare_tasks(server: Server, accepted: Accepted) -> tuple[bool, str]:
    """Wait until the tasks have ended, and delete the remaining ones. Return whether none failed, and a sentence."""
    states = dict.fromkeys(accepted.tasks, "PENDING") | dict.fromkeys(accepted.done, "DONE")

    def read_states() -> Counts:
        for task in [task for task, state in states.items() if state in OPEN_STATES]:
            states[task] = server.read_first_state(task)
        return collections.Counter(states.values())

    counts = _await_all(read_states, lambda counts: sum(counts[state] for state in OPEN_STATES))
    for task in states.keys() - set(accepted.deleted):
        try:
            server.send_request(f"/yaml/{task}", "DELETE")
        except OSError as error:
            # Otherwise, each further task would wait for the unavailable server again.
            if find_status(error) >= 500:
                break
    parts = [f"{counts.pop('DONE', 0):,} DONE"]
    if superseded := counts.pop("SUPERSEDED", 0):
        parts.append(f"{superseded:,} deleted by their users before that")
    parts.extend(f"{count:,} {state}" for state, count in counts.items())
    return not counts, f"tasks: {len(states):,} accepted, {', '.join(parts)}"
