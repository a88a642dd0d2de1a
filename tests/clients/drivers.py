"""Uses Meridian through the official Go and Rust clients of Cloud Spanner, which are libraries of
two Python packages, through the DB-API and SQLAlchemy, and through `gcloud` if it is installed.
SPANNER_EMULATOR_HOST names the server.

After the line `restart`, it waits for a line on standard input while the server is restarted. Each
driver is a generator that yields at this point, and goes on with a connection that it has used."""

import concurrent.futures
import contextlib
import shutil
import sys
import threading
import time
import warnings

import adbc_driver_spanner
import adbc_driver_spanner.dbapi
import pyarrow
import sqlalchemy
from google.cloud import spanner, spanner_dbapi
from google.cloud.spanner_v1 import BatchWriteRequest, ExecuteSqlRequest, TransactionOptions
from google.cloud.spannerlib import Pool

import gcloud
import offline  # noqa: F401

NAME = "projects/test/instances/default/databases/drivers"
THREADS = 3
# The statements to run after the restart, on a row that the driver inserted before the restart.
CHANGE = "UPDATE t SET v = 'later' WHERE id = {}"
CHANGED = "SELECT v FROM t WHERE id = {}"


def fails(work, *words):
    """Runs work that must fail without slow retries, with these words in the kind or text of the error."""
    started = time.monotonic()
    try:
        work()
    except Exception as error:  # each driver has its own exception types
        text = f"{type(error).__name__}: {error}"
        while error := error.__cause__:  # the DB-API has the server's message only in the cause
            text += f"\n{error}"
        assert all(word in text for word in words), text
        assert time.monotonic() - started < 10
        return
    raise AssertionError("the statement must fail")


def in_parallel(work):
    with concurrent.futures.ThreadPoolExecutor(THREADS) as threads:
        list(threads.map(work, range(THREADS)))


def attempts(database):
    """The server's count, because the drivers repeat aborted transactions without a sign."""
    sql = "SELECT SUM(ATTEMPT_COUNT) FROM SPANNER_SYS.TXN_STATS_TOTAL_HOUR"
    with database.snapshot() as snapshot:
        return snapshot.execute_sql(sql).one()[0]


def outline(database, transaction, duplicate, wrong):
    """Checks what all drivers have in common.

    `transaction()` yields a function that runs a statement and returns its rows. It commits at the
    end, or rolls back after an exception. `duplicate` and `wrong` name the driver's errors.
    """
    def run(*statements):
        with transaction() as execute:
            return [execute(sql) for sql in statements][-1]

    def numbers():
        return [int(row[0]) for row in run("SELECT n FROM counters ORDER BY id")]

    run("DELETE FROM counters WHERE TRUE",
        *(f"INSERT INTO counters (id, n) VALUES ({key}, 0)" for key in range(THREADS)))
    with contextlib.suppress(InterruptedError), transaction() as execute:
        execute("UPDATE counters SET n = 9 WHERE TRUE")
        raise InterruptedError
    assert numbers() == [0] * THREADS, numbers()

    all_are_open = threading.Barrier(THREADS, timeout=60)

    def change_own_row(key):
        with transaction() as execute:
            execute(f"UPDATE counters SET n = n + 1 WHERE id = {key}")
            all_are_open.wait()

    before = attempts(database)
    in_parallel(change_own_row)
    assert attempts(database) == before + THREADS, "a transaction was aborted"
    assert numbers() == [1] * THREADS, numbers()
    in_parallel(lambda _: run("UPDATE counters SET n = n + 1 WHERE id = 0"))
    assert numbers()[0] == 1 + THREADS, numbers()

    fails(lambda: run("UPDATE counters SET n = 9 WHERE id = 1",
                      "INSERT INTO counters (id, n) VALUES (0, 0)"), duplicate)
    fails(lambda: run("SELECT nope FROM counters"), wrong, "nope")
    assert numbers()[:2] == [1 + THREADS, 1], numbers()


def transactions_of(connect):
    """The `transaction` of `outline` for a driver with the interface of PEP 249."""
    @contextlib.contextmanager
    def transaction():
        with contextlib.closing(connect()) as connection, connection.cursor() as cursor:
            def execute(sql):
                cursor.execute(sql)
                return cursor.fetchall() if sql.startswith("SELECT") else None

            try:
                yield execute
                connection.commit()
            except Exception:
                connection.rollback()
                raise

    return transaction


def change_later(cursor, key):
    cursor.execute(CHANGE.format(key))
    cursor.execute(CHANGED.format(key))
    assert [tuple(row) for row in cursor.fetchall()] == [("later",)]


