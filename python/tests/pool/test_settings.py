"""Tests which settings of the standard library and which inherited variables a pool's results follow."""

import decimal
import os
import subprocess
import time
from pathlib import Path
from unittest import mock

from test_package import FolderTest, run_python, write_file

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
    ("os.environ['TZ'] = 'UTC-5'; time.tzset()", "time.localtime(0).tm_hour", '`os.environ["TZ"]`'),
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

    def test_a_cluster_gets_the_time_zone_of_the_script(self):
        localtime = time.localtime
        calling = Calling(lambda _: localtime(0).tm_hour, None, (), False, False, False, True, False, ())
        Path("upload").mkdir()
        with mock.patch.dict(os.environ, TZ="UTC-5"):
            stage_job(Path("upload"), [1], calling)
        finished = run_python("-B", "-I", "-c", WORKER)
        self.assertEqual(finished.stdout, "5\n", finished.stderr)


class InheritedVariablesTest(ScriptTest):
    def test_the_program_gets_the_names_in_the_sent_code(self):
        script = """
            import functools, marea, os
            os.environ["OWN"] = "1"
            KEYS = ["LISTED", "not a name"]
            def work(x, key, other="DEFAULT"):
                return "OWN", "UPPER", "X", "lower", "echo $plain ${braced:-1}", x in ("ONE", "TWO"), KEYS
            marea.Pool(1).map(functools.partial(work, key="BOUND"), ["ITEM"])
            marea.Pool(1).map(lambda _: os.getenv("lower"), [1])
            marea.Pool(1).map(abs, [1])
        """
        program = os.environ["MAREA_PROGRAM"]
        write_file(
            "record", f'#!/bin/sh\n[ "$1" = run ] && echo "$MAREA_NAMED_VARIABLES" >>names\nexec "{program}" "$@"'
        )
        os.chmod("record", 0o755)
        os.environ.update(MAREA_PROGRAM="./record", MAREA_NAMED_VARIABLES="OUTER")

        self.start(script)
        names = ["BOUND DEFAULT LISTED ONE TWO UPPER braced plain", "lower", ""]
        self.assertEqual(Path("names").read_text().splitlines(), names)

    def test_only_a_named_variable_repeats_the_items(self):
        script = """
            import marea, os
            def work(x): return os.getenv("STAGE", "")[-5:], os.getenv("KEY") is None, os.getenv("PWD") is None
            assert marea.Pool(1, secret="KEY").map(work, [1, 2]) == [work(1)] * 2
        """
        os.environ.update(KEY="first-key", PWD="/first")
        os.environ.pop("STAGE", None)
        self.start(script)

        for stage in ["stage-for-tests", "stage-for-users"]:
            os.environ["STAGE"] = stage
            self.assertIn("2 pieces run again, because the variable STAGE has changed", self.start(script))

        os.environ.update(OTHER="1", KEY="other-key", PWD="/other")
        self.assertIn("2 reused", self.start(script))
        for path in filter(Path.is_file, Path(os.environ["XDG_STATE_HOME"]).rglob("*")):
            self.assertNotIn(b"stage-for-users", path.read_bytes(), path)
