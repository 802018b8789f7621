"""Tests which settings and which variables of the environment a pool's results follow."""

import decimal
import functools
import os
import subprocess
import sys
import time
import warnings
from pathlib import Path

import cloudpickle
import numpy
from test_package import FolderTest, run_python, use_stand_in, write_file

import marea
from marea._staging import Calling, stage_job

SCRIPT = """
import calendar, csv, decimal, gettext, locale, marea, os, socket, sys, threading, time, zoneinfo
from concurrent.futures import ThreadPoolExecutor
{setup}
def work(x): return {expression}
[result] = marea.Pool(1).map(work, [1])
assert result == work(1), (result, work(1))
"""
THIRD = "decimal.Decimal(1) / 3"
# The statement that changes a setting, an expression that shows it, and the reason for which items run again.
SETTINGS = [
    ("decimal.getcontext().prec = 5", THIRD, "the context of `decimal`"),
    ("decimal.getcontext().traps[decimal.DivisionByZero] = 0", "repr(decimal.getcontext().traps)", "the context"),
    (
        "decimal.getcontext(); decimal.DefaultContext.prec = 5",
        f"{THIRD}, ThreadPoolExecutor().submit(lambda: {THIRD}).result()",
        "`decimal.DefaultContext`",
    ),
    ("calendar.setfirstweekday(calendar.SUNDAY)", "calendar.monthcalendar(2024, 1)", "`calendar.setfirstweekday`"),
    ("sys.set_int_max_str_digits(0)", "sys.get_int_max_str_digits()", "`sys.set_int_max_str_digits`"),
    ("csv.field_size_limit(10**7)", "csv.field_size_limit()", "`csv.field_size_limit`"),
    ("csv.register_dialect('excel', delimiter=';')", "next(csv.reader(['a;b'], 'excel'))", "the dialects of `csv`"),
    ("zoneinfo.reset_tzpath([os.getcwd()])", "zoneinfo.TZPATH", "`zoneinfo.TZPATH`"),
    ("gettext.textdomain('shop')", "gettext.textdomain()", "the domain of `gettext`"),
]
WORKER = "import sys; sys.path.insert(0, 'upload'); import marea_pool_worker as w; print(w.job.function(1))"


class ScriptTest(FolderTest):
    def start(self, source):
        write_file("job.py", source)
        finished = run_python("-B", "job.py")
        self.assertEqual(finished.returncode, 0, finished.stderr)
        return finished.stderr


class SettingsTest(ScriptTest):
    def test_a_setting_reaches_the_workers_and_repeats_the_items(self):
        for setup, expression, reason in SETTINGS:
            with self.subTest(setup):
                self.start(SCRIPT.format(setup="", expression=expression))
                log = self.start(SCRIPT.format(setup=setup, expression=expression))
                self.assertIn(f"runs again, because the function has changed: {reason}", log)

    def test_limits_and_the_umask_reach_the_workers(self):
        setup = "sys.setrecursionlimit(5000); socket.setdefaulttimeout(7); os.umask(0o027)"
        expression = "sys.getrecursionlimit(), socket.getdefaulttimeout(), os.umask(0o027)"
        self.start(SCRIPT.format(setup=setup, expression=expression))

    def test_flags_limits_and_libraries_repeat_nothing(self):
        self.start(SCRIPT.format(setup="", expression=THIRD))
        setup = (
            f"import jedi, numba, pandas; {THIRD}; sys.setrecursionlimit(5000); locale.setlocale(locale.LC_ALL, 'C')"
        )
        self.assertIn("1 reused", self.start(SCRIPT.format(setup=setup, expression=THIRD)))

    def test_the_script_overrides_the_setting_of_a_module(self):
        write_file("helper.py", f"import decimal\ndecimal.getcontext().prec = 5\ndef third(): return {THIRD}")
        self.start(SCRIPT.format(setup="import helper; decimal.getcontext().prec = 28", expression="helper.third()"))

    def test_concurrent_calls_have_their_own_decimal_contexts(self):
        def work(digits):
            inherited = decimal.getcontext().prec
            decimal.getcontext().prec = digits
            return inherited

        with decimal.localcontext() as context:
            context.prec = 9
            self.assertEqual(marea.Pool(1, concurrency=2).map(work, range(1, 6)), [9] * 5)

    def test_a_locale_reaches_the_workers_or_they_say_that_they_lack_it(self):
        Path("locales").mkdir()
        try:
            subprocess.run(["localedef", "-i", "de_DE", "-f", "ISO-8859-1", "locales/de_DE"], check=True)
        except (OSError, subprocess.CalledProcessError):
            self.skipTest("cannot build a locale")
        os.environ["LOCPATH"] = os.path.abspath("locales")
        setup = "locale.setlocale(locale.LC_ALL, 'de_DE')"
        expression = "f'{1234.5:n}', locale.getpreferredencoding(False)"

        self.start(SCRIPT.format(setup="", expression=expression))
        self.assertIn("has changed: the locale", self.start(SCRIPT.format(setup=setup, expression=expression)))

        write_file("job.py", SCRIPT.format(setup=f"{setup}; del os.environ['LOCPATH']", expression="x"))
        self.assertRegex(run_python("-B", "job.py").stderr, "Error: .*locale de_DE .* do not have that locale")


