"""What packages need to know about a built executable: its version, its platform, and whether it is fit for a release."""

from __future__ import annotations

import os
import platform
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

RELEASE_GLIBC = 28
"""A release runs on glibc 2.28, as in Debian 10 and RHEL 8."""


@dataclass(frozen=True)
class Platform:
    """One platform, under the names that Rust, npm and pip give it."""

    target: str
    npm_os: str
    npm_cpu: str
    wheel_tag: str

    @property
    def is_windows(self) -> bool:
        return self.npm_os == "win32"

    def file_name(self, command: str) -> str:
        return f"{command}.exe" if self.is_windows else command


# The release workflow and install.sh list the same targets. The macOS versions are Rust's defaults, which the workflow also sets.
PLATFORMS = [
    Platform("x86_64-unknown-linux-gnu", "linux", "x64", "linux_x86_64"),
    Platform("aarch64-unknown-linux-gnu", "linux", "arm64", "linux_aarch64"),
    Platform("x86_64-apple-darwin", "darwin", "x64", "macosx_10_12_x86_64"),
    Platform("aarch64-apple-darwin", "darwin", "arm64", "macosx_11_0_arm64"),
    Platform("x86_64-pc-windows-msvc", "win32", "x64", "win_amd64"),
]


def this_platform() -> Platform:
    machine = platform.machine().lower()
    cpu = {"x86_64": "x64", "amd64": "x64", "aarch64": "arm64"}.get(machine, machine)
    for known in PLATFORMS:
        if (known.npm_os, known.npm_cpu) == (sys.platform, cpu):
            return known
    sys.exit(f"there are no packages for {sys.platform} on {machine}; use `cargo install --locked --path host`")


@dataclass(frozen=True)
class Executable:
    """An executable that runs on this machine."""

    contents: bytes
    version: str
    platform: Platform
    glibc: int | None
    """The minor version of the oldest glibc that can run it, if it uses glibc."""

    @staticmethod
    def read(path: Path) -> Executable:
        try:
            output = subprocess.check_output([path.absolute(), "--version"], text=True)
        except (OSError, subprocess.CalledProcessError) as error:
            sys.exit(f"cannot run {path}: {error}; package an executable on the platform that it is for")
        version = re.fullmatch(r"\S+ (\d+\.\d+\.\d+)(?: \(\S+\))?\s*", output)
        if not version:
            sys.exit(f"`{path} --version` printed {output!r}; expected a name and a version such as 1.2.3")
        contents = path.read_bytes()
        glibc = max((int(minor) for minor in re.findall(rb"GLIBC_2\.(\d+)", contents)), default=None)
        return Executable(contents, version[1], this_platform(), glibc)

    def release_problems(self) -> list[str]:
        problems = []
        if failure := self.bundled_plugin_failure():
            problems.append(f"it cannot run its bundled plugins, which only `cargo build --release` embeds: {failure}")
        if self.glibc and self.glibc > RELEASE_GLIBC:
            build = f"cargo zigbuild --release --package host --target {self.platform.target}.2.{RELEASE_GLIBC}"
            problems.append(f"it needs glibc 2.{self.glibc}; for 2.{RELEASE_GLIBC}, build it with `{build}`")
        return problems

    def bundled_plugin_failure(self) -> str | None:
        """Tests `echo` with a copy of the executable, because the original would find the plugins of its checkout."""
        with tempfile.TemporaryDirectory() as empty:
            copy = Path(empty, self.platform.file_name("host"))
            copy.write_bytes(self.contents)
            copy.chmod(0o755)
            variables = {name: value for name, value in os.environ.items() if not name.startswith("GLOMERS_")}
            result = subprocess.run(
                [copy, "test", "-w", "echo", "--plugin", "echo", "--time-limit", "1"],
                cwd=empty,
                env=variables | {"GLOMERS_CACHE": str(Path(empty, "cache"))},
                capture_output=True,
                encoding="utf-8",
                check=False,
            )
        return (result.stderr.strip() or f"exit status {result.returncode}") if result.returncode else None
