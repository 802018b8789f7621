"""Runs a notebook in real Jupyter kernels. POOL_OPTIONS may have options of the pool as JSON, such as an image."""

import json
import os
import signal

import nbclient
import nbformat
from test_package import FolderTest, run_python, write_file

OPTIONS = json.loads(os.environ.get("POOL_OPTIONS", "{}"))
TIMEOUT_SECONDS = 300
START = f"import os, time, marea, numpy, pandas, scaling\npool = marea.Pool(2, **{OPTIONS!r})"
SCALE = "def scale(values): return values / DIVISOR * os.path.isdir(HERE)"
DATA = """
scaling.DIVISOR = 4
frames = [pandas.DataFrame({"x": numpy.arange(400.0) * n, "tree": ["oak", "ash"] * 200}) for n in range(1, COUNT + 1)]
weights = numpy.linspace(0, 1, 400)
"""
FIT = """
class Fit:
    def __init__(self, table): self.table, self.token = table, os.urandom(8).hex()
def fit(frame, depth):
    return Fit(frame.assign(x=scaling.scale(frame.x * weights) ** depth).groupby("tree").sum())
"""
MAP = """
fits = pool.map(lambda frame: fit(frame, depth), frames)
for result, frame in zip(fits, frames):
    assert type(result) is Fit
    pandas.testing.assert_frame_equal(result.table, fit(frame, depth).table)
print(*[result.token for result in fits])
"""
SLOW = """
def wait(number):
    time.sleep(600 * (number >= 3))
    return time.time()
try:
    pool.map(wait, range(5))
except KeyboardInterrupt:
    interrupted = time.time()
print(max(pool.map(wait, range(3))) < interrupted)
"""


class Client(nbclient.NotebookClient):
    """Keeps the text of each bar, and interrupts the kernel when a bar shows `interrupt_at`."""

    def __init__(self, cells, interrupt_at=None):
        notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell) for cell in cells])
        super().__init__(notebook, timeout=TIMEOUT_SECONDS)
        self.interrupt_at = interrupt_at
        self.bars = []

    def process_message(self, message, *arguments):
        if message["msg_type"] == "update_display_data":
            self.bars.append(message["content"]["data"]["text/html"])
            if self.interrupt_at and self.interrupt_at in self.bars[-1]:
                self.interrupt_at = None
                os.killpg(self.km.provisioner.pgid, signal.SIGINT)
        return super().process_message(message, *arguments)

    def read_printed(self):
        outputs = [output for cell in self.execute().cells for output in cell.outputs]
        return "".join(output.text for output in outputs if output.get("name") == "stdout").split()


class NotebookTest(FolderTest):
    def setUp(self):
        super().setUp()
        write_file("scaling.py", "import os\nHERE, DIVISOR = os.path.dirname(__file__), 1 + 1\n" + SCALE)

    def test_results_equal_a_loop_and_a_new_kernel_repeats_only_what_is_new(self):
        client = Client([START, "COUNT, depth = 3, 2", DATA, FIT, MAP, "title = 'fits'"])
        first = client.read_printed()
        self.assertRegex(client.bars[-1], '<progress value="1.000".*3 of 3 pieces done')
        edited = [START, "unused = 1", "COUNT, depth = 4, 2", DATA, f"# A comment.\n{FIT}", MAP, "depth = 3", MAP]
        second = Client(edited).read_printed()
        self.assertEqual(second[:3], first)
        self.assertEqual(len(set(second)), 8)

    def test_a_terminal_and_a_kernel_reuse_each_others_results(self):
        # Python compiles `os.urandom(8)` differently in a cell and in a file that imports `os`.
        cell = "from os import urandom\ndef draw(_): return urandom(8).hex()\nprint(*pool.map(draw, range({})))"
        first = Client([START, cell.format(1)]).read_printed()

        write_file("job.py", f"{START}\n{cell.format(2)}")
        finished = run_python("-B", "job.py")
        second = finished.stdout.split()
        self.assertEqual(second[:1], first, finished.stderr)

        self.assertEqual(Client([START, cell.format(2)]).read_printed(), second)

    def test_an_interrupt_keeps_the_finished_items(self):
        self.assertEqual(Client([START, SLOW], interrupt_at="3/5").read_printed(), ["True"])