class ErrorSettingsTest(ScriptTest):
    def test_calls_raise_as_in_a_loop_and_do_not_reuse_results_of_other_settings(self):
        script = """
            import marea, numpy, warnings
            from scipy.linalg import LinAlgWarning
            class Doubt(UserWarning): pass
            class DeepDoubt(Doubt): pass
            def work(x):
                try:
                    if x == 0: numpy.log(-1.0)
                    if x == 1: warnings.warn("No convergence", DeepDoubt)
                    if x == 2: warnings.warn("singular", LinAlgWarning)
                    if x == 3: warnings.warn("old", DeprecationWarning)
                except Exception as error:
                    return type(error).__name__
            for setup in [
                "",
                "numpy.seterr(invalid='raise')",
                "warnings.simplefilter('error', RuntimeWarning)",
                "warnings.simplefilter('error', RuntimeWarning); numpy.seterr(all='ignore')",
                "warnings.simplefilter('error', LinAlgWarning)",
                "warnings.simplefilter('error', Doubt)",
                "warnings.simplefilter('error', (Doubt, DeprecationWarning))",
                "warnings.simplefilter('error')",
                "warnings.simplefilter('error'); warnings.filterwarnings('ignore', 'no conv')",
                "warnings.filterwarnings('error', module='other')",
                "warnings.filterwarnings('error', module='__main__')",
            ]:
                with warnings.catch_warnings(), numpy.errstate(**numpy.geterr()):
                    exec(setup)
                    assert marea.Pool(1).map(work, range(4)) == list(map(work, range(4))), setup
        """
        log = self.start(script)
        self.assertIn("4 pieces run again, because the function has changed: `numpy.seterr`", log)
        self.assertIn("4 pieces run again, because the function has changed: the filters of `warnings`", log)

    def test_settings_that_raise_nothing_reach_the_workers_and_repeat_nothing(self):
        setup = "import IPython.core.completer, numpy, scipy.stats, warnings"
        setup += "; warnings.simplefilter('ignore'); numpy.seterr(all='ignore')"
        self.start(SCRIPT.format(setup="", expression="x"))
        self.assertIn("1 reused", self.start(SCRIPT.format(setup=setup, expression="x")))

        self.start(SCRIPT.format(setup=setup, expression="warnings.filters[0], numpy.geterr()"))

    def test_a_call_can_send_the_filters_to_another_process_as_scikit_learn_does(self):
        def send_filters(_):
            code = "import pickle, sys; print(pickle.load(sys.stdin.buffer)[0][2].__name__)"
            return subprocess.check_output([sys.executable, "-c", code], input=cloudpickle.dumps(warnings.filters))

        with warnings.catch_warnings():
            warnings.simplefilter("ignore", type("Doubt", (UserWarning,), {"__module__": "absent"}))
            self.assertEqual(marea.Pool(1).map(send_filters, [1]), [b"Doubt\n"])

    def test_concurrent_calls_get_the_error_modes_of_numpy(self):
        async def read_later(_):
            return numpy.geterr()["divide"]

        pool = marea.Pool(1, concurrency=2)
        with numpy.errstate(divide="raise"):
            self.assertEqual(pool.map(lambda _: numpy.geterr()["divide"], range(3)), ["raise"] * 3)
            self.assertEqual(pool.map(read_later, range(3)), ["raise"] * 3)


