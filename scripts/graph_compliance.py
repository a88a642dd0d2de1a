#!/usr/bin/env python3
"""Runs GoogleSQL's compliance tests for property graphs: graph_compliance.py PROGRAM FILE.test…

The files lie in `googlesql/compliance/testdata` of the project GoogleSQL. Each case is right,
refused or different. A different one makes the exit code 1.
"""

import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

ZONE = "ALTER DATABASE SET OPTIONS (default_time_zone = 'America/Los_Angeles')"
STRING = re.compile(r"""\"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'""")
TIMESTAMP = re.compile(r"(\d{4}-\d\d-\d\d)T([\d:]+)\.0+Z")


@dataclass
class Case:
    name: str
    sql: str
    expected: str
    is_setup: bool


@dataclass
class Unordered:
    elements: list[object]


def alternatives(sql: str) -> Iterator[tuple[list[str], str]]:
    """Expands each `{{a|b}}`. Yields the choices, and the text with them."""
    found = re.search(r"\{\{(.*?)\}\}(?!\})", sql, re.DOTALL)
    if not found:
        yield [], sql
        return
    for choice in found[1].split("|"):
        for later, rest in alternatives(sql[found.end() :]):
            yield [choice, *later], sql[: found.start()] + choice + rest


def expected_for(choices: list[str], answers: list[str]) -> str:
    """With alternatives, a list of their choices precedes each answer."""
    key = "".join(",".join(choices).split()).lstrip(",") or "<empty>"
    for groups, answer in zip(answers[::2], answers[1::2], strict=False):
        listed = groups.split(":", 1)[1]
        if key in ["".join(line.split()) for line in [listed, *listed.splitlines()]]:
            return answer
    return answers[0]


def cases(path: Path) -> Iterator[Case]:
    for block in re.split(r"^==\s*$", path.read_text("utf-8"), flags=re.MULTILINE):
        head, *answers = re.split(r"^--\s*$", re.sub(r"(?m)^#.*\n", "", block), flags=re.MULTILINE)
        options = "".join(re.findall(r"(?m)^\[.*\]\s*$", head))
        sql = re.sub(r"(?m)^\[.*\]\s*$", "", head).strip()
        name = re.search(r"\[name=(.*?)\]", options)
        listed = re.search(r"\[parameters=(.*)\]", options)
        for value, parameter in re.findall(r"\s*(.+?) as (\w+),?", listed[1] if listed else "", re.IGNORECASE):
            sql = re.sub(rf"@{parameter}\b", f"({value})", sql)
        for choices, text in alternatives(sql) if sql else []:
            expected = expected_for(choices, answers or [""]).strip()
            yield Case(name[1] if name else "", text, expected, "[prepare_database]" in options)


def read_value(text: str) -> tuple[object, str]:
    """Reads a value in the notation of the tests. Returns it, and the rest of the text."""
    text = text.lstrip()
    if text.startswith("ARRAY<"):
        text = text[re.search(r">\s*(?=[\[(])", text).end() :]  # type: ignore[union-attr]
    if text.startswith("(NULL)"):
        return None, text[6:]
    if re.match(r'\{"\w+":', text):
        document, end = json.JSONDecoder().raw_decode(text)
        return document, text[end:]
    if text[0] in "[{":
        order = re.match(r"\[\s*(un)?known order:", text)
        elements, text = [], text[order.end() if order else 1 :].lstrip()
        while text[0] not in "]}":
            element, text = read_value(text)
            elements.append(element)
            text = text.lstrip(", \n")
        return Unordered(elements) if order and order[1] else elements, text[1:]
    found = STRING.match(text) or re.match(r"[^,\]}\n]*", text)
    assert found
    if found[0].startswith("'"):
        return found[0][1:-1], text[found.end() :]
    try:
        return None if found[0] == "NULL" else json.loads(found[0]), text[found.end() :]
    except ValueError:
        return found[0], text[found.end() :]


def is_same(expected: object, found: object) -> bool:
    if isinstance(found, dict) and isinstance(expected, list):
        found = list(found.values())
    if isinstance(expected, Unordered) and isinstance(found, list):
        rest = list(found)
        for element in expected.elements:
            place = next((at for at, own in enumerate(rest) if is_same(element, own)), None)
            if place is None:
                return False
            del rest[place]
        return not rest
    if isinstance(expected, list) and isinstance(found, list):
        return len(expected) == len(found) and all(map(is_same, expected, found))
    if isinstance(found, str):
        # A document is shown as its text.
        return TIMESTAMP.sub(r"\1 \2+00", found) in [str(expected), json.dumps(expected)]
    return expected == found


def judge(case: Case, done: subprocess.CompletedProcess[str]) -> tuple[str, str]:
    """Returns the verdict, and what explains it."""
    if case.expected.startswith("ERROR"):
        return ("right", "") if done.returncode else ("different", f"no {case.expected}")
    if done.returncode:
        return "refused", done.stderr.splitlines()[0]
    # A row can have two columns with one name.
    rows = [json.loads(line, object_pairs_hook=lambda pairs: pairs) for line in done.stdout.splitlines()]
    found = [[plain(value) for _, value in row] for row in rows]
    return ("right", "") if is_same(read_value(case.expected)[0], found) else ("different", str(found))


def plain(value: object) -> object:
    """Turns the pairs of an inner object back into a dictionary."""
    if not isinstance(value, list):
        return value
    if value and isinstance(value[0], tuple):
        return {name: plain(member) for name, member in value}
    return [plain(element) for element in value]


def main(program: str, paths: list[str]) -> int:
    counts: Counter[str] = Counter()
    for path in map(Path, paths):
        with tempfile.TemporaryDirectory() as folder:
            command = [program, "sql", "--data", f"{folder}/universe", "--format=json", "-e"]
            subprocess.run([*command, ZONE], check=True)
            for case in cases(path):
                done = subprocess.run([*command, case.sql], capture_output=True, text=True, check=False)
                if case.is_setup and not done.returncode:
                    continue
                verdict, reason = judge(case, done)
                counts[verdict] += 1
                if verdict != "right":
                    print(f"{verdict}  {path.name} {case.name}: {reason[:200]}")
    print(", ".join(f"{counts[verdict]} {verdict}" for verdict in ["right", "refused", "different"]))
    return 1 if counts["different"] or not counts["right"] else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]) if len(sys.argv) > 2 else __doc__)
