#!/usr/bin/env python3
"""Builds Python wheels and npm packages of the host for this platform.

    host/packaging/package.py                    builds the host for release, and writes the packages to target/packages
    host/packaging/package.py --binary FILE      packages an existing executable

Each package holds one executable. The package `glomers-host` installs it as `host`, and the package `glomers` as `glomers`; they
can be installed side by side. To publish them, run this on each platform. The npm packages have the platform in their names.
"""

import argparse
import base64
import hashlib
import io
import json
import platform
import re
import subprocess
import sysconfig
import tarfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = {"host": "glomers-host", "glomers": "glomers"}
"""The name of the package that installs each command."""
SUMMARY = "Runs, tests and debugs distributed-systems nodes as sandboxed WebAssembly plugins"
LICENSE = "Apache-2.0 OR MIT"
LICENSES = ["LICENSE-APACHE", "LICENSE-MIT"]
PROGRAM = 0o755


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", type=Path, help="an existing executable to package")
    parser.add_argument("--command", choices=PACKAGES, help="build only the packages that install this command")
    parser.add_argument("--out", type=Path, default=ROOT / "target/packages", help="the output directory")
    arguments = parser.parse_args()
    binary = arguments.binary or build()
    version = subprocess.check_output([binary, "--version"], text=True).split()[1]
    arguments.out.mkdir(parents=True, exist_ok=True)
    for command in [arguments.command] if arguments.command else PACKAGES:
        for pack in [wheel, npm]:
            print(pack(arguments.out, command, version, binary.read_bytes()))


def build():
    command = ["cargo", "build", "--release", "--locked", "--package", "host", "--message-format", "json-render-diagnostics"]
    output = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
    executables = [json.loads(line).get("executable") for line in output.splitlines()]
    return Path([path for path in executables if path][-1])


def wheel(out, command, version, binary):
    """https://packaging.python.org/en/latest/specifications/binary-distribution-format/"""
    package = PACKAGES[command]
    stem = f"{package.replace('-', '_')}-{version}"
    tag = f"py3-none-{wheel_platform(binary)}"
    metadata = f"Metadata-Version: 2.4\nName: {package}\nVersion: {version}\nSummary: {SUMMARY}\nLicense-Expression: {LICENSE}\n"
    files = {f"{stem}.data/scripts/{command}": binary}
    for name in LICENSES:
        files[f"{stem}.dist-info/licenses/{name}"] = (ROOT / name).read_bytes()
        metadata += f"License-File: {name}\n"
    files[f"{stem}.dist-info/METADATA"] = metadata.encode()
    files[f"{stem}.dist-info/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: {package}\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    record = f"{stem}.dist-info/RECORD"
    files[record] = "".join(f"{name},{digest(text)},{len(text)}\n" for name, text in files.items()).encode()
    files[record] += f"{record},,\n".encode()
    path = out / f"{stem}-{tag}.whl"
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in files.items():
            # Without a time of its own the same host gives the same package.
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (0o100000 | (PROGRAM if name.endswith(f"/scripts/{command}") else 0o644)) << 16
            archive.writestr(entry, text, zipfile.ZIP_DEFLATED)
    return path


def digest(text):
    return "sha256=" + base64.urlsafe_b64encode(hashlib.sha256(text).digest()).rstrip(b"=").decode()


def wheel_platform(binary):
    """The platform's tag. On Linux it names the oldest C library that has all that the binary asks for (PEP 600)."""
    here = re.sub(r"[-.]", "_", sysconfig.get_platform())
    versions = [int(minor) for minor in re.findall(rb"GLIBC_2\.(\d+)", binary)]
    return here.replace("linux", f"manylinux_2_{max(versions)}") if versions and here.startswith("linux") else here


def npm(out, command, version, binary):
    """https://docs.npmjs.com/cli/configuring-npm/package-json"""
    system = platform.system().lower()
    processor = {"x86_64": "x64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
    name = f"{PACKAGES[command]}-{system}-{processor}"
    manifest = {
        "name": name,
        "version": version,
        "description": SUMMARY,
        "license": f"({LICENSE})",
        "bin": {command: f"bin/{command}"},
        "os": [system],
        "cpu": [processor],
    }
    files = {"package.json": json.dumps(manifest, indent=2).encode(), f"bin/{command}": binary}
    files |= {name: (ROOT / name).read_bytes() for name in LICENSES}
    path = out / f"{name}-{version}.tgz"
    with tarfile.open(path, "w:gz", compresslevel=6) as archive:
        for name, text in files.items():
            entry = tarfile.TarInfo(f"package/{name}")
            entry.size, entry.mode = len(text), PROGRAM if name == f"bin/{command}" else 0o644
            archive.addfile(entry, io.BytesIO(text))
    return path


if __name__ == "__main__":
    main()
