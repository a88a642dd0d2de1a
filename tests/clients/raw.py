"""Single requests of the Cloud Spanner API, without the retries and sessions of the client library.

SPANNER_EMULATOR_HOST names the server.
"""

import base64
import itertools
import os
import time
import uuid
from typing import Any

import grpc
from google.cloud import spanner_admin_database_v1 as databases
from google.cloud import spanner_admin_instance_v1 as instances
from google.cloud.spanner_v1 import types
from google.longrunning import operations_pb2
from google.protobuf import empty_pb2, json_format

import offline  # noqa: F401

Json = dict[str, Any]

INSTANCE = "projects/p/instances/raw"
CHANNEL = grpc.insecure_channel(
    os.environ["SPANNER_EMULATOR_HOST"], [("grpc.max_receive_message_length", -1)])
DATA, ADMIN = "google.spanner.v1.Spanner", "google.spanner.admin.database.v1.DatabaseAdmin"
# The messages of each call: its request and its response.
CALLS = {
    "CreateSession": (types.CreateSessionRequest.pb(), types.Session.pb()),
    "BeginTransaction": (types.BeginTransactionRequest.pb(), types.Transaction.pb()),
    "ExecuteSql": (types.ExecuteSqlRequest.pb(), types.ResultSet.pb()),
    "ExecuteStreamingSql": (types.ExecuteSqlRequest.pb(), types.PartialResultSet.pb()),
    "ExecuteBatchDml": (types.ExecuteBatchDmlRequest.pb(), types.ExecuteBatchDmlResponse.pb()),
    "Read": (types.ReadRequest.pb(), types.ResultSet.pb()),
    "StreamingRead": (types.ReadRequest.pb(), types.PartialResultSet.pb()),
    "Commit": (types.CommitRequest.pb(), types.CommitResponse.pb()),
    "Rollback": (types.RollbackRequest.pb(), empty_pb2.Empty),
}


class Refused(Exception):
    """An error of a call or an operation."""

    def __init__(self, number: int, message: str) -> None:
        self.code = next(code.name for code in grpc.StatusCode if code.value[0] == number)
        super().__init__(f"{self.code}: {message}")


def send(path: str, request: Any, response: Any, body: Json, **options: Any) -> Any:
    """Makes a call. Returns the response, or an iterator if the call has a stream."""
    make = CHANNEL.unary_stream if "Streaming" in path else CHANNEL.unary_unary
    call = make(f"/{path}", request.SerializeToString, response.FromString)
    try:
        return call(json_format.ParseDict(body, request()), **{"timeout": 50, **options})
    except grpc.RpcError as error:
        raise Refused(error.code().value[0], error.details()) from None


def operate(path: str, request: Any, body: Json) -> None:
    """Starts an operation, and waits for its end."""
    operation = send(path, request.pb(), operations_pb2.Operation, body)
    while not operation.done:
        time.sleep(0.01)
        operation = send("google.longrunning.Operations/GetOperation",
                         operations_pb2.GetOperationRequest, operations_pb2.Operation,
                         {"name": operation.name})
    if operation.error.code:
        raise Refused(operation.error.code, operation.error.message)


def create_instance() -> None:
    """Creates the instance for all databases, unless it exists."""
    instance = {"config": "projects/p/instanceConfigs/emulator-config", "display_name": "tests",
                "node_count": 1}
    try:
        operate("google.spanner.admin.instance.v1.InstanceAdmin/CreateInstance",
                instances.CreateInstanceRequest,
                {"parent": "projects/p", "instance_id": "raw", "instance": instance})
    except Refused as error:
        if error.code != "ALREADY_EXISTS":
            raise


class Database:
    """A new database."""

    def __init__(self, *schema: str) -> None:
        name = f"d{uuid.uuid4().hex[:16]}"
        operate(f"{ADMIN}/CreateDatabase", databases.CreateDatabaseRequest, {
            "parent": INSTANCE, "create_statement": f"CREATE DATABASE {name}",
            "extra_statements": list(schema)})
        self.name = f"{INSTANCE}/databases/{name}"
        self.session = self.new_session()

    def new_session(self) -> str:
        body = {"database": self.name, "session": {}}
        return send(f"{DATA}/CreateSession", *CALLS["CreateSession"], body).name

    def call(self, method: str, body: Json, **options: Any) -> Any:
        body = {"session": self.session, **body}
        return send(f"{DATA}/{method}", *CALLS[method], body, **options)

    def change(self, *statements: str) -> None:
        operate(f"{ADMIN}/UpdateDatabaseDdl", databases.UpdateDatabaseDdlRequest,
                {"database": self.name, "statements": list(statements)})

    def query(self, sql: str) -> list[list[Any]]:
        return rows(self.call("ExecuteSql", {"sql": sql}))

    def write(self, *mutations: Json) -> None:
        self.call("Commit", {"single_use_transaction": {"read_write": {}},
                             "mutations": list(mutations)})


class Transaction:
    """A new read-write transaction, in a session of its own."""

    def __init__(self, database: Database, **options: Any) -> None:
        self.database, self.session = database, database.new_session()
        begun = database.call(
            "BeginTransaction", {"session": self.session, "options": {"read_write": {}, **options}})
        self.id = base64.b64encode(begun.id).decode()
        self.numbers = itertools.count(1)

    def call(self, method: str, body: Json, **options: Any) -> Any:
        own: Json = {"transaction": {"id": self.id}}
        if method in ("Commit", "Rollback"):
            own = {"transaction_id": self.id}
        elif method.startswith("Execute"):
            own["seqno"] = next(self.numbers)
        return self.database.call(method, {"session": self.session, **own, **body}, **options)

    def run(self, sql: str, **options: Any) -> list[list[Any]]:
        return rows(self.call("ExecuteSql", {"sql": sql}, **options))

    def commit(self, *mutations: Json, **options: Any) -> None:
        self.call("Commit", {"mutations": list(mutations)}, **options)

    def rollback(self) -> None:
        self.call("Rollback", {})


def rows(result: Any) -> list[list[Any]]:
    return json_format.MessageToDict(result).get("rows", [])
