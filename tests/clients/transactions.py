"""Repeats, reorders and interrupts the requests of read-write transactions.

SPANNER_EMULATOR_HOST names the server. Prints each case that fails.
"""

import base64
import concurrent.futures
import datetime
import http.client
import os
import time
from collections.abc import Callable
from typing import Any

from google.protobuf import json_format

from raw import CALLS, DATA, Database, Json, Refused, Transaction, create_instance, rows

TABLE = "CREATE TABLE t (id INT64 NOT NULL, n INT64, text STRING(MAX)) PRIMARY KEY (id)"
ADD = "UPDATE t SET n = n + 1 WHERE id = 1"


def write(kind: str, key: int, n: int, text: str = "") -> Json:
    return {kind: {"table": "t", "columns": ["id", "n", "text"],
                   "values": [[str(key), str(n), text]]}}


def filled(count: int = 1, text: str = "") -> Database:
    """A database whose table has the keys from 1 to `count`."""
    database = Database(TABLE)
    database.write(*(write("insert", key, 0, text) for key in range(1, count + 1)))
    return database


def numbers(database: Database) -> list[int]:
    return [int(row[0]) for row in database.query("SELECT n FROM t ORDER BY id")]


def outcome(work: Callable[..., Any], *arguments: Any, **options: Any) -> str:
    """Returns `OK`, or the code and the message of the error."""
    try:
        work(*arguments, **options)
    except Refused as error:
        return str(error)
    return "OK"


def code(work: Callable[..., Any], *arguments: Any, **options: Any) -> str:
    return outcome(work, *arguments, **options).split(":")[0]


def until_one_waits(database: Database) -> None:
    while not database.query("SELECT 1 FROM SPANNER_SYS.LOCKS WHERE BLOCKED_BY IS NOT NULL"):
        time.sleep(0.01)


def token(message: Any) -> str:
    assert message.resume_token, "the message has no resume token"
    return base64.b64encode(message.resume_token).decode()


def statements_with_one_call_id_all_run() -> None:
    database = filled()
    transaction = Transaction(database)
    for attempt, method in enumerate(["ExecuteSql", "ExecuteStreamingSql", "ExecuteBatchDml"] * 2):
        body = {"statements": [{"sql": ADD}]} if "Batch" in method else {"sql": ADD}
        call_id = [("x-goog-spanner-request-id", f"1.ab.1.1.1.{1 + attempt // 2}")]
        answer = transaction.call(method, body, metadata=call_id)
        if "Streaming" in method:
            list(answer)
    transaction.commit()
    assert numbers(database) == [6], numbers(database)


def each_statement_runs_once_in_any_order() -> None:
    database = filled()
    transaction = Transaction(database)
    insert = {"sql": "INSERT INTO t (id) VALUES (1)", "seqno": 30}
    assert code(transaction.call, "ExecuteSql", insert) == "ALREADY_EXISTS"
    for number in [*range(20, 0, -1), *range(1, 21)]:
        body = {"sql": ADD} if number % 2 else {"statements": [{"sql": ADD}]}
        transaction.call("ExecuteSql" if number % 2 else "ExecuteBatchDml", {**body, "seqno": number})
    assert transaction.run("SELECT n FROM t") == [["20"]]
    delete = "DELETE FROM t WHERE TRUE"
    assert code(transaction.call, "ExecuteSql", {"sql": delete, "seqno": 1}) == "INVALID_ARGUMENT"
    transaction.call("ExecuteSql", {"sql": delete, "seqno": 31})
    assert code(transaction.call, "ExecuteSql", insert) == "ALREADY_EXISTS", "it has run again"
    transaction.commit()
    assert numbers(database) == []


def a_rollback_cancels_a_commit_that_waits() -> None:
    database = filled()
    older, younger = Transaction(database), Transaction(database)
    older.run("SELECT n FROM t")
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        # A whole row is written without a read, so the commit is sent and waits for its lock.
        commit = threads.submit(code, younger.commit, write("insert_or_update", 1, 5))
        until_one_waits(database)
        younger.rollback()
        assert commit.result() != "OK"
    older.commit()
    assert numbers(database) == [0]


def a_rollback_fails_after_a_commit() -> None:
    database = filled()
    done = Transaction(database)
    done.commit(write("insert_or_update", 1, 5))
    assert code(done.rollback) == "FAILED_PRECONDITION"
    assert numbers(database) == [5]


