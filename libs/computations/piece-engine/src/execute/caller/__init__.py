"""The process behind `marea run --call FILE.py:FUNCTION`: loads the file once and calls the function for each piece.

Marea passes the modules of this package to the user's `python3` in environment variables, so they need only the
standard library of Python 3.8. The only argument is the setup as JSON. This module makes the others importable.
"""

from __future__ import annotations

import os
import sys

# `python3 -c` searches the working folder first, where a file such as json.py would replace a standard module.
if sys.path[:1] == [""]:
    del sys.path[0]

from importlib.machinery import ModuleSpec

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import ModuleType

PACKAGE = "_marea_caller"
VARIABLE_PREFIX = "MAREA_CALLER_"


class SourceImporter:
    """Imports the modules of this package from their texts. Tracebacks leave out the file name that they share."""

    def __init__(self) -> None:
        names = [name for name in os.environ if name.startswith(VARIABLE_PREFIX)]
        self.sources = {f"{PACKAGE}.{name[len(VARIABLE_PREFIX) :]}": os.environ.pop(name) for name in names}
        self.sources[PACKAGE] = ""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self, is_package=name == PACKAGE) if name in self.sources else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        exec(compile(self.sources[module.__name__], "<marea>", "exec"), vars(module))  # noqa: S102


if __name__ == "__main__":
    sys.meta_path.insert(0, SourceImporter())
    try:
        __import__(f"{PACKAGE}.start").start.main()
    except KeyboardInterrupt:
        sys.exit(130)
