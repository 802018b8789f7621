"""Runs generated scripts through `multiprocessing.Pool` and `marea.Pool`, with edits between the starts.

Each feature of a script must give the same results in both, or a warning that names its cause. POOL_SCRIPTS sets the
number of scripts; the first ones together have every feature.
"""

import json
import os
import random
import re
import shutil
from dataclasses import dataclass
from pathlib import Path

from test_package import FolderTest, run_python

FEATURES_PER_SCRIPT = 4
STARTS = 3
SECRET = "value-of-the-environment"


@dataclass(frozen=True)
class Feature:
    """`expression` gives the result for the item `x`. In `setup` and `main`, VERSION is a number that edits change."""

    expression: str
    setup: str = ""
    # Runs under `if __name__ == "__main__":`.
    main: str = ""
    # The results may differ if a warning matches this.
    warning: str = ""
    # Unseeded draws count by whether they differ from each other.
    is_random: bool = False


def seeded(seed, draw, setup):
    return Feature(f"[{seed}(x + VERSION), {draw}][1]", setup)


def nested(pool, setup=""):
    source = f"def cube_@(y): return y ** 3 + VERSION\ndef inner_@(x):\n  with {pool} as pool:\n"
    return Feature("inner_@(x)", f"{setup}\n{source}    return list(pool.map(cube_@, [x, 1]))")


COPIED = "copy of `.*@"
# `@` becomes a suffix that keeps the names and files of the features apart.
FEATURES = [
    Feature("gauss(0, 1)", "from random import gauss", is_random=True),
    Feature("draw_@()", "from random import random as draw_@\nrandom.seed(VERSION)", is_random=True),
    Feature("rng_@.random()", "rng_@ = random.SystemRandom()", is_random=True),
    seeded("random.seed", "uniform(0, 1)", "from random import uniform"),
    seeded("seed_@", "draw_@()", "from random import seed as seed_@\ndraw_@ = functools.partial(random.gauss, 0, 1)"),
    seeded("random.seed", "draw_@()", "def draw_@(draw=random.random): return draw()"),
    seeded("numpy.random.seed", "normal()", "import numpy\nfrom numpy.random import normal"),
    Feature("rng_@.random()", "rng_@ = random.Random(VERSION)", warning=COPIED),
    Feature("draw_@()", "draw_@ = random.Random(VERSION).random", warning=COPIED),
    Feature("draw_@()", "def draw_@(rng_@=random.Random(VERSION)): return rng_@.random()", warning=COPIED),
    Feature("all_@['a']()", "import numpy\nall_@ = {'a': numpy.random.default_rng(VERSION).random}", warning=COPIED),
    Feature("numpy.random.rand()", "import numpy", "import numpy; numpy.random.seed(VERSION)", "numpy.random"),
    Feature("sys.argv[1:]"),
    Feature("parse_@()", "def parse_@(): return argparse.ArgumentParser().parse_known_args()[1]"),
    Feature("os.environ['V_@'][-1]", main=f"os.environ['V_@'] = '{SECRET}VERSION'"),
    Feature("env_@.get('V' + '_@')[-1]", "from os import environ as env_@", f"os.environ['V_@'] = '{SECRET}VERSION'"),
    Feature("os.getenv('V_@') is None", main="if VERSION % 2: os.environ['V_@'] = ''"),
    Feature("subprocess.getoutput('echo $V_@')[-1]", main=f"os.environ.update(V_@='{SECRET}VERSION')"),
    Feature("[time.tzset(), time.localtime(0).tm_hour]", main="os.environ['TZ'] = 'UTC-VERSION'"),
    Feature(
        "table_@.__setitem__(x, x + VERSION)",
        "import numpy\ntable_@ = numpy.memmap('tables/@', 'i8', 'r+', shape=(9, 2))[:, 1]",
    ),
    Feature(
        "load_@(x) - load_@(x - 1)", "@functools.lru_cache(None)\ndef load_@(n): return int(open(f'data/@/{n}').read())"
    ),
    Feature(
        "load_@(x) - load_@(x - 1)",
        "kept_@ = {}\ndef load_@(n):\n  if n not in kept_@: kept_@[n] = int(open(f'data/@/{n}').read())\n"
        "  return kept_@[n]",
        warning="kept_@.*input=",
    ),
    nested("multiprocessing.get_context('fork').Pool(1)"),
    nested("multiprocessing.get_context('spawn').Pool(1)"),
    nested("multiprocessing.get_context('forkserver').Pool(1)"),
    nested("futures.ProcessPoolExecutor(1)", "from concurrent import futures"),
    nested("(marea if os.environ['POOL'] == 'marea' else multiprocessing).Pool(1)", "import marea"),
    Feature("same_@(x)", "T_@ = typing.TypeVar('T_@')\ndef same_@(y: T_@) -> T_@: return y + VERSION"),
]
IMPORTS = "import argparse, functools, json, multiprocessing, os, random, subprocess, sys, time, typing\n"
SCRIPT = """{imports}import helper
{definitions}
def prepare(value):
  global offset
  offset = value
  # A worker of multiprocessing could not start a pool otherwise.
  multiprocessing.current_process().daemon = False
def work(x): return [x + offset, {calls}]
if __name__ == "__main__":
  {main}
  with __import__(os.environ["POOL"]).Pool({workers}, prepare, [{offset}]) as pool:
    print(json.dumps(sorted(pool.{method}(work, range(1, {count} + 1)))))
"""


