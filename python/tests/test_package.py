"""Tests the package against the real program, with local runs only.

MAREA_PROGRAM=target/debug/marea PYTHONPATH=python python3 -m unittest discover -s python/tests
"""

from __future__ import annotations

import contextlib
import functools
import io
import math
import os
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import marea
from marea._options import build_flags
from marea._program import find_program

# Absolute, because each test changes the working folder.
PROGRAM = find_program()
PACKAGES = str(Path(marea.__file__).absolute().parent.parent)
# Only ends a test that hangs. Pieces that a test must stop sleep for twice as long.
TIMEOUT_SECONDS = 300


class FolderTest(unittest.TestCase):
    """Gives each test its own working folder and state, and captures the progress."""

    def setUp(self) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (root / "work").mkdir()
        stack.callback(os.chdir, os.getcwd())
        os.chdir(root / "work")
        variables = {"XDG_STATE_HOME": str(root / "state"), "MAREA_PROGRAM": PROGRAM, "PYTHONPATH": PACKAGES}
        stack.enter_context(mock.patch.dict(os.environ, variables))
        self.progress = stack.enter_context(contextlib.redirect_stderr(io.StringIO()))


def write_file(name: str, text: str) -> None:
    Path(name).write_text(textwrap.dedent(text), encoding="utf-8")


def run_python(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)


def use_stand_in(script: str) -> None:
    """Replaces the program by a shell script until the end of a `FolderTest`."""
    write_file("stand-in", f"#!/bin/sh\n{script}")
    os.chmod("stand-in", 0o755)
    os.environ["MAREA_PROGRAM"] = os.path.abspath("stand-in")


def write_cached_reader() -> None:
    """Writes `cached.py`, whose function never checks its copy of `raw.txt`."""
    source = """
        import os, pathlib, shutil
        def read(item):
            if not os.path.exists(".cache/table"):
                os.makedirs(".cache", exist_ok=True)
                shutil.copyfile("raw.txt", ".cache/table")
            return pathlib.Path(".cache/table").read_text()
    """
    write_file("cached.py", source)
    write_file("raw.txt", "old")


class OptionsTest(unittest.TestCase):
    def test_keywords_become_flags(self) -> None:
        options = {"each": ["a", Path("-b")], "from_": "x", "fail_fast": True, "again": False, "range": range(1, 5)}
        self.assertEqual(build_flags(options), ["--each=a", "--each=-b", "--from=x", "--fail-fast", "--range=1..4"])

    def test_a_range_with_steps_is_refused(self) -> None:
        with self.assertRaisesRegex(ValueError, "step 1"):
            build_flags({"range": range(0, 9, 2)})


