"""Makes the packages of an image usable in the environment of a run. Runs with the image's Python.

`announce FOLDER` adds them to the environment's path, and describes each there, because uv sees only the packages of
the environment itself. It then keeps those that fit. `withdraw FOLDER` removes the descriptions that uv has left, and
adds the programs of their packages.
"""

import re
import shutil
import site
import sys
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from importlib.metadata import Distribution

# Marks the descriptions of this script.
MARK = "IN_IMAGE"
# uv refuses a whole environment because of one version that it cannot parse.
VERSION = re.compile(r"(\d+!)?\d+(\.\d+)*((a|b|rc)\d+)?(\.post\d+)?(\.dev\d+)?(\+[a-z0-9]+(\.[a-z0-9]+)*)?")
ENTRY_POINT = re.compile(r"([\w.]+)\s*:\s*(\w+)([\w.]*)")


def list_packages() -> "dict[str, Distribution]":
    """Returns the packages of the image by their normalized names."""
    if sys.version_info < (3, 8):  # noqa: UP036
        return {}
    from importlib.metadata import distributions

    found = {}
    # Python imports the first one.
    for package in reversed(list(distributions())):
        found[re.sub(r"[-_.]+", "_", package.metadata["Name"] or "").lower()] = package
    return {
        name: package
        for name, package in found.items()
        if re.fullmatch(r"[a-z0-9]([a-z0-9_]*[a-z0-9])?", name) and VERSION.fullmatch(package.version or "")
    }


def announce(packages: Path) -> None:
    # `addsitedir` also follows the .pth files there.
    lines = [f"import site; site.addsitedir({folder!r})\n" for folder in site.getsitepackages()]
    (packages / "image.pth").write_text("".join(lines))
    for name, package in list_packages().items():
        fields = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {package.version}"]
        fields += [f"Provides-Extra: {extra}" for extra in package.metadata.get_all("Provides-Extra") or []]
        fields += [f"Requires-Dist: {requirement}" for requirement in package.requires or []]
        folder = packages / f"{name}-{package.version}.dist-info"
        files = {"METADATA": "\n".join(fields) + "\n", MARK: ""}
        # If uv needs another version, it removes only these files.
        files["RECORD"] = "".join(f"{folder.name}/{file},,\n" for file in [*files, "RECORD"])
        folder.mkdir()
        for file, text in files.items():
            (folder / file).write_text(text, encoding="utf-8")


def add_programs(package: "Distribution", programs: Path) -> None:
    """The image's own programs start the image's Python, which lacks the packages of the run."""
    for entry in package.entry_points:
        target = ENTRY_POINT.match(entry.value)
        program = programs / Path(entry.name).name
        if entry.group == "console_scripts" and target and not program.exists():
            module, name, attributes = target.groups()
            call = f"if __name__ == '__main__':\n    sys.exit({name}{attributes}())"
            program.write_text(f"#!{programs}/python3\nimport sys\nfrom {module} import {name}\n{call}\n", "utf-8")
            program.chmod(0o755)


def withdraw(packages: Path) -> None:
    for name, package in list_packages().items():
        folder = packages / f"{name}-{package.version}.dist-info"
        if (folder / MARK).exists():
            shutil.rmtree(folder)
            add_programs(package, packages.parents[2] / "bin")


if __name__ == "__main__":
    step = {"announce": announce, "withdraw": withdraw}[sys.argv[1]]
    step(next(Path(sys.argv[2]).glob("lib/*/site-packages")))