def go(database):
    pool = Pool.create_pool(NAME)

    def run(connection, sql):
        with connection.execute(ExecuteSqlRequest(sql=sql)) as rows:
            found = []
            while row := rows.next():
                found.append([value.string_value for value in row.values])
            return found or rows.update_count()

    @contextlib.contextmanager
    def transaction():
        with pool.create_connection() as connection:
            connection.begin_transaction(TransactionOptions())
            try:
                yield lambda sql: run(connection, sql)
            except Exception:
                connection.rollback()
                raise
            assert connection.commit().commit_timestamp

    with pool.create_connection() as connection:
        insert = {"insert": {"table": "t", "columns": ["id", "v"], "values": [["1", "a"]]}}
        group = BatchWriteRequest.MutationGroup(mutations=[insert])
        assert connection.write_mutations(group).commit_timestamp
        fails(lambda: connection.write_mutations(group), "ALREADY_EXISTS")
        assert run(connection, "UPDATE t SET v = CONCAT(v, 'b') WHERE id = 1") == 1
        assert run(connection, "SELECT id, v FROM t") == [["1", "ab"]]
        outline(database, transaction, "ALREADY_EXISTS", "INVALID_ARGUMENT")
        yield
        assert run(connection, CHANGE.format(1)) == 1
        assert run(connection, CHANGED.format(1)) == [["later"]]
    pool.close()


def rust(database):
    options = adbc_driver_spanner.DatabaseOptions
    target = {options.URI.value: f"spanner:///{NAME}", options.EMULATOR.value: "true"}
    with adbc_driver_spanner.dbapi.connect(db_kwargs=target, autocommit=True) as connection:
        cursor = connection.cursor()
        cursor.execute("INSERT INTO t (id, v) VALUES (2, 'c')")
        rows = pyarrow.table({"id": [3], "v": ["d"]})
        assert cursor.adbc_ingest("t", rows, mode="append") == 1  # sends mutations
        fails(lambda: cursor.adbc_ingest("t", rows, mode="append"), "ALREADY_EXISTS")
        cursor.execute("SELECT * FROM t ORDER BY id")
        assert cursor.fetchall() == [(1, "ab"), (2, "c"), (3, "d")]
        # This driver does not send a transaction's changes until it commits.
        transaction = transactions_of(lambda: adbc_driver_spanner.dbapi.connect(db_kwargs=target))
        outline(database, transaction, "ALREADY_EXISTS", "INVALID_ARGUMENT")
        yield
        change_later(cursor, 2)
        cursor.close()


def db_api(database):
    def connect():
        return spanner_dbapi.connect("default", "drivers", project="test")

    with contextlib.closing(connect()) as connection, connection.cursor() as cursor:
        cursor.executemany("INSERT INTO t (id, v) VALUES (%s, %s)", [(4, "e"), (5, None)])
        assert cursor.rowcount == 2
        connection.commit()
        connection.autocommit = True
        cursor.execute("SELECT id, v FROM t WHERE id > %s ORDER BY id", [3])
        assert [tuple(row) for row in cursor.fetchall()] == [(4, "e"), (5, None)]
        assert [column.name for column in cursor.description] == ["id", "v"]
        outline(database, transactions_of(connect), "IntegrityError", "ProgrammingError")
        yield
        change_later(cursor, 4)


def alchemy(database):
    engine = sqlalchemy.create_engine(f"spanner+spanner:///{NAME}")
    schema = sqlalchemy.MetaData()
    users = sqlalchemy.Table(
        "users", schema,
        sqlalchemy.Column("id", sqlalchemy.Integer, primary_key=True),
        sqlalchemy.Column("name", sqlalchemy.String(50), nullable=False),
        sqlalchemy.Index("by_name", "name", unique=True),
    )
    schema.create_all(engine)
    with engine.begin() as connection:
        connection.execute(users.insert(), [{"id": 1, "name": "a"}, {"id": 2, "name": "b"}])
    with engine.connect() as connection:
        names = connection.execute(sqlalchemy.select(users.c.name).order_by(users.c.id)).all()
        assert names == [("a",), ("b",)], names
    try:
        with engine.begin() as connection:
            connection.execute(users.insert(), {"id": 3, "name": "a"})
    except sqlalchemy.exc.IntegrityError:
        pass
    else:
        raise AssertionError("a name is unique")

    @contextlib.contextmanager
    def transaction():
        with engine.begin() as connection:
            def execute(sql):
                result = connection.execute(sqlalchemy.text(sql))
                return result.all() if result.returns_rows else None

            yield execute

    outline(database, transaction, "IntegrityError", "ProgrammingError")
    yield
    with engine.begin() as connection:  # from the pool of the engine
        connection.execute(users.update().values(name="later").where(users.c.id == 1))
    with engine.connect() as connection:
        assert connection.execute(users.select().order_by(users.c.id)).first() == (1, "later")


def main():
    sys.stderr = sys.stdout  # the test reads only this
    warnings.simplefilter("ignore")
    database = spanner.Client(project="test").instance("default").database("drivers", ddl_statements=[
        "CREATE TABLE t (id INT64 NOT NULL, v STRING(MAX)) PRIMARY KEY (id)",
        "CREATE TABLE counters (id INT64 NOT NULL, n INT64 NOT NULL) PRIMARY KEY (id)",
    ])
    database.create().result(30)
    drivers = [driver(database) for driver in (go, rust, db_api, alchemy)]
    if shutil.which("gcloud"):
        drivers.append(gcloud.use())
    for driver in drivers:
        next(driver)
    print("restart", flush=True)
    sys.stdin.readline()
    for driver in drivers:
        list(driver)
    print("done")


main()