class RunTest(FolderTest):
    def test_a_command_returns_rows_and_output(self) -> None:
        result = marea.run(["echo", "n{}"], name="my_run", range=range(1, 3))
        self.assertEqual(result.output, "n1\nn2\n")
        self.assertEqual([(row["value"], row["output"]) for row in result.rows], [("1", "n1"), ("2", "n2")])
        self.assertIn("2 pieces", self.progress.getvalue())

    def test_grid_values_arrive_unchanged(self) -> None:
        texts = ["a,b", "c\\d", "1..4", "-x"]
        result = marea.run(["true", "{text}", "{depth}"], name="grid", grid={"text": texts, "depth": range(1, 3)})
        combinations = [(row["text"], row["depth"]) for row in result.rows]
        self.assertCountEqual(combinations, [(text, depth) for text in texts for depth in "12"])

    def test_a_function_gets_converted_columns(self) -> None:
        write_file("fit.py", "def fit(rate: float): return {'loss': rate * 2}")
        result = marea.run(name="fits", call="fit.py:fit", grid={"rate": [0.5, 2]})
        self.assertEqual([row["loss"] for row in result.rows], [1, 4])

    def test_files_can_be_saved(self) -> None:
        marea.run("echo $WORD > {out}/{}.txt", name="files", range="1..2", set={"WORD": "hi"}).save("saved")
        self.assertEqual(Path("saved/2.txt").read_text(), "hi\n")

    def test_failed_pieces_raise_one_error_with_all_rows(self) -> None:
        with self.assertRaises(marea.PiecesFailed) as caught:
            marea.run("test {} != 2", name="some", range="1..3")
        self.assertEqual([row["state"] for row in caught.exception.rows], ["done", "failed", "done"])
        self.assertEqual([failure.index for failure in caught.exception.failures], [1])

    def test_a_usage_error_has_no_rows_of_an_earlier_start(self) -> None:
        marea.run(["echo"], name="twice", range="1..2")
        with self.assertRaisesRegex(marea.Error, "missing") as caught:
            marea.run(["echo"], name="twice", each="missing")
        self.assertNotIsInstance(caught.exception, marea.PiecesFailed)
        self.assertEqual(caught.exception.exit_code, 2)

    def test_a_stale_result_raises_the_message_of_the_program(self) -> None:
        write_cached_reader()
        calls: list[Callable[[], object]] = [
            functools.partial(marea.run, name="table", call="cached.py:read", range="1..2", workers=1),
            functools.partial(marea.map, "cached.py:read", [1, 2], workers=1),
        ]
        for call in calls:
            call()
            write_file("raw.txt", Path("raw.txt").read_text() + " and more")
            with self.assertRaisesRegex(marea.Error, r"\.cache/table") as caught:
                call()
            self.assertNotIsInstance(caught.exception, marea.PiecesFailed)
            self.assertNotIn("pieces done", str(caught.exception))
            self.assertEqual(caught.exception.exit_code, 1)
            os.remove(".cache/table")

    def test_an_edit_of_the_notebook_of_vs_code_repeats_nothing(self) -> None:
        script = "import marea, os; __vsc_ipynb_file__ = os.path.abspath('fits.ipynb'); "
        script += "marea.run(['true'], name='fits', range='1..1', no_observe=True)"
        for name in ("JPY_SESSION_NAME", "JPY_PARENT_PID"):
            os.environ.pop(name, None)
        write_file("other.ipynb", "old")
        write_file("fits.ipynb", "old")
        run_python("-c", script)

        write_file("fits.ipynb", "newer")
        self.assertIn("1 reused", run_python("-c", script).stderr)
        write_file("other.ipynb", "newer")
        self.assertIn("again, because other.ipynb", run_python("-c", script).stderr)

    def test_ctrl_c_stops_the_pieces(self) -> None:
        # A shell starts its background jobs, which may include these tests, with the signal ignored.
        script = "import marea, signal; signal.signal(signal.SIGINT, signal.default_int_handler); "
        script += "marea.run('echo $$ > {}.new; mv {}.new pid; exec sleep 600', name='slow', range='1..1')"
        with subprocess.Popen([sys.executable, "-c", script], stderr=subprocess.PIPE, text=True) as process:
            deadline = time.monotonic() + TIMEOUT_SECONDS
            while not Path("pid").exists() and process.poll() is None and time.monotonic() < deadline:
                time.sleep(0.01)
            process.send_signal(signal.SIGINT)
            self.assertIn("KeyboardInterrupt", process.communicate(timeout=TIMEOUT_SECONDS)[1])
        with self.assertRaises(ProcessLookupError):
            os.kill(int(Path("pid").read_text()), 0)

    def test_the_module_starts_the_program(self) -> None:
        self.assertRegex(run_python("-m", "marea", "--version").stdout, r"^marea \d")


