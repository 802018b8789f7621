"""Tests that the records of a pool's calls reach the handlers of the script."""

import logging
import os
from pathlib import Path

from test_package import FolderTest, run_python, write_file

from marea._staging import Calling, stage_job


class LoggingTest(FolderTest):
    def start(self, source):
        """Returns the lines of job.log, and the standard error."""
        write_file("job.py", source)
        write_file("job.log", "")
        finished = run_python("-B", "job.py")
        self.assertEqual(finished.returncode, 0, finished.stderr)
        return Path("job.log").read_text().splitlines(), finished.stderr

    def test_levels_filters_and_handlers_act_as_after_a_fork(self):
        script = """
            import logging, threading, marea, multiprocessing
            pattern = "%(levelname)s %(name)s %(filename)s:%(lineno)d %(message)s"
            logging.basicConfig(filename="job.log", level="INFO", format=pattern)
            logging.addLevelName(25, "NOTICE")
            logging.disable(5)
            logging.getLogger("loud").setLevel(1)
            logging.getLogger("quiet").setLevel("ERROR")
            logging.getLogger("picky").addFilter(lambda record: "keep" in record.getMessage())
            for name in ["alone", "both"]:
                handler = logging.FileHandler("job.log")
                handler.setFormatter(logging.Formatter("own %(message)s %(order)d"))
                handler.setLevel("WARNING")
                logging.getLogger(name).addHandler(handler)
            logging.getLogger("alone").propagate = False
            def prepare(): logging.info("prepared")
            def work(x):
                for name in ["", "loud.child", "quiet", "picky", "alone", "both"]:
                    for level in [5, 10, 25, 40]:
                        extra = {"order": x, "lock": threading.Lock()}
                        logging.getLogger(name).log(level, "%s 100%%", "keep" if x else "drop", extra=extra)
                logging.info("%.9s %s", threading.Lock(), "long" * 100_000)
            POOL(1, prepare).map(work, [0, 1], 1)
        """
        expected, _ = self.start(script.replace("POOL", "multiprocessing.get_context('fork').Pool"))
        lines, log = self.start(script.replace("POOL", "marea.Pool"))
        self.assertEqual(lines, expected)
        self.assertNotIn("Traceback", log)
        self.assertEqual(list(Path(os.environ["XDG_STATE_HOME"], "marea/pools").iterdir()), [])

    def test_a_failing_call_logs_its_traceback_and_a_new_level_repeats_nothing(self):
        script = """
            import contextlib, logging, marea
            logging.basicConfig(filename="job.log", level="{level}")
            def work(x):
                try:
                    return 1 / 0
                except ZeroDivisionError:
                    logging.exception("item %s", x)
                    if x: raise
            with contextlib.suppress(marea.PiecesFailed):
                marea.Pool(1).map(work, [0, 1])
        """
        lines, _ = self.start(script.format(level="INFO"))
        self.assertEqual(lines.count("    return 1 / 0"), 2, lines)

        lines, log = self.start(script.format(level="DEBUG"))
        self.assertIn("1 reused", log)
        self.assertEqual([line for line in lines if "item" in line], ["ERROR:root:item 1"])

    def test_secrets_are_masked_in_every_part_of_a_record(self):
        script = """
            import json, logging, marea, os, types
            class Whole(logging.Formatter):
                def format(self, record): return json.dumps(vars(record), default=repr, ensure_ascii=False)
            logging.basicConfig(filename="job.log", encoding="utf-8")
            logging.root.handlers[0].setFormatter(Whole())
            def work(x):
                key, pem = os.environ["KEY"], os.environ["PEM"]
                logging.error("key=%s pem=%r short=%s", key, pem, os.environ["SHORT"])
                logging.error({"key": [key]}, extra={"raw": key.encode(), "login": types.SimpleNamespace(key=key)})
                try:
                    raise ValueError("hunter2-é")
                except ValueError:
                    logging.exception("refused")
                logging.root.handle(logging.makeLogRecord({"name": "root", "levelno": 40, "stack_info": key}))
            marea.Pool(1, secret=["KEY", "PEM", "SHORT"]).map(work, [1])
        """
        os.environ.update(KEY="hunter2-é", PEM="first line\nsecond line\n", SHORT="key")
        lines, _ = self.start(script)

        self.assertNotRegex("".join(lines), "hunter2|first line|second line")
        self.assertRegex(lines[0], r"key=\*{10} pem='\*{10}\\\\n\*{11}\\\\n' short=key")
        self.assertIn('{"key": ["**********"]}', lines[1])
        self.assertIn("namespace(key='**********')", lines[1])
        self.assertIn("ValueError: **********", lines[2])
        self.assertIn('"stack_info": "**********"', lines[3])

    def test_records_arrive_while_the_call_runs(self):
        script = """
            import logging, marea, os, time
            logging.basicConfig(filename="job.log", level="INFO")
            def work(x):
                logging.info("waiting")
                while not os.path.exists("seen"): time.sleep(0.01)
            results = marea.Pool(1).imap(work, [1])
            while not os.path.getsize("job.log"): time.sleep(0.01)
            os.mkdir("seen")
            list(results)
        """
        self.assertEqual(self.start(script)[0], ["INFO:root:waiting"])

    def test_handlers_that_workers_add_again_write_each_record_once(self):
        source = """
            import logging
            def add_handler(name):
                logging.getLogger(name).addHandler(logging.FileHandler("job.log"))
            def work(x):
                for name in ["module", "initializer"]: logging.getLogger(name).warning(name)
            add_handler("module")
        """
        write_file("helper.py", source)
        script = """
            import helper, marea
            helper.add_handler("initializer")
            marea.Pool(1, helper.add_handler, ["initializer"]).map(helper.work, [1])
        """
        self.assertEqual(sorted(self.start(script)[0]), ["initializer", "module"])

    def test_many_workers_lose_no_record_although_a_filter_raises(self):
        script = """
            import logging, marea
            logging.basicConfig(filename="job.log", level="INFO", format="%(message)s")
            logging.getLogger("broken").addFilter(lambda record: 1 / 0)
            def work(x):
                logging.getLogger("broken").info("lost")
                for _ in range(50): logging.info(str(x) * 10_000)
            marea.Pool(2, concurrency=2).map(work, range(8))
        """
        lines, log = self.start(script)
        self.assertEqual(sorted(lines), [str(x) * 10_000 for x in range(8) for _ in range(50)])
        self.assertIn("ZeroDivisionError", log)

    def test_on_a_cluster_records_go_to_standard_error(self):
        logger = logging.getLogger("orders")
        self.addCleanup(logger.setLevel, logging.NOTSET)
        self.addCleanup(logger.handlers.clear)
        logger.setLevel(logging.INFO)
        logger.addHandler(logging.StreamHandler())

        def work(x):
            logger.debug("hidden")
            logger.info("skipped order %s", x)

        Path("upload").mkdir()
        stage_job(Path("upload"), [1], Calling(work, None, (), False, False, False, True, False, ()))
        worker = "import sys; sys.path.insert(0, 'upload'); import marea_pool_worker as w; w.job.function(7)"
        self.assertRegex(run_python("-B", "-I", "-c", worker).stderr, r"\A[^\n]* INFO orders: skipped order 7\n\Z")
