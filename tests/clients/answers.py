"""Sends the requests of a file, and compares the answers with those in the file.

Argument: the file. SPANNER_EMULATOR_HOST names the server, which can also be Google's emulator.

A line that begins with `##` starts a new database. Other lines have the form `ANSWER | REQUEST`. An
answer is `OK`, an error code, or rows as JSON. A request is SQL, or one of these:

    commit insert t(a, b) [1, "x"], [2, "y"]; delete t [1]; delete t [2] to [5]; delete t all
    read t(a, b) [1]
    read t@index(a, b) all
"""

import json
import re
import sys
from typing import Any

from raw import Database, Json, Refused, Transaction, create_instance, rows


def values(text: str) -> list[list[Any]]:
    """Reads lists of JSON values. The API has integers as text."""
    return json.loads(f"[{text}]", parse_int=str)


def key_set(text: str) -> Json:
    if text == "all":
        return {"all_": True}
    if " to " in text:
        start, end = values(text.replace(" to ", ","))
        return {"ranges": [{"start_closed": start, "end_closed": end}]}
    return {"keys": values(text)}


def parts(text: str) -> tuple[str, str, list[str], str]:
    """Splits `verb table(columns) rest`."""
    found = re.fullmatch(r"(\w+) ([\w.@]+)(?:\((.*?)\))? (.*)", text)
    assert found, text
    verb, table, columns, rest = found.groups("")
    return verb, table, columns.replace(",", " ").split(), rest


def mutation(text: str) -> Json:
    verb, table, columns, rest = parts(text)
    if verb == "delete":
        return {verb: {"table": table, "key_set": key_set(rest)}}
    return {verb: {"table": table, "columns": columns, "values": values(rest)}}


def change_rows(database: Database, sql: str) -> None:
    transaction = Transaction(database)
    try:
        transaction.run(sql)
    except Refused:
        transaction.rollback()
        raise
    transaction.commit()


def ask(database: Database, request: str) -> list[list[Any]] | None:
    """Sends a request. Returns the rows of a query or a read."""
    verb = re.sub(r"^@\{.*?\}", "", request).split()[0]
    if verb == "commit":
        return database.write(*map(mutation, request.removeprefix("commit ").split("; ")))
    if verb == "read":
        _, name, columns, keys = parts(request)
        table, _, index = name.partition("@")
        body = {"table": table, "index": index, "columns": columns, "key_set": key_set(keys)}
        return rows(database.call("Read", body))
    if verb in ("CREATE", "ALTER", "DROP", "GRANT", "REVOKE"):
        return database.change(request)
    if verb in ("INSERT", "UPDATE", "DELETE"):
        return change_rows(database, request)
    return database.query(request)


def answer(database: Database, request: str) -> tuple[str, str]:
    """Returns the answer in the form of the file, and the message of an error."""
    try:
        found = ask(database, request)
    except Refused as error:
        return error.code, str(error)
    return "OK" if found is None else json.dumps(found), ""


def main() -> None:
    create_instance()
    with open(sys.argv[1], encoding="utf-8") as file:
        for number, line in enumerate(file.read().splitlines(), 1):
            if line.startswith("##"):
                database = Database()
            elif line and not line.startswith("#"):
                expected, request = line.split(" | ", 1)
                found, message = answer(database, request)
                if found != expected:
                    print(f"line {number}: {request}: expected {expected}, found {message or found}")
    print("done")


if __name__ == "__main__":
    main()
