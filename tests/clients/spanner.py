"""Uses Meridian through the official Python client of Cloud Spanner.

Argument: `first`, or `again` after a restart of the server. The first run waits for a line on
standard input while the server is restarted, and goes on with the same client.
SPANNER_EMULATOR_HOST names the server.
"""

import concurrent.futures
import datetime
import decimal
import sys
import threading
import time

from google.api_core import exceptions
from google.cloud import spanner
from google.cloud.spanner_v1 import ExecuteSqlRequest, JsonObject, param_types
from google.cloud.spanner_v1.database import BatchSnapshot

import offline  # noqa: F401

SCHEMA = [
    """CREATE TABLE Singers (
      SingerId INT64 NOT NULL, Name STRING(100), Born DATE, Rate NUMERIC, Info JSON,
      Tags ARRAY<STRING(MAX)>, Photo BYTES(MAX), Seen TIMESTAMP, Score FLOAT64, Good BOOL,
    ) PRIMARY KEY (SingerId)""",
    """CREATE TABLE Albums (SingerId INT64 NOT NULL, AlbumId INT64 NOT NULL, Title STRING(MAX))
       PRIMARY KEY (SingerId, AlbumId), INTERLEAVE IN PARENT Singers ON DELETE CASCADE""",
    "CREATE INDEX ByName ON Singers (Name) STORING (Born)",
    "CREATE TABLE Counters (Id INT64 NOT NULL, N INT64 NOT NULL) PRIMARY KEY (Id)",
]

ANN = (
    1, "Ann", datetime.date(1990, 2, 3), decimal.Decimal("12.50"), JsonObject({"a": [1, None]}),
    ["x", "y"], b"AAE=", datetime.datetime(2024, 5, 6, 7, 8, 9, 123456, datetime.timezone.utc),
    1.5, True,
)
COLUMNS = ["SingerId", "Name", "Born", "Rate", "Info", "Tags", "Photo", "Seen", "Score", "Good"]


def fails(kind, work):
    """Runs work that must fail with an exception of this kind, without slow retries."""
    started = time.monotonic()
    try:
        work()
    except kind as error:
        took = time.monotonic() - started
        assert took < 10, f"{error} after {took:.1f} s"
        return str(error)
    raise AssertionError(f"expected {kind.__name__}")


def select(database, sql, **options):
    with database.snapshot() as snapshot:
        return list(snapshot.execute_sql(sql, **options))


def until_one_waits(database):
    while not select(database, "SELECT 1 FROM SPANNER_SYS.LOCKS WHERE BLOCKED_BY IS NOT NULL"):
        time.sleep(0.01)


def create(client):
    instance = client.instance("music", f"{client.project_name}/instanceConfigs/emulator-config")
    instance.create().result(30)
    fails(exceptions.AlreadyExists, instance.create)
    database = instance.database("songs", ddl_statements=SCHEMA)
    database.create().result(30)
    assert database.exists()
    assert not instance.database("other").exists()
    # Without --faults, the server ignores this header.
    database.spanner_api.create_session(
        database=database.name, retry=None, metadata=[("x-meridian-fault", "unavailable")])
    return database


def administer(client):
    """Updates an instance, and creates databases with options."""
    instance = client.instance("music")
    instance.reload()
    instance.display_name = "Music"
    instance.update().result(30)
    instance.configuration_name += "-other"
    assert "config" in fails(exceptions.InvalidArgument, instance.update)
    instance.reload()
    assert instance.display_name == "Music"

    def with_option(option):
        statements = [SCHEMA[-1], f"ALTER DATABASE options SET OPTIONS ({option})"]
        return instance.database("options", ddl_statements=statements)

    database = with_option("placement = 'nowhere'")
    try:
        database.create().result(30)
        raise AssertionError("the placement does not exist")
    except exceptions.GoogleAPICallError as error:
        assert "nowhere" in str(error), error
    assert not database.exists()
    assert not client.instance("default").database("options").exists()

    database = with_option("version_retention_period = '2h'")
    database.create().result(30)
    database.reload()
    assert database.version_retention_period == "2h", database.version_retention_period
    assert select(database, "SELECT N FROM Counters") == []
    assert database.earliest_version_time == database.create_time
    assert "update_mask" in fails(exceptions.InvalidArgument, lambda: database.update([]))
    database.drop()


