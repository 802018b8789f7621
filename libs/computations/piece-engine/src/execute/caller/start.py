"""Loads the user's function, and serves the calls one by one or concurrently."""

from __future__ import annotations

import json
import sys

from .errors import SetupError
from .loading import bypass_bytecode
from .opened import count_opened_files
from .replies import Replies, encode_text
from .streams import print_log, take_pipes
from .worker import Worker


def main() -> None:
    requests, descriptor = take_pipes()
    replies = Replies(descriptor)
    setup = json.loads(sys.argv[1])
    bypass_bytecode()
    server = None
    if setup["concurrency"] > 1:
        from .concurrency import ConcurrentServer

        server = ConcurrentServer(setup["concurrency"], replies)
    try:
        worker = Worker(setup, server.log if server else print_log)
    except SetupError as error:
        replies.end_call(0, [(b"F", encode_text("\t".join(part.replace("\t", " ") for part in error.args)))])
        sys.exit(1)
    replies.send(0, [(b"R", b"1" if worker.takes_out else b"0")])
    if not worker.shares_out:
        count_opened_files()
    if server:
        server.serve_requests(worker, requests)
    else:
        worker.serve_requests(requests, replies)
