"""Usage: windows_shell.py SERVER SHELL_EXE

Runs the shell for Windows under Wine, against a cluster on Linux.
"""
from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import launcher

SCRIPT = """use shop
INSERT INTO users (_id, name) VALUES ('ada', $name);
SELECT name FROM users;
"""


def check(exe: str, url: str, folder: Path) -> None:
    environment = os.environ | {"WINEPREFIX": str(folder / "wine"), "WINEDEBUG": "-all", "LC_ALL": "C.UTF-8"}
    # Wine would offer to download these.
    environment["WINEDLLOVERRIDES"] = "mscoree,mshtml="

    # A library in the working directory is used only if Wine has none of that name.
    source = Path(__file__).absolute().with_name("bcryptprimitives.c")
    subprocess.run(["x86_64-w64-mingw32-gcc", "-shared", source, "-o", folder / "bcryptprimitives.dll"], check=True)

    def shell(*arguments: str, status: int = 0) -> str:
        command = ["wine", os.path.abspath(exe), *arguments]
        done = subprocess.run(command, cwd=folder, env=environment, input=b"", capture_output=True, timeout=600)
        assert done.returncode == status, (arguments, done)
        return done.stdout.decode()

    try:
        nodes = shell("-c", f"connect {url}; federated nodes")
        assert all(name in nodes for name in ("node0", "node1", "node2", "LEADER")), nodes

        # As Notepad may save it.
        (folder / "script.txt").write_text(SCRIPT, encoding="utf-8-sig", newline="\r\n")
        assert json.loads(shell(url, "--arg", "name", "Zoë", "-f", "script.txt")) == {"name": "Zoë"}
        shell(url, "--db", "shop", "-c", "get users nobody", status=5)

        shell(url, "--db", "shop", "-c", "export users users.ndjson; import users.ndjson copy")
        assert shell(url, "--db", "shop", "--format", "value", "-c", "SELECT _id FROM copy").strip() == "ada"

        # Nothing would end the program with the shell.
        program = ["job", "--", "cmd", "/c", "exit", "9"]
        shell("lock", "--url", url, *program, status=1)
        shell("lock", "--url", url, "--no-supervise", *program, status=9)

        [settings] = (folder / "wine" / "drive_c" / "users").glob("*/AppData/Roaming")
        (settings / "jettra").mkdir()
        (settings / "jettra" / "config.toml").write_text(f'[connections.local]\nurl = "{url}"\n')
        assert "node0" in shell("-c", "connect local; federated nodes")
    finally:
        subprocess.run(["wineserver", "--kill"], env=environment, check=False)


def main(server: str, exe: str) -> None:
    with tempfile.TemporaryDirectory() as folder, launcher.Cluster(server, Path(folder)) as cluster:
        check(exe, cluster.leader().http.url, Path(folder))
    print("the shell works under Wine")


if __name__ == "__main__":
    main(*sys.argv[1:])