def write_and_read(database):
    with database.batch() as batch:
        batch.insert("Singers", COLUMNS, [ANN, (2, "Bob") + (None,) * 8])
        batch.insert("Albums", ["SingerId", "AlbumId", "Title"], [(1, 1, "One"), (1, 2, "Two")])
    everything = spanner.KeySet(all_=True)
    with database.snapshot() as snapshot:
        rows = list(snapshot.read("Singers", COLUMNS, spanner.KeySet(keys=[[1], [7]])))
        assert tuple(rows[0]) == ANN, rows
    with database.snapshot() as snapshot:
        rows = list(snapshot.read("Singers", ["Name", "Born"], everything, index="ByName"))
        assert [row[0] for row in rows] == ["Ann", "Bob"], rows
    with database.snapshot(multi_use=True) as snapshot:
        sql = "SELECT Name, ARRAY_LENGTH(Tags) FROM Singers WHERE SingerId = @id"
        rows = snapshot.execute_sql(sql, {"id": 1}, {"id": param_types.INT64})
        assert list(rows) == [["Ann", 2]]
        albums = snapshot.read("Albums", ["Title"], spanner.KeySet(
            ranges=[spanner.KeyRange(start_closed=[1], end_closed=[1])]))
        assert list(albums) == [["One"], ["Two"]]
    with database.batch() as batch:
        batch.update("Singers", ["SingerId", "Name"], [(2, "Rob")])
        batch.insert_or_update("Singers", ["SingerId", "Name"], [(3, "Cat")])
        batch.replace("Singers", ["SingerId", "Name"], [(1, "Ann")])
        batch.delete("Singers", spanner.KeySet(keys=[[3]]))
    with database.snapshot() as snapshot:
        rows = list(snapshot.execute_sql("SELECT Name, Rate FROM Singers ORDER BY SingerId"))
        assert rows == [["Ann", None], ["Rob", None]], rows
    with database.snapshot() as snapshot:
        assert list(snapshot.execute_sql("SELECT COUNT(*) FROM Albums")) == [[0]]


def use_structs(database):
    """Loads children with their parents, and searches by keys of two columns."""
    with database.batch() as batch:
        batch.insert("Albums", ["SingerId", "AlbumId", "Title"], [(1, 1, "One"), (1, 2, None)])

    def query(sql, keys=None):
        pair = param_types.Struct([
            param_types.StructField("", param_types.INT64),
            param_types.StructField("", param_types.INT64)])
        with database.snapshot() as snapshot:
            if keys is None:
                return list(snapshot.execute_sql(sql))
            types = {"keys": param_types.Array(pair)}
            return list(snapshot.execute_sql(sql, {"keys": keys}, types))

    children = """SELECT Name, ARRAY(SELECT AS STRUCT AlbumId, Title FROM Albums a
        WHERE a.SingerId = s.SingerId ORDER BY AlbumId) FROM Singers s ORDER BY Name"""
    assert query(children) == [["Ann", [[1, "One"], [2, None]]], ["Rob", []]], query(children)
    titles = "SELECT Title FROM Albums WHERE (SingerId, AlbumId) IN UNNEST(@keys)"
    assert query(titles, [(1, 1), (2, 1)]) == [["One"]]
    assert query(titles, []) == []
    ids = param_types.Array(param_types.Struct([param_types.StructField("id", param_types.INT64)]))
    types = {"r": param_types.Struct([param_types.StructField("ids", ids)])}
    for value, rows in (None, []), ([], []), ([(7,)], [[7]]):
        sql = "SELECT e.id FROM UNNEST(@r.ids) e"
        assert select(database, sql, params={"r": (value,)}, param_types=types) == rows, value
    types = {"r": param_types.Struct([])}
    assert select(database, "SELECT @r IS NULL", params={"r": None}, param_types=types) == [[True]]
    refused = fails(exceptions.MethodNotImplemented, lambda: query("SELECT STRUCT(1 AS a)"))
    assert "STRUCT" in refused, refused
    with database.batch() as batch:
        batch.delete("Albums", spanner.KeySet(all_=True))


