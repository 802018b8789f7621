"""Tests which functions `marea.Pool` reuses, and what it says about the others."""

import functools
import hashlib
import os
import random
import shutil
import sys
import warnings
from pathlib import Path
from unittest import mock

import numpy
from test_package import PACKAGES, FolderTest, run_python, write_file

import marea
from marea._staging import WORKER_FILE, Calling, stage_job


class ReuseTest(FolderTest):
    def start(self, source, *arguments):
        write_file("job.py", source)
        finished = run_python("-B", "job.py", *arguments)
        self.assertEqual(finished.returncode, 0, finished.stderr)
        return finished.stderr

    def test_a_function_whose_pickle_differs_at_each_start_is_reused(self):
        script = """
            import marea, numba, pydantic, typing
            from scipy.stats import norm
            T = typing.TypeVar("T")
            class Node(typing.Generic[T]):
                def __init__(self, name: str): self.name, self.others = name, set()
            class Trial(pydantic.BaseModel):
                size: int = pydantic.Field({default}, ge=0)
                @pydantic.field_validator("size")
                def check(cls, size): return size + 1
            nodes = {{Node(name) for name in "abcdefgh"}}
            for node in nodes: node.others.update(nodes)
            @numba.njit
            def scale(x): return {factor} * x
            def work(x): return norm.cdf(x), scale.py_func(x), Trial(size=x), len(nodes)
            assert marea.Pool(1).map(work, [1]) == [work(1)]
        """
        self.start(script.format(default=1, factor=2))
        self.assertIn("1 reused", self.start(script.format(default=1, factor=2)))
        log = self.start(script.format(default=2, factor=3))
        self.assertIn("has changed: the definition of `Trial`, the definition of `scale`\n", log)

    def test_a_cached_file_counts_for_each_item_that_uses_it(self):
        @functools.lru_cache
        def load(year):
            return int(Path(f"{year}.txt").read_text())

        def grow(year):
            return load(year) - load(year - 1)

        for name, function, options in [
            ("plain", grow, {}),
            ("batches", lambda years: list(map(grow, years)), {"batch": 2}),
            ("threads", grow, {"concurrency": 2}),
        ]:
            for text, expected in [("10", [0, 0, 0, 0]), ("15", [0, 5, -5, 0])]:
                for year in range(2019, 2024):
                    write_file(f"{year}.txt", text if year == 2021 else "10")
                self.assertEqual(marea.Pool(1, name=name, **options).map(function, range(2020, 2024)), expected, name)

    def test_the_note_names_what_has_changed(self):
        script = """
            import functools, marea, os, sys, helper
            os.environ["MODE"], os.environ["KEY"] = "{mode}", "{key}"
            DEPTH = {depth}
            def fit(x, rate): return x {sign} DEPTH, helper.OFFSET, os.getenv("MODE"), os.getenv("KEY"), sys.argv
            marea.Pool(1, secret="KEY").map(functools.partial(fit, rate={rate}), range({count}))
        """
        values = {"mode": "a", "key": "first-key", "depth": 1, "sign": "+", "rate": 1, "count": 2}
        write_file("helper.py", "OFFSET = 1")
        self.start(script.format(**values))
        for edit, note in [
            ({"key": "other-key"}, "2 reused"),
            ({"sign": "-"}, "2 pieces run again, because the function has changed: the definition of `fit`\n"),
            ({"depth": "os.urandom(4)[0] + 2"}, "changed: `DEPTH`\n"),
            ({"depth": 1}, "2 reused"),
            ({"rate": 2}, "changed: the values in its `partial`\n"),
            ({"mode": "b"}, "because the variable MODE has changed"),
            ({"count": 3}, "1 piece is new"),
        ]:
            values.update(edit)
            self.assertIn(note, self.start(script.format(**values)))
        self.assertIn("changed: `sys.argv`\n", self.start(script.format(**values), "--fast"))

    def test_arguments_that_the_function_does_not_read_repeat_nothing(self):
        script = "import marea; marea.Pool(1).map(abs, [1])"
        self.start(script, "1")
        self.assertIn("1 reused", self.start(script, "2"))

    def test_arguments_that_only_installed_code_reads_raise_an_error_once_they_change(self):
        script = """
            import fileinput, marea, sys
            print(*marea.Pool(1, {}).{}(lambda _: [list(fileinput.input()), {}][0], [1]))
        """
        for name in "ab":
            write_file(name, name)
        for _ in range(2):
            self.start(script.format("", "map", 0), "a")

        for method in ["map", "imap"]:
            write_file("job.py", script.format("", method, 0))
            self.assertRegex(run_python("-B", "job.py", "b").stderr, "Error: the results may be stale.*sys.argv")

        self.assertIn("1 reused", self.start(script.format("keep_results=True", "map", 0), "b"))
        write_file("job.py", script.format("", "map", "sys.argv"))
        self.assertEqual(run_python("-B", "job.py", "b").stdout, "['b']\n")

    def test_another_version_of_the_workers_repeats_nothing(self):
        shutil.copytree(Path(PACKAGES, "marea"), "../packages/marea", ignore=shutil.ignore_patterns("__pycache__"))
        os.environ["PYTHONPATH"] = os.path.abspath("../packages")
        script = """
            import marea
            for name in ["observed", "unobserved"]: marea.Pool(1, name=name, no_observe=name != "observed").map(abs, [1])
        """
        self.start(script)
        workers = Path("../packages/marea/_worker")
        for path in set(workers.glob("*.py")) - {workers / WORKER_FILE.name}:
            path.write_text(path.read_text() + "# A comment.\n")
        self.assertEqual(self.start(script).count("1 reused"), 2)

    def test_the_file_that_stored_results_depend_on_is_unchanged(self):
        digest = hashlib.sha256(WORKER_FILE.read_bytes()).hexdigest()
        self.assertEqual(digest[:16], "a5eaa8976d5d57c3", "extend marea_pool_job.py instead")


