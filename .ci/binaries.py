"""Builds test binaries, and starts them as `cargo test` does."""

import json
import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path


@dataclass
class Binary:
    """The unit tests of a library or a program, or the integration tests of a package."""

    package: str
    name: str
    folder: Path
    path: str

    def run(self, arguments: list[str], variables: dict[str, str]) -> tuple[int, str]:
        """Returns the exit code and the output."""
        environment = os.environ | {"CARGO_PKG_NAME": self.package, "CARGO_MANIFEST_DIR": str(self.folder)} | variables
        # A process that a failed test leaves behind would keep a pipe open.
        with tempfile.TemporaryFile() as log:
            command = [self.path, *arguments]
            code = subprocess.call(
                command, cwd=self.folder, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
            log.seek(0)
            return code, log.read().decode(errors="replace")

    def list_tests(self, *arguments: str) -> set[str]:
        code, output = self.run(["--list", *arguments], {})
        if code:
            sys.exit(f"error: cannot list the tests of {self.name}: {output}")
        return {line.removesuffix(": test") for line in output.splitlines() if line.endswith(": test")}


def call_cargo(*arguments: str) -> bytes:
    ran = subprocess.run([os.environ.get("CARGO", "cargo"), *arguments], stdout=subprocess.PIPE, check=False)
    if ran.returncode:
        sys.exit(ran.returncode)
    return ran.stdout


def list_packages() -> dict[Path, str]:
    """Returns the names of the workspace's packages by folder."""
    packages = json.loads(call_cargo("metadata", "--no-deps", "--format-version=1"))["packages"]
    return {Path(package["manifest_path"]).parent: package["name"] for package in packages}


def build_binaries(options: list[str]) -> list[Binary]:
    """Builds the tests that these options of cargo select."""
    packages = list_packages()
    profile = os.environ.get("CARGO_PROFILE", "dev")
    messages = call_cargo("build", "--profile", profile, "--tests", "--message-format=json-render-diagnostics", *options)

    binaries = []
    for message in map(json.loads, messages.splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            folder, target = Path(message["manifest_path"]).parent, message["target"]
            suffix = {"lib": "", "bin": f"::bin/{target['name']}"}.get(target["kind"][0], f"::{target['name']}")
            binaries.append(Binary(packages[folder], packages[folder] + suffix, folder, message["executable"]))
    return binaries
