"""Runs the test suites of Google's clients against Meridian and Google's emulator.

Called by suites.sh, which installs the suites. Each suite gets a new server on the loopback interface.
Standard library only.
"""

import argparse
import collections
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import urllib.request

from compiled_suites import COMPILED, read
from peers import Servers, answers, find_emulator

CLIENTS = pathlib.Path(__file__).resolve().parent.parent / "tests/clients"
PROJECT, INSTANCE, DATABASE = "suites", "suites", "compliance"
URL = f"spanner+spanner:///projects/{PROJECT}/instances/{INSTANCE}/databases/{DATABASE}"
OUTCOMES = ["passed", "failed", "skipped"]
# How many tests Meridian must pass. docs/reference/compatibility.md explains the others.
PASSED_MIN = {"system": 189, "system-without-intervals": 188, "system-postgres": 117,
              "sqlalchemy": 271, "go": 27, "go-sql": 18, "java": 574, "jdbc": 96}


def say(text):
    print(f"suites: {text}", file=sys.stderr, flush=True)


def edit(file, pattern, replacement):
    text, count = re.subn(pattern, replacement, file.read_text())
    if count == 0:
        sys.exit(f"suites: {file} does not contain {pattern}")
    file.write_text(text)


# Each of the next functions copies a suite to a folder, and returns the arguments for pytest.


def system(sources, folder):
    shutil.copytree(sources / "google-cloud-spanner/tests", folder / "tests")
    # The fixtures accept only configurations of instances in the United States.
    for file in "conftest.py", "_async/conftest.py":
        edit(folder / "tests/system" / file, '"-us-" in config.name', "True")
    return ["tests/system", "--asyncio-mode=auto", "-o", "asyncio_default_test_loop_scope=session",
            "-o", "asyncio_default_fixture_loop_scope=session"]


def system_without_intervals(sources, folder):
    """Most system tests share one database. If a server refuses its schema, they all fail."""
    arguments = system(sources, folder)
    edit(folder / "tests/_fixtures.py", r"CREATE TABLE IntervalTable[^;]*;", "")
    return arguments


def system_postgres(sources: pathlib.Path, folder: pathlib.Path) -> list[str]:
    """The system tests in PostgreSQL's dialect."""
    arguments: list[str] = system(sources, folder)
    edit(folder / "tests/system/_helpers.py", r"os.getenv\(DATABASE_DIALECT_ENVVAR\)", '"POSTGRESQL"')
    return arguments


def alchemy(sources, folder):
    (folder / "tests").mkdir()
    (folder / "tests/__init__.py").touch()
    shutil.copy(sources / "sqlalchemy-spanner/setup.cfg", folder)
    shutil.copy(sources / "sqlalchemy-spanner/tests/test_suite_20.py", folder / "tests")
    shutil.copy(CLIENTS / "suites/alchemy.py", folder / "tests/conftest.py")
    (folder / "tests/_helpers.py").write_text("from tests.conftest import get_db_url, get_project\n")
    return ["tests/test_suite_20.py", "--dburi", URL, "-p", "no:asyncio"]


SUITES = {"system": system, "system-without-intervals": system_without_intervals,
          "system-postgres": system_postgres, "sqlalchemy": alchemy}


def start(servers, name, command, flags):
    """Starts a server with an instance and an empty database, and returns its address for gRPC."""
    grpc, rest = 9010, 9020  # some tests know no other ports, and the network is our own
    servers.start(name, [*command, "--hostname", "127.0.0.1", "--grpc_port", grpc, "--http_port", rest,
                         *flags])
    project = f"http://127.0.0.1:{rest}/v1/projects/{PROJECT}"
    servers.wait(name, lambda: answers(f"{project}/instanceConfigs"))
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    instance = {"config": f"projects/{PROJECT}/instanceConfigs/emulator-config", "nodeCount": 1,
                "displayName": INSTANCE}
    for path, body in [
        ("instances", {"instanceId": INSTANCE, "instance": instance}),
        (f"instances/{INSTANCE}/databases", {"createStatement": f"CREATE DATABASE {DATABASE}"}),
    ]:
        headers = {"Content-Type": "application/json"}
        request = urllib.request.Request(f"{project}/{path}", json.dumps(body).encode(), headers)
        opener.open(request, timeout=30).close()
    return f"127.0.0.1:{grpc}"


