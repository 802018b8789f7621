"""Makes the packages of an image usable in the environment of a run. Runs with the image's Python.

`announce FOLDER` adds them to the environment's path, and describes each there, because uv sees only the packages of
the environment itself. It then keeps those that fit. `withdraw FOLDER` removes the descriptions that uv has left.
"""

import re
import shutil
import site
import sys
from pathlib import Path

# Marks the descriptions of this script.
MARK = "IN_IMAGE"
# uv refuses a whole environment because of one version that it cannot parse.
VERSION = re.compile(r"(\d+!)?\d+(\.\d+)*((a|b|rc)\d+)?(\.post\d+)?(\.dev\d+)?(\+[a-z0-9]+(\.[a-z0-9]+)*)?")


def announce(packages: Path) -> None:
    # `addsitedir` also follows the .pth files there.
    lines = [f"import site; site.addsitedir({folder!r})\n" for folder in site.getsitepackages()]
    (packages / "image.pth").write_text("".join(lines))
    if sys.version_info < (3, 8):  # noqa: UP036
        return
    from importlib.metadata import distributions

    known = set()
    for package in distributions():
        name = re.sub(r"[-_.]+", "_", package.metadata["Name"] or "").lower()
        # Python imports the first one.
        is_first = name not in known
        known.add(name)
        if not (is_first and re.fullmatch(r"[a-z0-9]([a-z0-9_]*[a-z0-9])?", name)):
            continue
        if not VERSION.fullmatch(package.version or ""):
            continue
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


def withdraw(packages: Path) -> None:
    for mark in list(packages.glob(f"*.dist-info/{MARK}")):
        shutil.rmtree(mark.parent)


if __name__ == "__main__":
    step = {"announce": announce, "withdraw": withdraw}[sys.argv[1]]
    step(next(Path(sys.argv[2]).glob("lib/*/site-packages")))
