"""Users who create tasks and vote, one step after the other, with a pause before each.

    loadtest/locust/run --tasks --users 40 --run-time 60s --host http://127.0.0.1:8080

Each task consists of one ConfigMap. It is deleted at the end, so that a long run does not fill the namespace.
"""

import itertools
import os
import random

from locust import FastHttpUser, SequentialTaskSet, events, task

import ballots
import comparison
import locustfile

_numbers = itertools.count(1)


@events.init_command_line_parser.add_listener
def options(parser):
    parser.add_argument("--think", default="1,2", help="least and most seconds between requests (default: 1,2)")


class Steps(SequentialTaskSet):
    """Create a task, vote, read the task, and delete it."""

    id = ""

    def _headers(self, media):
        headers = {"content-type": media}
        if token := self.user.environment.parsed_options.token:
            headers["authorization"] = f"Bearer {token}"
        return headers

    def _ask(self, method, path, name, wanted, **more):
        locustfile.stop_if_test_ends(self.user)
        with self.client.request(method, path, name=name, catch_response=True, **more) as answer:
            if answer.status_code != wanted:
                answer.failure(locustfile._reason(answer))
                return None
            return answer

    @task
    def send(self):
        name = f"person-{os.getpid()}-{next(_numbers)}"
        body = f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\ndata:\n  key: value\n"
        answer = self._ask("POST", "/yaml", "POST /yaml", 202, data=body, headers=self._headers("application/yaml"))
        self.id = answer.json()["id"] if answer else ""
        if self.id:
            comparison.accepted.tasks.append(self.id)

    @task
    def vote(self):
        body, headers = next(locustfile._source).encode(), self._headers("application/json")
        options = self.user.environment.parsed_options
        path = "/votes" if options.contest == "bands" else ballots.choose_path(options.contest, options.kind)
        if answer := self._ask("POST", path, "POST /votes", 202, data=body, headers=headers):
            comparison.note_ballots(answer.text)

    @task
    def look(self):
        if not self.id:
            return
        path, headers = f"/status/{self.id}", self._headers("application/json")
        with self.client.get(path, name="GET /status", catch_response=True, headers=headers) as answer:
            if answer.status_code != 200:
                answer.failure(locustfile._reason(answer))
            elif answer.json()["state"] == "DONE":
                comparison.accepted.done.append(self.id)
            elif answer.json()["state"] in ("FAILED", "REJECTED"):
                problems = [problem for revision in answer.json()["revisions"] for problem in revision.get("problems", [])]
                said = "; ".join(f"{problem['code']}: {problem['message']}" for problem in problems)
                answer.failure(f"task {answer.json()['state']}, {said}")

    @task
    def take_back(self):
        if self.id:
            headers = self._headers("application/json")
            if self._ask("DELETE", f"/yaml/{self.id}", "DELETE /yaml", 202, headers=headers):
                comparison.accepted.deleted.append(self.id)


class Person(FastHttpUser):
    """Pauses between requests like a person."""

    tasks = [Steps]

    def wait_time(self):
        least, most = (float(part) for part in self.environment.parsed_options.think.split(","))
        return random.uniform(least, most)