def test(options, suite, address, log):
    """Runs a suite, and returns the outcome and the message of each test."""
    if suite in COMPILED:
        return COMPILED[suite].run(options.sources / suite, address, options.tests, log)
    with tempfile.TemporaryDirectory(prefix="meridian-suite-") as folder:
        paths = [options.sources / "python", CLIENTS, CLIENTS / "suites"]
        # The user's variables could name credentials, a proxy or another server.
        environment = {
            "PYTHONPATH": os.pathsep.join(map(str, paths)),
            "PYTHONDONTWRITEBYTECODE": "1",
            "GCE_METADATA_HOST": "127.0.0.1:1",
            "SPANNER_DISABLE_BUILTIN_METRICS": "true",
            "GOOGLE_CLOUD_PROJECT": PROJECT,
            "GOOGLE_CLOUD_TESTS_SPANNER_HOST": address,
            "GOOGLE_CLOUD_TESTS_CREATE_SPANNER_INSTANCE": "true",
            "SUITES_DATABASE_URL": URL,
        }
        report = pathlib.Path(folder, "report.xml")
        command = [sys.executable, "-m", "pytest", *SUITES[suite](options.sources, report.parent),
                   "-p", "endpoint", "-v", "--tb=native", "--maxfail=0", "--durations=10",
                   f"--timeout={options.seconds}", f"--junit-xml={report}", "-k", options.tests]
        with open(log, "wb") as out:
            done = subprocess.run(command, cwd=folder, env=environment, stdin=subprocess.DEVNULL,
                                  stdout=out, stderr=out)
        if done.returncode not in (0, 1):  # 1 means that tests have failed
            sys.exit(f"suites: pytest ended with status {done.returncode}; see {log}")
        return read(report)


def show(results):
    """Prints the counts, and the tests that pass only on the emulator, grouped by Meridian's error."""
    print("| suite | server | passed | failed | skipped |\n|---|---|---|---|---|")
    for (suite, server), tests in results.items():
        counts = collections.Counter(outcome for outcome, _ in tests.values())
        print(f"| `{suite}` | {server} | {' | '.join(str(counts[one]) for one in OUTCOMES)} |")
    for (suite, server), tests in results.items():
        if server != "emulator" or (suite, "Meridian") not in results:
            continue
        groups = collections.defaultdict(list)
        for name, (outcome, _) in tests.items():
            ours, message = results[suite, "Meridian"].get(name, ("not run", ""))
            if outcome == "passed" and ours != "passed":
                groups[re.sub(r"(,? request_id =| - RequestId:) [\w.]+", "", message or ours)[:200]].append(name)
        print(f"\nTests of {suite} that pass only on the emulator: {sum(map(len, groups.values()))}")
        for message, names in groups.items():
            print(f"  {message}", *names, sep="\n    ")


def main():
    parser = argparse.ArgumentParser(prog="suites.sh", description=__doc__.splitlines()[0])
    parser.add_argument("meridian", type=os.path.abspath)
    parser.add_argument("--sources", required=True, type=pathlib.Path, help=argparse.SUPPRESS)
    parser.add_argument("--install", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--suite", action="append", choices=PASSED_MIN, help="run only this suite")
    parser.add_argument("--server", choices=["Meridian", "emulator"], help="test only this server")
    parser.add_argument("--tests", default="", help="run only the tests that match: as pytest -k, "
                        "or a regular expression for the tests in Go and the classes in Java")
    parser.add_argument("--seconds", type=int, default=30, help="fail a test in Python after this time (30)")
    options = parser.parse_args()
    options.sources = options.sources.resolve()
    suites = options.suite or list(PASSED_MIN)
    if options.install:
        for suite in filter(COMPILED.get, suites):
            COMPILED[suite].install(options.sources / suite)
        return
    commands = {"Meridian": [options.meridian, "emulator"]}
    if emulator := find_emulator():
        commands["emulator"] = [emulator]
    elif options.server == "emulator":
        sys.exit("suites: Google's emulator (gateway_main) is not installed")
    else:
        say("Google's emulator (gateway_main) is not installed, so only Meridian is tested")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    servers, results = Servers(options.sources / "logs"), {}
    servers.folder.mkdir(exist_ok=True)
    for suite in suites:
        for server in [options.server] if options.server else commands:
            log = servers.folder / f"{suite}-{server}-tests.log"
            say(f"{suite} on {server}; the output is in {log}")
            try:
                strict = ["--strict"] if server == "Meridian" and suite in COMPILED else []
                address = start(servers, f"{suite}-{server}", commands[server], strict)
                results[suite, server] = test(options, suite, address, log)
            finally:
                servers.stop()
    show(results)
    for (suite, server), tests in results.items():
        passed = sum(outcome == "passed" for outcome, _ in tests.values())
        if server == "Meridian" and not options.tests and passed < PASSED_MIN[suite]:
            sys.exit(f"suites: {passed} tests of {suite} pass, fewer than {PASSED_MIN[suite]}")


if __name__ == "__main__":
    main()