def change(database):
    def work(transaction):
        count = transaction.execute_update("INSERT INTO Singers (SingerId, Name) VALUES (5, 'Eve')")
        assert count == 1
        status, counts = transaction.batch_update([
            "UPDATE Singers SET Name = 'Eva' WHERE SingerId = 5",
            ("DELETE FROM Singers WHERE SingerId = @id", {"id": 2}, {"id": param_types.INT64}),
        ])
        assert (status.code, counts) == (0, [1, 1]), (status, counts)
        rows = transaction.execute_sql("SELECT Name FROM Singers WHERE SingerId = 5")
        assert list(rows) == [["Eva"]]
        rows = transaction.execute_sql(
            "UPDATE Singers SET Score = 2 WHERE SingerId = 5 THEN RETURN SingerId, Score")
        assert list(rows) == [[5, 2.0]]
        return "done"

    assert database.run_in_transaction(work) == "done"
    assert database.execute_partitioned_dml("UPDATE Singers SET Good = TRUE WHERE TRUE") == 2


def refuse(database):
    def insert(transaction):
        transaction.execute_update("INSERT INTO Singers (SingerId) VALUES (5)")

    fails(exceptions.AlreadyExists, lambda: database.run_in_transaction(insert))

    def query(sql):
        with database.snapshot() as snapshot:
            return list(snapshot.execute_sql(sql))

    assert "nme" in fails(exceptions.InvalidArgument, lambda: query("SELECT nme FROM Singers"))
    assert "Table not found" in fails(exceptions.InvalidArgument, lambda: query("SELECT 1 FROM x"))

    def orphan():
        with database.batch() as batch:
            batch.insert("Albums", ["SingerId", "AlbumId"], [(9, 1)])

    fails(exceptions.NotFound, orphan)

    def delete_too_much():
        with database.batch() as batch:
            batch.delete("Albums", spanner.KeySet(keys=[[1]]))

    assert "key parts" in fails(exceptions.FailedPrecondition, delete_too_much)


def interrupt(database):
    """Changes rows while a result of the same transaction is still being read."""
    with database.batch() as batch:
        batch.insert("Albums", ["SingerId", "AlbumId", "Title"],
                     [(1, number, "x" * 20_000) for number in range(1_500)])

    def work(transaction):
        keys = spanner.KeySet(all_=True)
        for number, row in enumerate(transaction.read("Albums", ["AlbumId", "Title"], keys)):
            assert row[0] == number
            if number % 500 == 0:
                transaction.execute_update(
                    "UPDATE Singers SET Score = @score WHERE SingerId = 1",
                    {"score": float(number)}, {"score": param_types.FLOAT64})
        return number

    assert database.run_in_transaction(work) == 1_499


