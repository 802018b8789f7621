"""One measurement of `marea.Pool` or its peer: pool.py WORK TOOL [PORT].

Prints the seconds, the most megabytes that all processes had together, and a checksum of the results.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import marea

WORKERS = 2
COUNTS = {"arrays": 200, "calls": 20_000, "requests": 5_000}
IN_FLIGHT = 100
MEMORY_SECONDS = 0.25


def create_array(seed: int) -> Any:
    import numpy

    return numpy.random.default_rng(seed).random((500, 500))


def double(number: int) -> int:
    return 2 * number


async def fetch(number: int) -> int:
    reader, writer = await asyncio.open_connection("127.0.0.1", PORT)
    writer.write(b"GET /%d HTTP/1.0\r\n\r\n" % number)
    response = await reader.read()
    writer.close()
    return int(response.rpartition(b"\n")[2])


async def fetch_all(numbers: range) -> list[int]:
    slots = asyncio.Semaphore(IN_FLIGHT)

    async def fetch_in_turn(number: int) -> int:
        async with slots:
            return await fetch(number)

    return await asyncio.gather(*map(fetch_in_turn, numbers))


def prepare(work: str, tool: str) -> Callable[[range], list[Any]]:
    if work == "requests":
        if tool == "marea":
            return lambda numbers: marea.Pool(1, concurrency=IN_FLIGHT).map(fetch, numbers)
        return lambda numbers: asyncio.run(fetch_all(numbers))
    function = create_array if work == "arrays" else double
    if work == "arrays":
        create_array(0)
    if tool == "marea":
        return lambda numbers: marea.Pool(WORKERS).map(function, numbers)
    import joblib

    cached = joblib.delayed(joblib.Memory("joblib", verbose=0).cache(function))
    return lambda numbers: joblib.Parallel(WORKERS)(map(cached, numbers))


def measure_tree(process: str) -> int:
    """Returns the resident bytes of a process and its descendants."""
    total = 0
    with contextlib.suppress(OSError):
        total += int(Path(f"/proc/{process}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
        for children in Path(f"/proc/{process}/task").glob("*/children"):
            total += sum(map(measure_tree, children.read_text().split()))
    return total


def main(work: str, tool: str) -> None:
    sizes = [0]

    def watch_memory() -> None:
        while True:
            sizes.append(measure_tree("self"))
            time.sleep(MEMORY_SECONDS)

    run = prepare(work, tool)
    threading.Thread(target=watch_memory, daemon=True).start()
    began = time.perf_counter()
    results = run(range(COUNTS[work]))
    seconds = time.perf_counter() - began
    checksum = sum(position * (result.sum() if work == "arrays" else result) for position, result in enumerate(results))
    print(seconds, max(sizes) / 1e6, checksum)


if __name__ == "__main__":
    PORT = int(sys.argv[3]) if sys.argv[3:] else 0
    main(sys.argv[1], sys.argv[2])
