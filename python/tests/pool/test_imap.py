"""Tests the iterators and the initializer of `marea.Pool`."""

import multiprocessing
import os
import runpy
import time
from pathlib import Path

from test_package import TIMEOUT_SECONDS, FolderTest, write_cached_reader, write_file

import marea


def create_gated(gated):
    """Returns a function whose calls for some items wait for the file `open`, and which fails for 0 and None."""

    def invert(number):
        while number in gated and not os.path.exists("open"):
            time.sleep(0.01)
        return os._exit(3) if number is None else 1 / number

    return invert


class IteratorTest(FolderTest):
    def test_imap_yields_a_result_while_later_items_run(self):
        with marea.Pool(2) as pool:
            results = pool.imap(create_gated([2]), [1, 2, 4])
            self.assertEqual(results.next(TIMEOUT_SECONDS), 1)
            with self.assertRaises(multiprocessing.TimeoutError):
                results.next(0.1)
            Path("open").touch()
            self.assertEqual(list(results), [0.5, 0.25])
            self.assertEqual(list(pool.imap(abs, [])), [])

    def test_imap_unordered_does_not_wait_for_earlier_items(self):
        with marea.Pool(2) as pool:
            results = pool.imap_unordered(create_gated([1]), [1, 2, 4, 5, 5])
            self.assertEqual([results.next(TIMEOUT_SECONDS) for _ in range(2)], [0.5, 0.25])
            Path("open").touch()
            self.assertEqual(sorted(results), [0.2, 0.2, 1])

    def test_a_failure_is_raised_at_its_position(self):
        with marea.Pool(1) as pool:
            results = pool.imap(create_gated([2]), [1, 0, None, 2])
            self.assertEqual(next(results), 1)
            for index, reason in [(1, "ZeroDivisionError"), (2, "3")]:
                with self.assertRaisesRegex(marea.PiecesFailed, f"failed: .*{reason}") as caught:
                    results.next(TIMEOUT_SECONDS)
                self.assertEqual([failure.index for failure in caught.exception.failures], [index])
            Path("open").touch()
            self.assertEqual(list(results), [0.5])

    def test_many_failures_do_not_hold_back_the_results_after_them(self):
        with marea.Pool(1) as pool:
            results = pool.imap(create_gated([2]), [1, *[0] * 150, 4, 2])
            self.assertEqual(next(results), 1)
            for _ in range(150):
                with self.assertRaisesRegex(marea.PiecesFailed, "ZeroDivisionError"):
                    results.next(TIMEOUT_SECONDS)
            self.assertEqual(next(results), 0.25)

    def test_the_end_of_the_block_stops_the_run_and_keeps_the_finished_items(self):
        def stamp(number):
            time.sleep(600 * number)
            return os.urandom(8)

        with marea.Pool(1) as pool:
            results = pool.imap(stamp, [0, 1])
            first = next(results)
        with self.assertRaisesRegex(marea.Error, "stopped"):
            next(results)
        self.assertEqual(marea.Pool().map(stamp, [0]), [first])

    def test_iterators_can_be_chained_and_joined(self):
        pool = marea.Pool(1, batch=2)
        doubled = pool.imap(lambda numbers: [2 * number for number in numbers], range(3))
        negated = pool.imap_unordered(lambda numbers: [-number for number in numbers], doubled)
        pool.close()
        pool.join()
        self.assertEqual(sorted(negated), [-4, -2, 0])

    def test_a_problem_of_the_run_is_raised(self):
        with self.assertRaisesRegex(marea.Error, "no-such-option"):
            next(marea.Pool(no_such_option=1).imap(abs, [1]))

    def test_stale_results_raise_before_the_last_one_is_taken(self):
        write_cached_reader()
        read = runpy.run_path("cached.py")["read"]
        pool = marea.Pool(1)
        pool.map(read, [1, 2])
        write_file("raw.txt", "newer")

        for method in [pool.imap, pool.imap_unordered, pool.map]:
            with self.subTest(method.__name__), self.assertRaisesRegex(marea.Error, r"\.cache/table"):
                list(zip(range(2), method(read, [1, 2])))

        os.remove(".cache/table")
        self.assertEqual(list(pool.imap(read, [1, 2])), ["newer"] * 2)


class InitializerTest(FolderTest):
    def test_it_runs_once_per_worker_and_its_arguments_and_files_count(self):
        state = []

        def prepare(path):
            state.append(Path(path).read_text())

        def run(path):
            return marea.Pool(1, prepare, [path]).map(lambda _: list(state), range(2))

        for path, text in [("a", "old"), ("b", "other"), ("a", "newer")]:
            Path(path).write_text(text)
            self.assertEqual(run(path), [[text], [text]])

    def test_its_failure_ends_the_run(self):
        with self.assertRaisesRegex(marea.Error, "ZeroDivisionError"):
            marea.Pool(1, initializer=lambda: 1 / 0).map(abs, [1])