def create_twice(client):
    """Of several threads that create the same database, one succeeds."""
    instance, results = client.instance("music"), []

    def work():
        try:
            instance.database("twice").create().result(30)
            results.append("created")
        except exceptions.AlreadyExists:
            results.append("exists")

    threads = [threading.Thread(target=work) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(results) == ["created", "exists", "exists", "exists"], results
    client.instance("default").database("twice").drop()
    assert instance.database("twice").exists(), "it belongs to another instance"


def count(database):
    """Threads add to the same rows. No conflict is visible to them, and no addition is lost."""
    with database.batch() as batch:
        batch.insert("Counters", ["Id", "N"], [(1, 0), (2, 0)])

    def add(transaction):
        rows = list(transaction.execute_sql("SELECT N FROM Counters WHERE Id = 1"))
        transaction.update("Counters", ["Id", "N"], [(1, rows[0][0] + 1)])
        transaction.execute_update("UPDATE Counters SET N = N + 1 WHERE Id = 2")

    failed = []

    def work():
        try:
            for _ in range(10):
                database.run_in_transaction(add)
        except Exception as error:  # the thread must report everything
            failed.append(error)

    threads = [threading.Thread(target=work) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not failed, failed
    with database.snapshot() as snapshot:
        rows = list(snapshot.execute_sql("SELECT N FROM Counters ORDER BY Id"))
    assert rows == [[80], [80]], rows


def meet_an_older_transaction(database):
    """An older transaction takes the lock of a younger one, whose client does not notice it."""
    with database.batch() as batch:
        batch.insert("Counters", ["Id", "N"], [(3, 0), (4, 0)])
    api, runs = database.spanner_api, []
    session = {"session": api.create_session(database=database.name).name}
    options = {"read_write": {}}
    older = api.begin_transaction(request={**session, "options": options}).id

    def add(key):
        sql = f"UPDATE Counters SET N = N + 1 WHERE Id = {key}"
        api.execute_sql(request={**session, "transaction": {"id": older}, "sql": sql, "seqno": key})

    def younger(transaction):
        runs.append(transaction)
        statements = [f"UPDATE Counters SET N = N + 1 WHERE Id = {key}" for key in (4, 3)]
        status, counts = transaction.batch_update(statements)
        assert (status.code, counts) == (0, [1, 1]), (status, counts)

    add(3)
    thread = threading.Thread(target=database.run_in_transaction, args=(younger,))
    thread.start()
    until_one_waits(database)
    add(4)
    api.commit(request={**session, "transaction_id": older})
    thread.join()
    with database.snapshot() as snapshot:
        rows = list(snapshot.execute_sql("SELECT N FROM Counters WHERE Id > 2"))
    assert (len(runs), rows) == (1, [[2], [2]]), (len(runs), rows)


def change_different_rows(database):
    """Transactions that are open at the same time, each with its own row, run only once."""
    keys, runs = [10, 11, 12], []
    with database.batch() as batch:
        batch.insert("Counters", ["Id", "N"], [(key, 0) for key in keys])
    all_are_open = threading.Barrier(len(keys), timeout=60)

    def add(transaction, key):
        runs.append(key)
        transaction.execute_update(f"UPDATE Counters SET N = N + 1 WHERE Id = {key}")
        all_are_open.wait()

    with concurrent.futures.ThreadPoolExecutor(len(keys)) as threads:
        list(threads.map(lambda key: database.run_in_transaction(add, key), keys))
    assert sorted(runs) == keys, runs
    assert select(database, "SELECT N FROM Counters WHERE Id >= 10") == [[1]] * len(keys)


def write_groups_in_a_conflict(database):
    """A group of BatchWrite and an older transaction need the same rows. The client sees no abort."""
    def write():
        with database.mutation_groups() as groups:
            groups.group().update("Counters", ["Id", "N"], [(10, 50), (11, 50)])
            groups.group().insert("Counters", ["Id", "N"], [(13, 0), (12, 0)])
            groups.group().insert("Counters", ["Id", "N"], [(14, 0)])
            answers = list(groups.batch_write())
        return {place: answer for answer in answers for place in answer.indexes}

    def older(transaction):
        transaction.execute_update("UPDATE Counters SET N = N + 1 WHERE Id = 11")
        written = threads.submit(write)
        until_one_waits(database)
        transaction.execute_update("UPDATE Counters SET N = N + 1 WHERE Id = 10")
        return transaction, written

    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        transaction, written = database.run_in_transaction(older)
    answers = written.result()
    codes = {place: answer.status.code for place, answer in answers.items()}
    assert codes == {0: 0, 1: 6, 2: 0}, answers  # 6 is ALREADY_EXISTS
    assert answers[0].commit_timestamp > transaction.committed
    rows = select(database, "SELECT Id, N FROM Counters WHERE Id >= 10 ORDER BY Id")
    assert rows == [[10, 50], [11, 50], [12, 1], [14, 0]], rows


def share_partitions(database):
    """Another client reads the partitions, and gets the rows from before a later change."""
    sql, keys = "SELECT Id, N FROM Counters", spanner.KeySet(all_=True)
    expected = sorted(select(database, sql))
    snapshot = database.batch_snapshot()
    queries = list(snapshot.generate_query_batches(sql))
    reads = list(snapshot.generate_read_batches("Counters", ["Id", "N"], keys))
    with database.batch() as batch:
        batch.delete("Counters", spanner.KeySet(keys=[[14]]))
    other = spanner.Client(project="test").instance("music").database("songs")
    for batches in queries, reads:
        rows = []
        for batch in batches:
            rows += BatchSnapshot.from_dict(other, snapshot.to_dict()).process(batch)
        assert sorted(rows) == expected, rows


def describe(database):
    """The server tells the types of parameters, the number of mutations, and the tags."""
    with database.snapshot() as snapshot:
        sql = "SELECT Name FROM Singers WHERE Born = @born AND SingerId IN UNNEST(@ids)"
        plan = snapshot.execute_sql(sql, query_mode=ExecuteSqlRequest.QueryMode.PLAN)
        assert list(plan) == []
    types = {field.name: field.type_ for field in plan.metadata.undeclared_parameters.fields}
    assert types == {"born": param_types.DATE, "ids": param_types.Array(param_types.INT64)}, types

    def work(transaction):
        transaction.insert("Singers", ["SingerId", "Name", "Good"], [(7, "G", True), (8, "H", True)])
        transaction.delete("Counters", spanner.KeySet(keys=[[12]]))
        sql = "SELECT TRANSACTION_TAG FROM SPANNER_SYS.ACTIVE_TRANSACTIONS"
        assert ["hire"] in list(transaction.execute_sql(sql))
        return transaction

    database.log_commit_stats = True
    database.logger.disabled = True
    stats = database.run_in_transaction(work, transaction_tag="hire").commit_stats
    database.log_commit_stats = False
    # Two rows with three cells and an index entry with a stored column each, and one deletion.
    assert stats.mutation_count == 11, stats
    sql = "SELECT REQUEST_TAG FROM SPANNER_SYS.OLDEST_ACTIVE_QUERIES"
    assert ["page"] in select(database, sql, request_options={"request_tag": "page"})


def limit_cascades(client):
    """One commit cannot delete a referenced row that it has inserted or referred to."""
    database = client.instance("music").database("carts", ddl_statements=[
        "CREATE TABLE Users (Id INT64) PRIMARY KEY (Id)",
        """CREATE TABLE Carts (Id INT64, UserId INT64,
           FOREIGN KEY (UserId) REFERENCES Users (Id) ON DELETE CASCADE) PRIMARY KEY (Id)"""])
    database.create().result(30)

    def commit(*mutations):
        """A mutation is a table with a row to insert, or with keys to delete."""
        with database.batch() as batch:
            for table, what in mutations:
                if isinstance(what, spanner.KeySet):
                    batch.delete(table, what)
                else:
                    batch.insert(table, ["Id", "UserId"][:len(what)], [what])

    def refused(*mutations):
        return fails(exceptions.FailedPrecondition, lambda: commit(*mutations))

    one, every = spanner.KeySet(keys=[[1]]), spanner.KeySet(all_=True)
    assert "inserts it" in refused(("Users", [1]), ("Users", one))
    commit(("Users", one), ("Users", [1]), ("Users", [2]))
    assert "a reference" in refused(("Carts", [1, 1]), ("Users", every))
    commit(("Carts", [1, 1]), ("Carts", [2, 2]), ("Carts", one), ("Users", one))
    assert select(database, "SELECT Id FROM Carts") == [[2]]
    database.drop()


def profile(database):
    """A profile has the rows and the times of each step, also under locks."""
    everything = select(database, "SELECT N FROM Counters")

    def check(transaction):
        sql = "SELECT SUM(N) FROM Counters"
        result = transaction.execute_sql(sql, query_mode=ExecuteSqlRequest.QueryMode.PROFILE)
        assert list(result) == [[sum(row[0] for row in everything)]]
        stats = result.stats
        assert stats.query_stats["rows_scanned"] == str(len(everything)), stats
        assert stats.query_stats["cpu_time"].endswith(" msecs"), stats
        root, *_, scan = stats.query_plan.plan_nodes
        assert root.execution_stats["rows"]["total"] == "1", stats
        assert root.execution_stats["cpu_time"]["unit"] == "msecs", stats
        assert scan.execution_stats["rows"]["total"] == str(len(everything)), stats
        assert scan.execution_stats["latency"]["unit"] == "msecs", stats

    with database.snapshot() as snapshot:
        check(snapshot)
    database.run_in_transaction(check)


def change_schema(database):
    database.update_ddl(["ALTER TABLE Singers ADD COLUMN Age INT64",
                         "CREATE UNIQUE NULL_FILTERED INDEX ByAge ON Singers (Age)"]).result(30)
    database.reload()
    statements = "\n".join(database.ddl_statements)
    assert "Age INT64" in statements and "INDEX ByAge" in statements, statements
    failed = fails(Exception, lambda: database.update_ddl(["ALTER TABLE x ADD COLUMN y INT64"]))
    assert "Table not found: x" in failed, failed


def in_days(days):
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days)


def albums(database):
    with database.snapshot() as snapshot:
        return list(snapshot.execute_sql("SELECT AlbumId FROM Albums ORDER BY AlbumId"))


def back_up(client, database):
    """Restores a database as it was before its rows were deleted."""
    instance, everything = client.instance("music"), spanner.KeySet(all_=True)
    with database.batch() as batch:
        batch.delete("Albums", everything)
        batch.insert("Albums", ["SingerId", "AlbumId"], [(1, 1), (1, 2)])
    before = in_days(0)
    with database.batch() as batch:
        batch.delete("Albums", everything)
    backup = instance.backup(
        "monday", database=database, expire_time=in_days(1), version_time=before)
    operation = backup.create()
    assert operation.result(30).size_bytes > 0 and operation.metadata.database == database.name
    backup.reload()
    assert backup.is_ready() and backup.version_time == before
    fails(exceptions.AlreadyExists, backup.create)
    late = instance.backup("late", database=database, expire_time=in_days(400))
    assert "expire_time" in fails(exceptions.InvalidArgument, late.create)

    restored = instance.database("songs-before")
    restored.restore(backup).result(30)
    assert (albums(restored), albums(database)) == ([[1], [2]], [])
    restored.reload()
    assert restored.restore_info.backup_info.source_database == database.name
    assert restored.ddl_statements == database.ddl_statements
    fails(exceptions.AlreadyExists, lambda: database.restore(backup))
    restored.drop()


def restore_again(client):
    """Uses the backup of an earlier process, and deletes it."""
    instance = client.instance("music")
    backup = instance.backup("monday")
    backup.reload()
    copy = instance.copy_backup("tuesday", source_backup=backup.name, expire_time=in_days(2))
    copy.create().result(30)
    copy.reload()
    for found in backup, copy:
        assert found.encryption_info.encryption_type.name == "GOOGLE_DEFAULT_ENCRYPTION"
    assert [found.name for found in instance.list_backups()] == [copy.name, backup.name]
    monday = instance.list_backups("name:monday AND state:READY")
    assert [found.name for found in monday] == [backup.name]
    kinds = [type(found.metadata).__name__ for found in instance.list_backup_operations()]
    assert kinds == ["CopyBackupMetadata", "CreateBackupMetadata"], kinds
    backup.update_expire_time(in_days(3))
    backup.delete()
    assert not backup.exists()
    backup.delete()  # a missing backup is no error
    restored = instance.database("songs-again")
    restored.restore(copy).result(30)
    copy.delete()
    assert albums(restored) == [[1], [2]]
    fails(exceptions.NotFound, lambda: instance.database("songs-more").restore(copy))
    names = [found.name.split("/")[-1] for found in client.instance("default").list_databases()]
    assert names == ["main"], names


def main():
    sys.stderr = sys.stdout  # the test reads only this
    client = spanner.Client(project="test")
    if sys.argv[1] == "first":
        database = create(client)
        write_and_read(database)
        use_structs(database)
        change(database)
        refuse(database)
        count(database)
        meet_an_older_transaction(database)
        change_different_rows(database)
        write_groups_in_a_conflict(database)
        share_partitions(database)
        describe(database)
        profile(database)
        interrupt(database)
        limit_cascades(client)
        create_twice(client)
        administer(client)
        change_schema(database)
        back_up(client, database)
        print("restart", flush=True)
        sys.stdin.readline()
        with database.batch() as batch:
            batch.update("Counters", ["Id", "N"], [(2, 81)])
        with database.snapshot() as snapshot:
            assert list(snapshot.execute_sql("SELECT N FROM Counters WHERE Id = 2")) == [[81]]
    else:
        database = client.instance("music").database("songs")
        with database.snapshot() as snapshot:
            assert list(snapshot.execute_sql("SELECT N FROM Counters WHERE Id = 1")) == [[80]]
        restore_again(client)
        database.drop()
        assert not database.exists()
    print("done:", sys.argv[1])


main()
