"""Users who cast ballots from a file, over HTTP and gRPC.

    locust -f loadtest/locust/locustfile.py --host http://127.0.0.1:8080 --ballots votes.ndjson HttpVoter

With `-f …/locustfile.py,…/ramp.py`, the number of users grows in steps (`--steps 5,10,40,200 --step-time 60`). Without it,
use Locust's own `--users` and `--spawn-rate`. The ballots have no ids, so a file that is read repeatedly counts each time.
"""

import json
import pathlib
import signal
import sys
import time

import gevent
from locust import FastHttpUser, User, constant_throughput, events, task
from locust.exception import StopUser
from locust.runners import STATE_CLEANUP

import ballots
import comparison

# Seconds after which a test ends if nothing was accepted. Further processes report every 3 s.
FUTILE_SECONDS = 8

_source = None


@events.init_command_line_parser.add_listener
def options(parser):
    parser.add_argument("--ballots", required=True, help="file of ballots: NDJSON or a JSON array")
    parser.add_argument("--contest", default="bands", help="name of the contest (default: bands)")
    kinds = ["auto", "votes", "scores"]
    parser.add_argument("--kind", choices=kinds, default="auto", help="send to /KIND/CONTEST (default: a path that fits)")
    parser.add_argument("--batch", type=int, default=1, help="ballots per request (default: 1)")
    parser.add_argument("--rate", type=float, default=0, help="requests per second and user (default: 0, no pause)")
    parser.add_argument("--token", default="", env_var="MAREA_TOKEN", is_secret=True, help="access token")
    parser.add_argument("--no-comparison", action="store_true", help="end without waiting for the accepted work")
    parser.add_argument("--grpc", default="", help="host:port of the gRPC service (default: from --host)")


@events.init.add_listener
def load(environment, **_):
    global _source
    # In a distributed run, the master has no users of its own.
    if environment.parsed_options is not None:
        found = ballots.read(environment.parsed_options.ballots)
        _source = ballots.endless(found)
        compared = comparison.attach(environment, has_ids=ballots.have_ids(found))
        if compared and environment.parsed_options.headless:
            _end_early_if_needed(environment, compared)


def _end_early_if_needed(environment, compared):
    """End the test in order after Ctrl-C, or if it is futile. Otherwise, Ctrl-C may only interrupt one of its users."""

    def end_test():
        if environment.shape_class:
            # The steps end the test themselves. A second way would stop each user twice.
            environment.shape_class.tick = lambda: None
        else:
            environment.runner.quit()

    interrupt = gevent.signal_handler(signal.SIGINT, end_test)

    @environment.events.quitting.add_listener
    def allow_interrupts(**_):
        interrupt.cancel()
        signal.signal(signal.SIGINT, signal.SIG_DFL)

    @environment.events.test_start.add_listener
    def watch(**_):
        print(f"follow the load at {environment.host}/system", file=sys.stderr)
        gevent.spawn_later(FUTILE_SECONDS, lambda: compared.is_futile() and end_test())


def stop_if_test_ends(user: User) -> None:
    """Call before a request. Locust would kill a user who wakes just then, and so miss what Marea accepts."""
    if user.environment.runner.state == STATE_CLEANUP:
        raise StopUser


class Paced:
    """Sends the requested number of requests per second, or one after the other without a pause."""

    def wait_time(self):
        rate = self.environment.parsed_options.rate
        return constant_throughput(rate)(self) if rate > 0 else 0


class HttpVoter(Paced, FastHttpUser):
    """Sends JSON: a single ballot as an object, several as NDJSON."""

    @task
    def vote(self):
        stop_if_test_ends(self)
        options = self.environment.parsed_options
        lines = [next(_source) for _ in range(options.batch)]
        media = "application/json" if options.batch == 1 else "application/x-ndjson"
        headers = {"content-type": media}
        if options.token:
            headers["authorization"] = f"Bearer {options.token}"
        path = ballots.choose_path(options.contest, options.kind)
        with self.client.post(path, data="\n".join(lines).encode(), headers=headers, catch_response=True) as answer:
            if answer.status_code != 202:
                answer.failure(_reason(answer))
                return
            comparison.note_ballots(answer.text)
            if codes := _refused(answer):
                answer.failure(f"202, ballots refused: {codes}")


def _refused(answer):
    """Return why some ballots of an accepted request were refused, or an empty text."""
    if '"rejections"' not in answer.text:
        return ""
    return _codes(answer.json().get("rejected", []))


def _codes(problems):
    """Return the distinct codes of problems, which keeps Locust's table of failures short."""
    return ", ".join(sorted({str(problem.get("code")) for problem in problems}))


def _reason(answer):
    """Return the status and the kind of problem, which keeps Locust's table of failures short."""
    try:
        problem = json.loads(answer.text or "{}")
    except ValueError:
        problem = {}
    kind = problem.get("type") or problem.get("title") or "no answer"
    codes = _codes(problem.get("errors") or [])
    return f"{answer.status_code} {kind}" + (f": {codes}" if codes else "")


class GrpcVoter(Paced, User):
    """Calls the method `Cast` of `marea.ingest.v1.Ingest`."""

    def on_start(self):
        # Locust removes this folder from the path once it has loaded this file.
        sys.path.append(str(pathlib.Path(__file__).resolve().parent))
        import voting  # compiles the .proto, which only gRPC users need

        options = self.environment.parsed_options
        target = options.grpc or self.host.split("//")[-1].rstrip("/")
        self.caster = voting.Caster(target, options.contest, options.token)

    def on_stop(self):
        self.caster.close()

    @task
    def cast(self):
        stop_if_test_ends(self)
        lines = [next(_source) for _ in range(self.environment.parsed_options.batch)]
        began, failure, size = time.perf_counter(), None, 0
        try:
            reply, refused = self.caster.cast(lines)
            size = reply.ByteSize()
            comparison.accepted.add_ballots(reply.accepted, reply.first_id)
            failure = f"OK, ballots refused: {refused}" if refused else None
        except self.caster.Error as error:
            failure = self.caster.reason(error)
        took = (time.perf_counter() - began) * 1000
        self.environment.events.request.fire(
            request_type="gRPC",
            name="Cast",
            response_time=took,
            response_length=size,
            exception=failure and RuntimeError(failure),
            context={},
        )