def an_idle_transaction_loses_only_locks_that_another_needs() -> None:
    database = filled(2)
    bystander, in_the_way, younger = (Transaction(database) for _ in range(3))
    bystander.run("UPDATE t SET n = 7 WHERE id = 2")
    in_the_way.run(ADD)
    younger.run(ADD)
    younger.commit()
    ended = outcome(in_the_way.commit)
    assert ended.startswith("ABORTED") and "was idle" in ended, ended
    # The bystander has been idle for even longer. Any request protects its locks again.
    bystander.run("SELECT 1")
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        reader = threads.submit(Transaction(database).run, "SELECT n FROM t WHERE id = 2")
        until_one_waits(database)
        bystander.commit()
        assert reader.result() == [["7"]]
    assert numbers(database) == [1, 7]


def repeatable_read_aborts_a_mutation_of_a_newer_row() -> None:
    database = filled()
    database.change(f"ALTER DATABASE `{database.name.split('/')[-1]}` "
                    "SET OPTIONS (snapshot_isolation = true)")
    stale = Transaction(database, isolation_level="REPEATABLE_READ")
    read = {"table": "t", "columns": ["n"], "key_set": {"all_": True}}
    assert rows(stale.call("Read", read)) == [["0"]]
    database.write(write("update", 1, 5))
    assert rows(stale.call("Read", read)) == stale.run("SELECT n FROM t") == [["0"]]
    assert code(stale.commit, write("insert_or_update", 1, 1)) == "ABORTED"
    assert numbers(database) == [5]


def repeatable_read_verifies_what_a_change_reads() -> None:
    database = filled(2)
    database.change(f"ALTER DATABASE `{database.name.split('/')[-1]}` "
                    "SET OPTIONS (snapshot_isolation = true)")
    stale = Transaction(database, isolation_level="REPEATABLE_READ")
    stale.run("SELECT n FROM t")
    database.write(write("update", 2, 5))
    change = "UPDATE t SET n = 1 WHERE id = 1 AND (SELECT SUM(n) FROM t) = 0"
    assert code(stale.run, change) == code(stale.commit) == "ABORTED"
    assert numbers(database) == [0, 5]


def a_commit_fails_if_the_rollback_succeeds() -> None:
    database = filled()
    older, younger = Transaction(database), Transaction(database)
    older.run("SELECT n FROM t")
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        # The update waits in its read. The insert would make the server try a second time.
        commit = threads.submit(code, younger.commit, write("insert", 2, 5), write("update", 1, 5))
        until_one_waits(database)
        rolled_back = code(younger.rollback) == "OK"
        older.rollback()
        assert (commit.result() == "OK") != rolled_back, commit.result()
    assert numbers(database) == ([0] if rolled_back else [5, 5])


def transactions_without_an_end_have_no_rollback() -> None:
    database = filled()
    for options in {"read_only": {}}, {"partitioned_dml": {}}:
        begun = database.call("BeginTransaction", {"options": options})
        body = {"transaction_id": base64.b64encode(begun.id).decode()}
        for method in "Commit", "Rollback":
            assert code(database.call, method, body) == "FAILED_PRECONDITION", (options, method)


def a_resumed_stream_has_the_rows_of_its_start() -> None:
    database = filled(3, "x" * 20_000)
    read = {"table": "t", "columns": ["n", "text"], "key_set": {"all_": True}}
    for method, body in [("StreamingRead", read),
                         ("ExecuteStreamingSql", {"sql": "SELECT n, text FROM t ORDER BY id"})]:
        transaction = Transaction(database)
        transaction.run("UPDATE t SET n = 1 WHERE id = 3")
        first, *_ = transaction.call(method, body)
        transaction.run("UPDATE t SET n = 2 WHERE TRUE")
        transaction.run("INSERT INTO t (id, n) VALUES (4, 2)")
        rest = list(transaction.call(method, {**body, "resume_token": token(first)}))
        values = [value.string_value for message in [first, *rest] for value in message.values]
        assert values[::2] == ["0", "0", "1"], (method, values[::2])
        transaction.rollback()