class WarningTest(FolderTest):
    def test_a_warning_comes_again_with_the_reused_results(self):
        generators = [random.Random(1)]
        for _ in range(2):
            with self.assertWarnsRegex(UserWarning, "copy of `generators`") as caught:
                marea.Pool(1).map(lambda _: generators[0].random(), [1])
            self.assertEqual(caught.filename, __file__)
        self.assertIn("1 reused", self.progress.getvalue())

    def test_items_that_share_a_generator_get_a_warning(self):
        generator = numpy.random.default_rng(1)
        with self.assertWarnsRegex(UserWarning, "items 0 and 1 get copies of one generator"):
            marea.Pool(1).starmap(lambda _, rng: rng.random(), [(1, generator), (2, generator)])

    def test_draws_after_a_seed_of_the_initializer_get_a_warning_once_they_are_reused(self):
        pool = marea.Pool(1, random.seed, [1])
        with warnings.catch_warnings(record=True) as caught:
            self.assertEqual(pool.map(lambda _: random.random(), [1]), [random.Random(1).random()])
        self.assertEqual(caught, [])
        with self.assertWarnsRegex(UserWarning, "which the initializer has set up"):
            pool.map(lambda _: random.random(), [1, 2])

    def test_sound_functions_get_no_warning(self):
        model = {}

        def predict(name, rng):
            if not model:
                model["text"] = Path("model.txt").read_text()
            return model["text"], Path(name).read_text(), rng.random()

        for name in ["model.txt", "oak.txt", "ash.txt", "fir.txt"]:
            write_file(name, name)
        items = zip(["oak.txt", "ash.txt", "fir.txt"], numpy.random.default_rng(1).spawn(3))
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            self.assertEqual(len({result[2] for result in marea.Pool(1).starmap(predict, items)}), 3)

    def test_a_cluster_gets_neither_the_environment_nor_unread_arguments(self):
        environ = os.environ
        private = os.urandom(8).hex()
        table = numpy.memmap("table", mode="w+", shape=3)
        calling = Calling(lambda _: (environ["MODE"], table), None, (), False, False, False, True, False, ())
        Path("upload").mkdir()
        # The end of the test restores the environment.
        os.environ["MODE"] = private
        with mock.patch.object(sys, "argv", ["job.py", private]), warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            job = stage_job(Path("upload"), [1], calling)
        self.assertRegex(" ".join(str(one.message) for one in caught), "MODE.*`secret=`.*copy of the memmap")
        sent = [job.table, *[path.read_bytes() for path in Path("upload").rglob("*") if path.is_file()]]
        self.assertNotIn(private.encode(), b"".join(sent))
        # The uploaded files are all that a worker needs.
        worker = (
            "import sys; sys.path.insert(0, 'upload'); import marea_pool_worker as w; print(w.job.function.__name__)"
        )
        self.assertEqual(run_python("-B", "-I", "-c", worker).stdout, "<lambda>\n")
