"""Runs PostgreSQL's own isolation specs with its `isolationtester`, and compares the expected output."""

import os
import re
import subprocess
import tarfile
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import Address, Connection

CACHE = Path(os.environ.get("MERIDIAN_CACHE", Path.home() / ".cache/meridian")) / "isolation-specs"
SECONDS = 30
# A spec with one of these words is left out.
SKIPPED = {
    "SERIALIZABLE": r"serializable",
    "a timer": r"_timeout|pg_sleep",
    "functions, triggers or rules": r"create (or replace )?(function|procedure|trigger|rule)|\bdo \$",
    "partitions or inheritance": r"partition (by|of)|inherit",
    "PostgreSQL's storage": r"\b(vacuum|cluster|reindex|ctid|xmin|xmax|txid_current|pg_stat_\w+)\b",
    "MERGE": r"\bmerge into\b",
    "prepared transactions": r"prepare transaction",
    "notifications": r"\b(listen|notify)\b",
}
# The specs that differ, each with its reason.
KNOWN: dict[str, str] = {
    "alter-table-1": "VALIDATE CONSTRAINT stops writers",
    "alter-table-2": "SHARE ROW EXCLUSIVE stops FOR UPDATE",
    "deadlock-simple": "the deadlock is found after deadlock_timeout, not at once",
    "eval-plan-qual-resjunk": "EXPLAIN shows another plan",
    "insert-conflict-do-update-3": "the whole statement runs again",
    "lock-update-delete": "the whole statement runs again",
    "sequence-ddl": "nextval takes no table lock",
}


def fetch() -> Path:
    """The specs, from the archive that `apt-get` uses."""
    if not (CACHE / "specs").exists():
        package = subprocess.check_output(["apt-get", "download", "--print-uris", "postgresql-15"], text=True)
        pool, _, name = package.split("'")[1].rpartition("/")
        version = name.split("_")[1].split("-")[0]
        with urllib.request.urlopen(f"{pool}/postgresql-15_{version}.orig.tar.bz2") as source, \
                tarfile.open(fileobj=source, mode="r|bz2") as archive:
            for member in archive:
                found = re.fullmatch(r"[^/]+/src/test/isolation/((?:specs|expected)/[\w-]+\.\w+)", member.name)
                if found and (content := archive.extractfile(member)):
                    (CACHE / found[1]).parent.mkdir(parents=True, exist_ok=True)
                    (CACHE / found[1]).write_bytes(content.read())
    return CACHE


def comparable(output: str) -> list[str]:
    """The words of an error are Meridian's own."""
    return [re.sub(r"ERROR: .*", "ERROR", line) for line in output.splitlines()]


def judge(address: Address, spec: Path) -> str:
    text = re.sub(r"(?m)^\s*#.*", "", spec.read_text())
    for reason, words in SKIPPED.items():
        if re.search(words, text, re.IGNORECASE):
            return f"skipped: {reason}"
    name, admin = spec.stem.replace("-", "_"), Connection(address, "postgres")
    admin.run(f"CREATE DATABASE {name}")
    admin.run(f"ALTER DATABASE {name} SET default_transaction_isolation = 'read committed'")
    tester = Path(subprocess.check_output([f"{os.environ['PGBIN']}/pg_config", "--pgxs"], text=True)).parents[1]
    command = [str(tester / "test/isolation/isolationtester"), f"host={address[0]} port={address[1]} user=postgres dbname={name}"]
    try:
        output = subprocess.run(command, input=spec.read_text(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                text=True, timeout=SECONDS, check=False).stdout
    except subprocess.TimeoutExpired as late:
        # The tester stops at a step that waits only in Meridian.
        output = (late.stdout or b"").decode()
    expected = [path.read_text() for path in (spec.parents[1] / "expected").glob("*.out") if re.fullmatch(rf"{spec.stem}(_\d)?", path.stem)]
    if any(comparable(output) == comparable(right) for right in expected):
        return "agrees"
    (CACHE / f"{spec.stem}.out").write_text(output)
    if refusal := re.search(r"ERROR: +(.* not supported.*)", output):
        return f"refused: {refusal[1]}"
    return f"differs: {KNOWN[spec.stem]}" if spec.stem in KNOWN else f"DIFFERS: see {CACHE / spec.stem}.out"


def check(address: Address, names: list[str]) -> int:
    specs = [spec for spec in sorted((fetch() / "specs").glob("*.spec")) if spec.stem in names or not names]
    with ThreadPoolExecutor(4) as pool:
        verdicts = list(pool.map(lambda spec: judge(address, spec), specs))
    for verdict, spec in sorted(zip(verdicts, specs, strict=True)):
        print(f"{spec.stem}: {verdict}")
    wrong = sum(verdict.startswith("DIFFERS") for verdict in verdicts)
    print(f"{len(specs)} specs: {wrong} differ without a known reason, {verdicts.count('agrees')} agree")
    return int(wrong > 0 or not specs)
