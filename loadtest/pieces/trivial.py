"""The trivial function of the scenario `pieces-call`. As a program, runs it in a pool of two processes."""

import multiprocessing
import sys


def double(number: int) -> int:
    return 2 * number


if __name__ == "__main__":
    with multiprocessing.Pool(2) as pool:
        for result in pool.imap(double, range(1, int(sys.argv[1]) + 1)):
            print(result)