def a_large_result_of_dml_is_streamed() -> None:
    database = filled(11, "x" * 1_000_000)
    transaction = Transaction(database)
    body = {"sql": "UPDATE t SET n = n + 1 WHERE TRUE THEN RETURN text"}
    assert code(transaction.call, "ExecuteSql", body) == "FAILED_PRECONDITION"
    first, *rest = transaction.call("ExecuteStreamingSql", body)
    # The resumed request has a new sequence number, as with the client for Node.js.
    again = list(transaction.call("ExecuteStreamingSql", {**body, "resume_token": token(first)}))
    for messages in rest, again:
        sizes = [len(value.string_value) for message in [first, *messages] for value in message.values]
        assert (sum(sizes), messages[-1].stats.row_count_exact) == (11_000_000, 11)
    assert transaction.run("SELECT DISTINCT n FROM t") == [["1"]]
    transaction.rollback()


def an_idle_transaction_delays_no_schema_change() -> None:
    database = filled()
    for sql, change in [
        (ADD, "CREATE INDEX by_n ON t (n)"),
        ("SELECT n FROM t@{FORCE_INDEX=by_n}", "DROP INDEX by_n"),
        ("SELECT n FROM t", "ALTER TABLE t ADD COLUMN m INT64 AS (n + 1) STORED"),
        ("SELECT n FROM t", "DROP TABLE t"),
    ]:
        idle = Transaction(database)
        idle.run(sql)
        database.change(change)
        # If the change had waited, the transaction would have ended because it was idle.
        ended = outcome(idle.commit)
        assert ended.startswith("ABORTED") and "schema has changed" in ended, (change, ended)


def an_unused_transaction_survives_a_schema_change() -> None:
    database = filled()
    empty, by_sql, by_mutation, by_read = (Transaction(database) for _ in range(4))
    database.change("ALTER TABLE t ADD COLUMN m INT64", "CREATE INDEX by_n ON t (n)")
    empty.commit()
    by_sql.run("UPDATE t SET m = 7 WHERE id = 1")
    by_sql.commit()
    by_mutation.commit(write("insert", 2, 5))
    read = {"table": "t", "index": "by_n", "columns": ["n"], "key_set": {"all_": True}}
    assert len(by_read.call("Read", read).rows) == 2
    by_read.commit()


def errors_outside_the_list_of_answers_have_their_codes() -> None:
    database = Database("CREATE TABLE s (id INT64, ts TIMESTAMP "
                        "OPTIONS (allow_commit_timestamp = true)) PRIMARY KEY (id)")
    assert code(database.change, "DROP ROLE clerk") == "NOT_FOUND"
    transaction = Transaction(database)
    transaction.run("INSERT INTO s (id, ts) VALUES (1, PENDING_COMMIT_TIMESTAMP())")
    assert code(transaction.run, "SELECT ts FROM s") == "INVALID_ARGUMENT"


def a_deadline_has_its_code() -> None:
    """The request goes over plain HTTP, because a gRPC client would end the call by itself."""
    later = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=30)
    bound = {"read_only": {"read_timestamp": later.isoformat()}}
    body = {"session": filled().session, "sql": "SELECT 1", "transaction": {"single_use": bound}}
    message = json_format.ParseDict(body, CALLS["ExecuteSql"][0]()).SerializeToString()
    connection = http.client.HTTPConnection(os.environ["SPANNER_EMULATOR_HOST"], timeout=50)
    connection.request("POST", f"/{DATA}/ExecuteSql", len(message).to_bytes(5, "big") + message,
                       {"content-type": "application/grpc", "grpc-timeout": "100m"})
    status = connection.getresponse().getheader("grpc-status")
    assert status == "4", status  # DEADLINE_EXCEEDED


def main() -> None:
    create_instance()
    for case in [
        statements_with_one_call_id_all_run,
        each_statement_runs_once_in_any_order,
        a_rollback_cancels_a_commit_that_waits,
        a_rollback_fails_after_a_commit,
        an_idle_transaction_loses_only_locks_that_another_needs,
        repeatable_read_aborts_a_mutation_of_a_newer_row,
        repeatable_read_verifies_what_a_change_reads,
        a_commit_fails_if_the_rollback_succeeds,
        transactions_without_an_end_have_no_rollback,
        a_resumed_stream_has_the_rows_of_its_start,
        a_large_result_of_dml_is_streamed,
        an_idle_transaction_delays_no_schema_change,
        an_unused_transaction_survives_a_schema_change,
        errors_outside_the_list_of_answers_have_their_codes,
        a_deadline_has_its_code,
    ]:
        try:
            case()
        except Exception as error:  # the other cases still run
            print(f"{case.__name__}: {error!r}", flush=True)
    print("done")


main()