class ClusterTest(FolderTest):
    def start_worker(self, function, **fields):
        """Calls the function with only the files that a cluster gets, and without installed packages."""
        Path("upload").mkdir()
        stage_job(Path("upload"), [1], Calling(function, None, (), False, False, False, True, False, (), **fields))
        return run_python("-B", "-I", "-S", "-c", WORKER)

    def test_filters_arrive_in_an_image_without_the_packages_of_the_script(self):
        with warnings.catch_warnings(), numpy.errstate(all="raise"):
            warnings.simplefilter("error", RuntimeWarning)
            warnings.simplefilter("ignore", numpy.exceptions.RankWarning)
            finished = self.start_worker(functools.partial(warnings.warn, "no convergence", RuntimeWarning))
        self.assertRegex(finished.stderr, "Traceback(.|\n)*\nRuntimeWarning: no convergence")

    def test_the_time_zone_travels_unless_the_options_give_one(self):
        use_stand_in('printf "%s\\n" "$@" | grep TZ >arguments; exit 2')
        os.environ["TZ"] = "JST-9"
        for options, expected in [({}, "--set=TZ=JST-9\n"), ({"set": {"TZ": "UTC"}}, "--set=TZ=UTC\n")]:
            with self.assertRaises(marea.Error):
                marea.Pool(image="python:3-slim", **options).map(time.localtime, [0])
            self.assertEqual(Path("arguments").read_text(), expected)

    def test_workers_say_that_they_lack_the_time_zone(self):
        self.assertIn("do not have that zone", self.start_worker(abs, time_zone="Moon/Tycho").stderr)

    def test_a_failed_stop_is_reported_once_with_the_command(self):
        use_stand_in("""
            case $1 in
            run) [ -e slow ] && : >started && exec sleep 600; exit 130 ;;
            stop) [ -e reachable ] || { echo 'error: cannot reach the server' >&2; exit 4; } ;;
            esac
        """)
        pool = marea.Pool(image="python:3-slim", server="http://127.0.0.1:47931")
        report = "`marea stop pool-abs --server=http://127.0.0.1:47931`\ncannot reach the server\n"

        with self.assertRaises(KeyboardInterrupt):
            pool.map(abs, [1])
        with self.assertRaises(KeyboardInterrupt):
            next(pool.imap(abs, [1]))
        self.assertEqual(self.progress.getvalue().count(report), 2)

        Path("slow").touch()
        with pool:
            results = pool.imap(abs, [1])
            while results.is_running and not Path("started").exists():
                time.sleep(0.01)
        self.assertEqual(self.progress.getvalue().count(report), 3)

        Path("slow").rename("reachable")
        with self.assertRaises(KeyboardInterrupt):
            marea.Pool(image="python:3-slim").map(abs, [1])
        self.assertEqual(self.progress.getvalue().count("may still run"), 3)


class VariablesTest(ScriptTest):
    def test_the_time_zone_of_the_shell_and_of_the_script_counts(self):
        for zone, setup in [("UTC0", ""), ("JST-9", ""), ("JST-9", "os.environ['TZ'] = 'UTC-5'; time.tzset()")]:
            os.environ["TZ"] = zone
            log = self.start(SCRIPT.format(setup=setup, expression="time.localtime(0).tm_hour"))
        self.assertIn("1 piece runs again, because the variable TZ has changed", log)

    def test_a_variable_that_only_installed_code_reads_counts_until_its_value_is_restored(self):
        script = SCRIPT.format(setup="", expression="os.path.expanduser('~')")
        for home, note in [("/first-home", "1 piece"), ("/other-home", "variable HOME"), ("/first-home", "1 reused")]:
            os.environ["HOME"] = home
            self.assertIn(note, self.start(script))

    def test_options_keep_the_results_although_the_script_changes_a_variable(self):
        script = """
            import marea, os
            os.environ["STAGE"] = "{stage}"
            marea.Pool(1, name="{name}", **{options}).map(lambda _: len(os.environ["STAGE"]), [1])
        """
        for name, value in [("ignore", "STAGE"), ("secret", "STAGE"), ("keep_results", True)]:
            with self.subTest(name):
                self.start(script.format(stage="stage-for-tests", name=name, options={}))
                log = self.start(script.format(stage="stage-for-users", name=name, options={name: value}))
                self.assertIn("1 reused", log)
                self.assertNotIn("Warning", log)

        for path in filter(Path.is_file, Path(os.environ["XDG_STATE_HOME"]).rglob("*")):
            self.assertNotIn(b"stage-for-", path.read_bytes(), path)
