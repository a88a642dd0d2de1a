"""Runs the commands of docs/use/postgres.md, beside a new PostgreSQL."""

import os
import re
import signal
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path

# PostgreSQL refuses to run as root, and the test's own network makes its user root.
POSTGRES = """
unshare --map-user=1 initdb -D pg -U postgres --auth=trust --locale=C.UTF-8 --no-sync >/dev/null
unshare --map-user=1 postgres -D pg -F -p 5432 -k '' >pg.log 2>&1 &
until pg_isready --quiet -h 127.0.0.1 -p 5432; do sleep 0.1; done
"""


def main() -> None:
    page = (Path(__file__).resolve().parents[3] / "docs/use/postgres.md").read_text()
    script = POSTGRES + "".join(re.findall(r"```sh\n(.*?)```", page, re.DOTALL))
    programs = subprocess.check_output(["pg_config", "--bindir"], text=True).strip()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        Path(folder, "meridian").symlink_to(os.environ["MERIDIAN"])
        os.environ["PATH"] = os.pathsep.join([folder, programs, os.environ["PATH"]])
        shell = subprocess.Popen(["bash", "-ec", script], cwd=folder, stdout=subprocess.PIPE, text=True, start_new_session=True)
        try:
            lines = shell.communicate(timeout=300)[0].splitlines()
        finally:
            with suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGTERM)
    assert shell.returncode == 0, lines
    assert lines[-2:] == ["connecting again", "501"], lines


if __name__ == "__main__":
    main()
