"""Compares docs/reference/compatibility.md with the server, with the official Python clients.

Arguments: the page, and a new database. SPANNER_EMULATOR_HOST names the server. The rows
of the page have examples in code: calls, options, statements or system tables. Each example runs.
The last two cells are the outcome, and a note. The note of an error is a part of its message.
"""

import copy
import datetime
import inspect
import itertools
import json
import os
import re
import sys
from pathlib import Path

import grpc
from google.api_core import exceptions, grpc_helpers
from google.api_core.operation import Operation
from google.auth.credentials import AnonymousCredentials
from google.cloud import spanner_v1
from google.cloud.spanner_admin_database_v1 import DatabaseAdminClient
from google.cloud.spanner_admin_instance_v1 import InstanceAdminClient
from google.longrunning import operations_pb2, operations_pb2_grpc

import calls
import offline  # noqa: F401

HOST = os.environ["SPANNER_EMULATOR_HOST"]
OPERATIONS = operations_pb2.DESCRIPTOR.services_by_name["Operations"]
SERVICES = [spanner_v1.SpannerClient, DatabaseAdminClient, InstanceAdminClient]
# Message types nested in requests. Their fields do not count as options.
NO_OPTIONS = ["Ack", "KeySet", "ReplicaSelection", "RoutingHint", "Send", "Session", "Type"]


class Waiter:
    """Has the only call that is missing in the clients of the services."""

    def __init__(self, channel):
        stub = operations_pb2_grpc.OperationsStub(channel)
        self.wait = grpc_helpers.wrap_errors(stub.WaitOperation)

    def wait_operation(self, request, timeout, **_):
        return self.wait(operations_pb2.WaitOperationRequest(**request), timeout=timeout)


class Server:
    """The server, reached over `grpc` or `rest`."""

    def __init__(self, transport):
        if transport == "grpc":
            options = {"channel": grpc.insecure_channel(HOST)}
            self.clients = [Waiter(options["channel"])]
        else:
            options = {"host": HOST, "url_scheme": "http", "credentials": AnonymousCredentials()}
            self.clients = []
        for service in SERVICES:
            connection = service.get_transport_class(transport)(**options)
            self.clients.append(service(transport=connection))

    def call(self, name, request):
        """Returns the reply, its code and its message. The code is None if REST lacks the call."""
        name = re.sub("(?<!^)([A-Z])", r"_\1", name).lower()
        methods = [getattr(client, name) for client in self.clients if hasattr(client, name)]
        try:
            reply = methods[0](request=copy.deepcopy(request), retry=None, timeout=60)
            if isinstance(reply, Operation):
                reply.result(60)
            if hasattr(reply, "__next__"):
                reply = list(reply)
            return reply, "OK", ""
        except (IndexError, NotImplementedError):
            return None, None, ""
        except exceptions.GoogleAPICallError as error:
            code = error.grpc_status_code
            code = code.name if code else error.response.json()["error"]["status"]
            return None, code, error.message

    def execute(self, database, statement):
        """Runs a statement as clients do: changes of the schema are a call of their own."""
        kind = statement.split()[0]
        if kind in ["ALTER", "ANALYZE", "CREATE", "DROP", "GRANT", "RENAME", "REVOKE"]:
            return self.call("UpdateDatabaseDdl", {"database": database, "statements": [statement]})
        session, *_ = self.call("CreateSession", {"database": database})
        request = {"session": session.name, "sql": statement}
        if kind in ["INSERT", "UPDATE", "DELETE"]:
            request["transaction"] = {"begin": {"read_write": {}}}
        reply, code, message = self.call("ExecuteSql", request)
        if reply and "transaction" in request:
            commit = {"session": session.name, "transaction_id": reply.metadata.transaction.id}
            return self.call("Commit", commit)
        return reply, code, message


def with_option(request, option):
    """Sets a field of a request, for example `options.read_only.strong = true`."""
    path, value = option.split(" = ")
    value = value.replace("now", datetime.datetime.now(datetime.timezone.utc).isoformat())
    *outer, last = path.split(".")
    request = copy.deepcopy(request)
    fields = request
    for name in outer:
        fields = fields.setdefault(name, {})
    try:
        fields[last] = json.loads(value)
    except ValueError:
        fields[last] = value
    return request


def quoted(cell):
    """The examples in a cell."""
    return re.findall("`([^`]+)`", cell.replace("\\|", "|"))


