"""Uses Meridian's API of Cloud Spanner as JSON over HTTP/1.1. SPANNER_EMULATOR_HOST names the
server. Arguments: a database with a table `t (a INT64)`, and a second address of the server."""

import datetime
import json
import os
import sys
import urllib.error
import urllib.request

HOST = os.environ["SPANNER_EMULATOR_HOST"]


def call(method, path, body=None, host=HOST):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{host}/v1/{path}", data, method=method)
    try:
        with urllib.request.urlopen(request) as answer:
            return answer.status, json.loads(answer.read())
    except urllib.error.HTTPError as error:
        return error.code, json.loads(error.read())["error"]


def back_up(database, instance):
    """Backs up and restores a database. Clients write masks with and without underscores."""
    now = datetime.datetime.now(datetime.timezone.utc)
    days = [(now + datetime.timedelta(days=n)).strftime("%Y-%m-%dT%H:%M:%SZ") for n in range(3)]
    new = {"database": database, "expireTime": days[1]}
    status, made = call("POST", f"{instance}/backups?backupId=monday", new)
    assert (status, made["response"]["state"]) == (200, "READY"), made
    assert call("GET", made["name"]) == (200, made)
    backup = f"{instance}/backups/monday"
    _, found = call("GET", f"{instance}/backups?filter=state%3AREADY&pageSize=5")
    assert [found["name"] for found in found["backups"]] == [backup], found
    for mask in ["expire_time", "expireTime"]:
        status, changed = call("PATCH", f"{backup}?updateMask={mask}", {"expireTime": days[2]})
        assert (status, changed["expireTime"]) == (200, days[2]), changed
    restore = {"databaseId": "restored", "backup": backup}
    status, restored = call("POST", f"{instance}/databases:restore", restore)
    assert restored["response"]["restoreInfo"]["backupInfo"]["backup"] == backup, restored
    status, error = call("DELETE", instance)
    assert (status, error["status"]) == (400, "FAILED_PRECONDITION"), error
    assert call("DELETE", backup) == (200, {})
    assert call("GET", backup)[0] == 404


def read_secure_context(session: str) -> None:
    """One text has one plan, but each request has its own values."""
    sql = "SELECT a, SECURE_CONTEXT('note') FROM t WHERE a = CAST(SECURE_CONTEXT('Key') AS INT64)"
    for values, rows in [
        ({"key": "1", "note": None}, [["1", None]]),
        ({"key": "1", "Key": "2", "note": "b"}, [["2", "b"]]),
        ({"note": "c"}, None),
        ({"key": "1", "note": True}, None),
    ]:
        options = {"clientContext": {"secureContext": values}}
        status, result = call("POST", f"{session}:executeSql", {"sql": sql, "requestOptions": options})
        assert (status, result.get("rows")) == (200 if rows else 400, rows), result


def main():
    database = sys.argv[1]
    instance = database.split("/databases/")[0]
    _, configs = call("GET", "projects/p/instanceConfigs")
    assert configs["instanceConfigs"][0]["name"] == "projects/p/instanceConfigs/emulator-config"
    _, ddl = call("GET", f"{database}/ddl")
    assert ddl["statements"][1] == "CREATE INDEX i ON t(a DESC)", ddl
    assert call("GET", f"{database}/ddl", host=sys.argv[2]) == (200, ddl)

    _, session = call("POST", f"{database}/sessions", {})
    session = session["name"]
    insert = {"insert": {"table": "t", "columns": ["a"], "values": [["1"], ["2"]]}}
    status, commit = call("POST", f"{session}:commit", {
        "singleUseTransaction": {"readWrite": {}}, "mutations": [insert], "returnCommitStats": True})
    assert status == 200 and "commitTimestamp" in commit, commit
    query = {"sql": "SELECT a, a + 1 FROM t WHERE a = @a", "params": {"a": "2"}, "queryMode": "PROFILE"}
    _, result = call("POST", f"{session}:executeSql", query)
    assert result["rows"] == [["2", "3"]], result
    assert result["metadata"]["rowType"]["fields"][1] == {"type": {"code": "INT64"}}, result
    assert result["stats"]["queryPlan"]["planNodes"], result
    _, result = call("POST", f"{session}:executeSql", {"sql": "SELECT TIMESTAMP '2024-07-01'"})
    assert result["rows"] == [["2024-07-01T07:00:00Z"]], result
    read_secure_context(session)

    option = "ALTER DATABASE utc SET OPTIONS (default_time_zone = 'UTC')"
    new = {"createStatement": "CREATE DATABASE utc", "extraStatements": [option]}
    assert call("POST", f"{instance}/databases", new)[0] == 200
    _, ddl = call("GET", f"{instance}/databases/utc/ddl")
    assert ddl["statements"] == [option], ddl
    change = {"statements": ["CREATE TABLE t (a INT64) PRIMARY KEY (a)"]}
    _, changed = call("PATCH", f"{instance}/databases/utc/ddl", change)
    assert changed["response"] == {"@type": "type.googleapis.com/google.protobuf.Empty"}, changed
    back_up(database, instance)

    status, error = call("POST", f"{session}:executeSql", {"sql": "SELECT x FROM t"})
    assert (status, error["status"]) == (400, "INVALID_ARGUMENT"), error
    status, error = call("POST", f"{session}:commit", {"transactionId": 7})
    assert (status, error["status"]) == (400, "INVALID_ARGUMENT"), error
    status, error = call("POST", f"{instance}/databases", {"createStatement": "CREATE DATABASE shop"})
    assert (status, error["status"]) == (409, "ALREADY_EXISTS"), error
    status, error = call("GET", "projects/p/instances/none")
    assert (status, error["status"]) == (404, "NOT_FOUND"), error
    assert call("DELETE", instance) == (200, {})
    assert call("GET", database)[0] == 404
    print("done")


main()
