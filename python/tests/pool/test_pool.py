"""Tests `marea.Pool` with local runs. These tests need the packages of requirements.txt.

MAREA_PROGRAM=target/debug/marea PYTHONPATH=python:python/tests python3 -m unittest discover -s python/tests/pool
"""

import asyncio
import dataclasses
import functools
import os
import threading
import warnings
from pathlib import Path

import numpy
import pandas
from test_package import FolderTest, run_python, write_file

import marea


class PoolTest(FolderTest):
    def test_items_and_results_keep_their_types(self):
        @dataclasses.dataclass
        class Point:
            x: int

        frame = pandas.DataFrame({"n": numpy.arange(1000, dtype="int16")}, index=[f"r{n}" for n in range(1000)])
        plain = [(1, 2), {3: b"\xff\n"}, {"a", "b"}, Path("a"), None, 2**70, "x" * 100_000, Point(4)]
        array, *same, table = marea.Pool(2).map(lambda item: item, [numpy.eye(300, dtype="f4"), *plain, frame])
        self.assertEqual(same, plain)
        numpy.testing.assert_array_equal(array, numpy.eye(300, dtype="f4"), strict=True)
        pandas.testing.assert_frame_equal(table, frame)

    def test_closures_partials_and_starmap_equal_a_loop(self):
        factor = 2
        with marea.Pool() as pool:
            self.assertEqual(pool.map(lambda x: x * factor, [numpy.array([1, 2, 3])])[0].tolist(), [2, 4, 6])
            self.assertEqual(pool.map(functools.partial(pow, 2), range(4)), [1, 2, 4, 8])
            self.assertEqual(pool.starmap(divmod, [(7, 2), [9, 4]]), [(3, 1), (2, 1)])
        with self.assertRaisesRegex(ValueError, "closed"):
            pool.map(abs, [1])

    def test_a_new_process_repeats_only_what_has_changed(self):
        script = """
            {above}
            import functools, os, marea, helper
            class Model:
                "{text}"
                @functools.cached_property
                def size(self): return len(WORDS) + len(self.__doc__)
                def apply(self, x): return x {sign} DEPTH + helper.OFFSET + self.size
            DEPTH, WORDS = {depth}, {{"oak", "ash", frozenset(["elm", "fir"])}}
            def fit(x): return Model().apply(x), os.urandom(8).hex()
            for result in marea.Pool().map(lambda x: fit(x), range({count})): print(*result)
        """

        def run(above="", sign="+", depth=1, count=2, offset=0, text=""):
            write_file("helper.py", f"OFFSET = {offset}")
            write_file("job.py", script.format(above=above, sign=sign, depth=depth, count=count, text=text))
            finished = run_python("-B", "job.py")
            self.assertEqual(finished.returncode, 0, finished.stderr)
            return [line.split() for line in finished.stdout.splitlines()]

        first = run()
        self.assertEqual(run(above="def plot(): pass", count=3)[:2], first)
        edits = [({"depth": 2}, "6"), ({"sign": "-"}, "3"), ({"offset": 10}, "15"), ({"text": "ab"}, "7")]
        for edit, expected in edits:
            self.assertEqual(run(**edit)[1][0], expected, edit)

    def test_workers_see_the_current_values_of_own_modules(self):
        Path("lab").mkdir()
        write_file("lab/__init__.py", "")
        source = """
            import dataclasses, logging, pathlib, threading
            HERE, LOCK, LOG = pathlib.Path(__file__).parent, threading.Lock(), logging.getLogger("lab")
            SCALE = 2 * 5
            WEIGHTS = {}
            @dataclasses.dataclass
            class Settings:
                depth: int = 1
            class Limits:
                low = 0
            SETTINGS, MISSING = Settings(), Limits()
            def shift(x): return x
            def fit(x, other=MISSING):
                assert other is MISSING and HERE.is_dir() and LOCK and LOG
                return [shift(x), SCALE, len(WEIGHTS), SETTINGS.depth, Limits.low]
        """
        write_file("lab/model.py", source)
        script = """
            import marea, pandas, lab.model
            from lab import model as m
            for edit in ["", "m.SCALE = 7", "m.WEIGHTS['w'] = pandas.DataFrame([1])", "m.SETTINGS.depth = 5",
                         "m.Limits.low = 3", "m.shift = lambda x: -x"]:
                exec(edit)
                assert marea.Pool().map(lambda x: lab.model.fit(x), [1]) == [m.fit(1)], edit
        """
        write_file("job.py", script)
        first, second = (run_python("-B", "-W", "error", "job.py") for _ in range(2))
        self.assertEqual(first.returncode, 0, first.stderr)
        self.assertEqual(second.stderr.count("1 reused"), 6, second.stderr)

    def test_a_file_that_an_item_names_is_followed(self):
        paths = [Path("a.txt"), Path("b.txt")]
        read = functools.partial(marea.Pool().map, lambda path: (path.read_text(), os.urandom(8)), paths)
        for path in paths:
            path.write_text("old")
        first = read()
        paths[1].write_text("newer")
        second = read()
        self.assertEqual((second[0], second[1][0]), (first[0], "newer"))

    def test_a_batch_fails_and_is_reused_per_item(self):
        def invert(numbers):
            return [(1 / number, len(numbers), os.urandom(8)) for number in numbers]

        pool = marea.Pool(1, batch=4)
        with self.assertRaisesRegex(marea.PiecesFailed, "ZeroDivisionError") as caught:
            pool.map(invert, [1, 2, 4, 5, 8, 0, 10])
        first = caught.exception.results
        self.assertEqual([result and result[0] for result in first], [1, 0.5, 0.25, 0.2, 0.125, None, 0.1])
        self.assertEqual(first[0][1], 4)
        second = pool.map(invert, [20, 10, 2])
        self.assertEqual((second[0][:2], second[1:]), ((0.05, 1), [first[6], first[1]]))

    def test_concurrent_calls_share_one_process(self):
        arrived = []

        async def meet(number):
            arrived.append(number)
            while len(arrived) < 20:
                await asyncio.sleep(0.01)
            return number

        self.assertEqual(marea.Pool(1, concurrency=20, piece_time_limit="30s").map(meet, range(20)), [*range(20)])

    def test_what_cannot_travel_is_named(self):
        lock = threading.Lock()
        with self.assertRaisesRegex(marea.Error, "cannot send the function.*lock"):
            marea.Pool().map(lambda _: lock, [1])
        with self.assertRaisesRegex(marea.Error, "cannot send item 1"):
            marea.Pool().map(repr, [1, lock])
        with self.assertRaisesRegex(marea.Error, "has Python 2.7"):
            marea.Pool(image="python:2.7-slim").map(repr, [1])


class TablesTest(FolderTest):
    def test_a_data_frame_gives_rows(self):
        frame = pandas.DataFrame({"depth": [1, 2], "tree": ["oak", 'a,"b"']})
        write_file("fit.py", "def fit(depth, tree): return [depth * 2, tree]")
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            self.assertEqual(marea.map("fit.py:fit", rows=frame), [[2, "oak"], [4, 'a,"b"']])
        self.assertEqual(marea.run(["echo", "{depth}{tree}"], name="r", rows=frame).output, '1oak\n2a,"b"\n')

    def test_a_series_keeps_its_labels(self):
        write_file(
            "count.py", "import pandas\ndef count(_): return pandas.Series(['oak', 'oak', 'ash']).value_counts()"
        )
        row = marea.run(name="r", range="1..1", call="count.py:count").rows[0]
        self.assertEqual((row["oak"], row["ash"]), (2, 1))
