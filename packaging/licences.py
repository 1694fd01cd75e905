"""Collects the licence texts of the crates that are linked into the shipped programs."""

from __future__ import annotations

import json
import os
import re
import subprocess
from collections import defaultdict
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
LICENCE_FILE = re.compile(r"(^|[-_])((un)?licen[cs]e|copying|copyright|notice)", re.IGNORECASE)
FEATURES = ["--features", "jettra-shell/migrate"]
RULE = "=" * 80


def cargo(*arguments: str) -> str:
    # The checkout's flags would add the dependencies of the tests.
    environment = os.environ | {"CARGO_ENCODED_RUSTFLAGS": ""}
    return subprocess.check_output(["cargo", *arguments, "--locked"], cwd=ROOT, env=environment, text=True)


def packages(target: str) -> list[Any]:
    """Cargo's description of the workspace's crates and of all their dependencies on a Rust target."""
    return json.loads(cargo("metadata", "--format-version=1", f"--filter-platform={target}", *FEATURES))["packages"]


def linked_crates(target: str) -> set[str]:
    """The crates in the programs for a Rust target, each as `NAME vVERSION`."""
    selection = ["--workspace", f"--target={target}", "--edges=normal,no-proc-macro", *FEATURES]
    tree = cargo("tree", "--prefix=none", *selection)
    return {" ".join(line.split()[:2]) for line in tree.splitlines() if line}


def licence_texts(package: Any) -> set[str]:
    """Includes subfolders, where a bundled C library has its own licence."""
    folder = Path(package["manifest_path"]).parent
    files = [path for path in folder.rglob("*") if LICENCE_FILE.search(path.name) and path.suffix != ".rs"]
    return {path.read_text(errors="replace").strip() for path in files if path.is_file()}


def third_party_notices(target: str) -> str:
    """A list of the crates, then each distinct text with the crates that have it."""
    linked = linked_crates(target)

    lines = ["JettraDB's programs contain these crates. Their licence files follow the list.", ""]
    crates_by_text: dict[str, list[str]] = defaultdict(list)
    for package in packages(target):
        name = f"{package['name']} v{package['version']}"
        if name not in linked or package["source"] is None:
            continue

        lines.append(f"{name}: {package['license'] or 'see its licence file'}")
        texts = licence_texts(package)
        for text in sorted(texts):
            crates_by_text[text].append(name)
        if not texts:
            origin = ", ".join(filter(None, [*package["authors"], package["repository"]]))
            lines.append(f"    Published without a licence file. Origin: {origin}")

    for text, crates in crates_by_text.items():
        lines += ["", RULE, *crates, RULE, "", text]
    return "\n".join(lines) + "\n"