class Script:
    """A script and its module, with a version of each feature."""

    def __init__(self, features, choices):
        self.features = {f"f{FEATURES.index(feature)}": feature for feature in features}
        self.choices = choices
        self.in_module = {name for name in self.features if choices.random() < 0.4}
        self.versions = dict.fromkeys([*self.features, "offset"], 1)
        self.workers = choices.choice([1, 2])
        self.count = 3
        # The arguments change only with the features that read them.
        self.readers = [name for name, feature in self.features.items() if re.search("argv|parse", feature.expression)]

    def edit(self):
        for name in self.choices.sample(sorted(self.versions), self.choices.choice([1, 1, 2])):
            self.versions[name] += 1
        self.count += self.choices.random() < 0.3

    def fill(self, name, text):
        return re.sub(r"@(?!functools)", name, text).replace("VERSION", str(self.versions[name]))

    def write(self):
        sources = {True: "", False: ""}
        for name, feature in self.features.items():
            source = f"{feature.setup}\ndef {name}(x): return {feature.expression}\n"
            sources[name in self.in_module] += self.fill(name, source)
            Path("data", name).mkdir(parents=True, exist_ok=True)
            for number in range(9):
                Path("data", name, str(number)).write_text(str(self.versions[name] if number == 2 else number))
        Path("helper.py").write_text(IMPORTS + sources[True])
        script = SCRIPT.format(
            imports=IMPORTS,
            definitions=sources[False],
            calls=", ".join(f"{'helper.' * (name in self.in_module)}{name}(x)" for name in self.features),
            main="\n  ".join(self.fill(name, feature.main) for name, feature in self.features.items()),
            workers=self.workers,
            offset=self.versions["offset"],
            method=self.choices.choice(["map", "imap", "imap_unordered"]),
            count=self.count,
        )
        Path("job.py").write_text(script)

    def run(self, pool):
        """Returns the outcome of each feature, and the standard error."""
        tables = {name: Path("tables", name) for name, feature in self.features.items() if "memmap" in feature.setup}
        for table in tables.values():
            table.parent.mkdir(exist_ok=True)
            table.write_bytes(bytes(144))
        os.environ["POOL"] = pool
        finished = run_python("-B", "job.py", *[str(self.versions[name]) for name in self.readers])
        assert finished.returncode == 0, finished.stderr
        outcomes = dict(zip(["offset", *self.features], zip(*json.loads(finished.stdout))))
        outcomes.update({name: table.read_bytes() for name, table in tables.items()})
        for name in [name for name, feature in self.features.items() if feature.is_random]:
            outcomes[name] = len(set(outcomes[name]))
        return outcomes, finished.stderr


def list_combinations():
    """Deals out the features in rounds. A script has at most one that uses a global generator or a copied one."""
    choices = random.Random(0)
    while True:
        scripts = []
        for feature in choices.sample(FEATURES, len(FEATURES)):
            free = [script for script in scripts if len(script) < FEATURES_PER_SCRIPT and fits(feature, script)]
            (free[0] if free else scripts.append([]) or scripts[-1]).append(feature)
        yield from scripts


def fits(feature, others):
    def classify(one):
        if "numpy.random." in one.expression:
            return "numpy"
        return "copied" if one.warning == COPIED else "global" if one.is_random or "seed" in one.expression else one

    return all(classify(feature) != classify(other) for other in others)


class MultiprocessingTest(FolderTest):
    def test_generated_scripts_give_the_same_results_or_a_warning(self):
        tested = set()
        for seed, features in enumerate(list_combinations()):
            if len(tested) == len(FEATURES) and seed >= int(os.environ.get("POOL_SCRIPTS", "0")):
                break
            tested.update(features)
            with self.subTest(seed=seed):
                self.compare_starts(Script(features, random.Random(seed)))
            shutil.rmtree(os.environ["XDG_STATE_HOME"], ignore_errors=True)

    def compare_starts(self, script):
        for _ in range(STARTS):
            script.write()
            expected, _ = script.run("multiprocessing")
            actual, log = script.run("marea")
            report = "\n".join([Path("job.py").read_text(), Path("helper.py").read_text(), log])
            patterns = {name: script.fill(name, one.warning) for name, one in script.features.items() if one.warning}
            warnings = re.findall("UserWarning: (.*)", log)
            warned = {name for name, pattern in patterns.items() if any(re.search(pattern, line) for line in warnings)}
            self.assertEqual(len(warnings), len(warned), report)
            for name in expected.keys() - warned:
                self.assertEqual(actual[name], expected[name], f"{name} in\n{report}")
            self.assertNotIn(SECRET, log)
            for path in filter(Path.is_file, Path(os.environ["XDG_STATE_HOME"]).rglob("*")):
                self.assertNotIn(SECRET.encode(), path.read_bytes(), path)
            script.edit()