class Page:
    """The rows of the page, by heading."""

    def __init__(self, path):
        self.rows, self.is_right = {}, True
        for line in Path(path).read_text().splitlines():
            if line.startswith("## "):
                rows = self.rows.setdefault(line[3:], [])
            elif line.startswith("| `"):
                *subjects, outcome, note = [cell.strip() for cell in line[1:-1].split(" | ")]
                rows.append((*map(quoted, subjects), (outcome.strip("`"), note)))

    def compare(self, what, expected, reply, code, message):
        """Compares a row with the answer of the server."""
        outcome, note = expected
        if code != {"yes": "OK", "partly": "OK"}.get(outcome, outcome):
            self.report(f"{what}: the page has {outcome}, the server answers {code} {message}")
        elif code != "OK" and note not in message:
            self.report(f"{what}: the page has `{note}`, the message is `{message}`")

    def report(self, difference):
        self.is_right = False
        print(difference)

    def report_missing(self, names):
        for name in sorted(names):
            self.report(f"{name} is missing in the page")


def check_statements(page, server, database):
    """Runs the statements in the order of the page."""
    for statements, expected in page.rows["Statements"]:
        for statement in statements:
            page.compare(statement, expected, *server.execute(database, statement))


def check_tables(page, server, database):
    """Queries each system table. `…` in a name stands for the length of an interval."""
    for schema in ["INFORMATION_SCHEMA", "SPANNER_SYS"]:
        tables = {name.replace("…", length): expected for names, expected in page.rows[schema]
                  for name in names for length in ["MINUTE", "10MINUTE", "HOUR"]}
        for name, expected in tables.items():
            answer = server.execute(database, f"SELECT * FROM {schema}.{name} LIMIT 1")
            page.compare(name, expected, *answer)
        query = f"SELECT table_name FROM information_schema.tables WHERE table_schema = '{schema}'"
        found, *_ = server.execute(database, query)
        page.report_missing({row[0] for row in found.rows} - set(tables))


def check_calls(page, servers, database):
    """Makes each call. Returns a request of each call."""
    rows = {name: expected for names, expected in page.rows["Calls"] for name in names}
    known = {method.name for method in OPERATIONS.methods}
    for service in SERVICES:
        source = inspect.getsource(inspect.getmodule(service.get_transport_class("grpc")))
        known.update(re.findall(r'"/google\.[\w.]+/(\w+)"', source))
    page.report_missing(known - set(rows))
    requests = {}
    for transport, server in servers.items():
        def call(name, request):
            requests[name] = request
            reply, code, message = server.call(name, request)
            if code and name in rows:
                page.compare(f"{name} ({transport})", rows[name], reply, code, message)
            return reply

        calls.make_all(call, database, transport)
    without_example = (known | set(rows)) - set(requests)
    assert not without_example, f"calls.py has no example of {without_example}"
    return requests


def check_options(page, servers, requests):
    """Adds each option to the request of its call."""
    used = set(names_in(list(requests.values())))
    for names, options, expected in page.rows["Options"]:
        for name, option in itertools.product(names, options):
            request = with_option(requests[name], option)
            used.update(names_in(request))
            for transport, server in servers.items():
                what = f"{name}, {option} ({transport})"
                page.compare(what, expected, *server.call(name, request))
    known = set()
    for name in dir(spanner_v1.types):
        if name.endswith("Request") and name != "FetchCacheUpdateRequest":
            known.update(fields_of(getattr(spanner_v1.types, name).pb().DESCRIPTOR))
    page.report_missing(known - used)


def names_in(request):
    """The names of all fields in a request."""
    if isinstance(request, dict):
        yield from request
        request = list(request.values())
    for value in request if isinstance(request, list) else []:
        yield from names_in(value)


def fields_of(message):
    """The names of the fields of a message, and of the messages in it. Tokens are no options."""
    for field in message.fields:
        if not field.name.endswith("_token"):
            yield field.name
        inner = field.message_type
        is_own = inner and inner.full_name.startswith("google.spanner.v1.")
        if is_own and inner.name not in NO_OPTIONS and not inner.GetOptions().map_entry:
            yield from fields_of(inner)


def main():
    sys.stderr = sys.stdout  # the test reads only this
    page, database = Page(sys.argv[1]), sys.argv[2]
    servers = {"grpc": Server("grpc"), "rest": Server("rest")}
    server = servers["grpc"]
    check_statements(page, server, database)
    server.execute(database, "CREATE TABLE t (a INT64, b INT64) PRIMARY KEY (a)")
    server.execute(database, "CREATE INDEX i ON t (a)")
    check_options(page, servers, check_calls(page, servers, database))
    check_tables(page, server, database)
    assert page.is_right
    print("done")


main()