class MapTest(FolderTest):
    def test_results_keep_their_order_and_types(self) -> None:
        write_file("same.py", "def same(item): return item")
        items = [1, 1, "1", "", 'a,"b"\n\\é', None, True, 1.0, 0.1 + 0.2, 1.0715660391465826e-75, 2**70, -math.inf]
        nested = [{"z": [1], "state": "x"}, [], math.nan]
        self.assertEqual(repr(marea.map("same.py:same", [*items, *nested])), repr([*items, *nested]))

    def test_no_items_give_no_results(self) -> None:
        self.assertEqual(marea.map("absent.py:absent", []), [])

    def test_files_within_an_item_are_followed(self) -> None:
        write_file("read.py", "def read(item): return [open(path).read() for path in item['paths']]")
        items = [{"paths": ["a.txt"]}, {"paths": ["b.txt", "a.txt"]}]
        write_file("b.txt", "b")
        for text in ("old", "newer"):
            write_file("a.txt", text)
            self.assertEqual(marea.map("read.py:read", items), [[text], ["b", text]])

    def test_the_target_of_an_item_is_an_output_with_and_without_observing(self) -> None:
        write_file("copy_file.py", "import os, shutil\ndef copy(pair): return shutil.copy(*pair), os.urandom(8).hex()")
        for name, no_observe in (("observed", False), ("unobserved", True)):
            write_file("in.txt", "old")
            call = functools.partial(marea.map, "copy_file.py:copy", [("in.txt", name)], name, no_observe=no_observe)
            self.assertEqual(call(), call())
            write_file("in.txt", "newer")
            call()
            os.remove(name)
            call()
            self.assertEqual(Path(name).read_text().strip(), "newer")

    def test_a_script_that_maps_its_own_function_keeps_its_arguments(self) -> None:
        source = """
            import sys, marea
            FACTOR = int(sys.argv[1])
            def scale(number): return number * FACTOR
            if __name__ == "__main__":
                print(marea.map(scale, [1, 2]))
        """
        write_file("scale.py", source)
        self.assertEqual([run_python("scale.py", factor).stdout for factor in "23"], ["[2, 4]\n", "[3, 6]\n"])

    def test_only_a_changed_file_runs_again(self) -> None:
        source = """
            import os, pathlib
            def read(path: pathlib.Path): return path.read_text(), os.urandom(8).hex()
        """
        write_file("read.py", source)
        paths = [Path("a.txt"), Path("b.txt")]
        for path in paths:
            path.write_text("old")
        first = marea.map("read.py:read", paths)
        paths[1].write_text("newer")
        second = marea.map("read.py:read", paths)
        self.assertEqual(second[0], first[0])
        self.assertEqual(second[1][0], "newer")

    def test_an_exception_keeps_the_other_results(self) -> None:
        write_file("invert.py", "def invert(number): return 1 / number")
        with self.assertRaisesRegex(marea.PiecesFailed, "ZeroDivisionError") as caught:
            marea.map("invert.py:invert", [1, 0, 4])
        self.assertEqual(caught.exception.results, [1, None, 0.25])

    def test_a_missing_function_is_named(self) -> None:
        write_file("job.py", "def embed(item): pass")
        with self.assertRaisesRegex(marea.Error, "no function `embd`"):
            marea.map("job.py:embd", [1])

    def test_a_script_maps_its_own_function(self) -> None:
        script = """
            import marea
            def _square(number): return number * number
            if __name__ == "__main__":
                print(marea.map(_square, range(4), workers=2))
        """
        write_file("script.py", script)
        finished = run_python("script.py")
        self.assertEqual(finished.stdout, "[0, 1, 4, 9]\n", finished.stderr)

    def test_workers_see_a_variable_that_the_script_has_changed(self) -> None:
        script = """
            import os, marea
            FACTOR = 1
            def scale(number): return number * FACTOR
            if __name__ == "__main__":
                FACTOR = int(os.environ.get("FACTOR", 10))
                print(marea.map(scale, [1, 2]))
        """
        write_file("script.py", script)
        self.assertEqual(run_python("script.py").stdout, "[10, 20]\n")
        self.assertNotIn("FACTOR", run_python("-m", "marea", "status", "scale", "--local").stdout)
        with mock.patch.dict(os.environ, {"FACTOR": "2"}):
            self.assertEqual(run_python("script.py").stdout, "[2, 4]\n")

    def test_a_type_that_json_changes_gets_a_warning(self) -> None:
        write_file("pair.py", "def size(item): return len(item)\ndef pair(item): return item, item")
        with self.assertWarnsRegex(UserWarning, "item 1 has the type tuple"):
            self.assertEqual(marea.map("pair.py:size", [[1], (1, 2)]), [1, 2])
        with self.assertWarnsRegex(UserWarning, "result of item 0 has the type tuple"):
            self.assertEqual(marea.map("pair.py:pair", [1]), [[1, 1]])

    def test_dictionaries_are_rows(self) -> None:
        write_file("fit.py", "def fit(depth, result=True): return [depth * 2, result]")
        rows = [{"depth": 2, "result": "a"}, {"depth": "2"}]
        self.assertEqual(marea.map("fit.py:fit", rows=rows), [[4, "a"], ["22", True]])

    def test_a_script_without_a_main_guard_gets_a_hint(self) -> None:
        write_file("script.py", "import marea\ndef same(item): return item\nmarea.map(same, [1])")
        finished = run_python("script.py")
        self.assertEqual(finished.returncode, 1)
        self.assertIn('if __name__ == "__main__"', finished.stderr)

    def test_functions_that_workers_cannot_load_are_refused(self) -> None:
        def nested(item: int) -> int:
            return item

        with self.assertRaisesRegex(marea.Error, "lambda"):
            marea.map(lambda item: item, [1])
        with self.assertRaisesRegex(marea.Error, "inside another function"):
            marea.map(nested, [1])
        self.assertIn("notebook", run_python("-c", "import marea\ndef f(x): pass\nmarea.map(f, [1])").stderr)

    def test_items_that_cannot_be_sent_are_named(self) -> None:
        with self.assertRaisesRegex(marea.Error, "item 1.*64 KiB"):
            marea.map("job.py:job", ["", "x" * 70_000])
        with self.assertRaisesRegex(marea.Error, "item 0.*object"):
            marea.map("job.py:job", [object()])
