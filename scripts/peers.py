"""Measures Meridian beside etcd, PostgreSQL, SQLite and Google's emulator of Cloud Spanner.

Called by peers.sh, which finds or installs the programs. All servers run on the loopback interface, in
a temporary folder, and end with this script. Standard library only.
"""

import argparse
import contextlib
import csv
import gzip
import io
import itertools
import json
import os
import pathlib
import platform
import pwd
import re
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import textwrap
import time
import urllib.parse
import urllib.request
from collections.abc import Callable
from functools import partial

sys.dont_write_bytecode = True
import peers_summary
from peers_summary import BEGIN

# The rows of the table: the work, and its name in the results of Meridian and of the other program.
# A name is a program, an operation and a number of clients.
ROWS = [
    ("stale read, 64 clients", ("stale", 64), ("etcd", "serializable", 64)),
    ("stale read, one client", ("stale", 1), ("etcd", "serializable", 1)),
    ("strong read, 64 clients", ("strong", 64), ("etcd", "linearizable", 64)),
    ("strong read, one client", ("strong", 1), ("etcd", "linearizable", 1)),
    ("`SELECT` of one row, 64 clients", ("SELECT", 64), ("PostgreSQL", "SELECT", 64)),
    ("`INSERT` of one row, 64 clients", ("INSERT", 64), ("etcd", "put", 64)),
    ("`INSERT` of one row, 64 clients", ("INSERT", 64), ("PostgreSQL", "INSERT", 64)),
    ("`INSERT` of one row, one client", ("INSERT", 1), ("etcd", "put", 1)),
    ("`INSERT` of one row, one client", ("INSERT", 1), ("PostgreSQL", "INSERT", 1)),
    ("import of the flights", ("import", 1), ("PostgreSQL", "COPY", 1)),
    ("derived from TPC-C, 16 clients", ("all", 16), ("PostgreSQL", "all", 16)),
    ("grouping of the flights", ("flights carriers", 1), ("PostgreSQL", "flights carriers", 1)),
    ("join of three tables", ("flights makers", 1), ("PostgreSQL", "flights makers", 1)),
    ("all 32 queries", ("queries", 1), ("PostgreSQL", "queries", 1)),
]
WRITE_ROWS = [row for row in ROWS if row[1][0] in ("INSERT", "import", "all")]
EMULATOR_ROWS = [
    ("transactions, 16 clients", ("transaction", 16), ("emulator", "transaction", 16)),
    ("reads of one row of 100,000, 16 clients", ("read", 16), ("emulator", "read", 16)),
    ("create a database with 530 statements", ("create", 1), ("emulator", "create", 1)),
    ("start to the first answer", ("start", 1), ("emulator", "start", 1)),
]
# The statements of `meridian bench statements`.
STATEMENTS = {"select": "`SELECT` by key", "join": "key join of three tables", "page": "page by index",
              "update": "`UPDATE` by key with a condition", "insert": "`INSERT`"}
SQLITE_CLIENTS = (1, 16)
SQLITE_ROWS = [(f"embedded {text}, {clients} client{'s' * (clients > 1)}", (work, clients), ("SQLite", work, clients))
               for work, text in STATEMENTS.items() for clients in SQLITE_CLIENTS]
PGBENCH_ROWS = [
    ("`pgbench -S`, 16 clients, one server", ("select-only", 16), ("PostgreSQL", "select-only", 16)),
    *((f"`pgbench`, {level.upper()}, 16 clients, three servers", (level, 16), ("PostgreSQL", level, 16))
      for level in ("read committed", "serializable")),
]
TPCH_ROW = ("TPC-H's usual texts, through the port", ("usual TPC-H", 1), ("PostgreSQL", "usual TPC-H", 1))
ROWS.append(TPCH_ROW)
README_ROWS = [PGBENCH_ROWS[0], PGBENCH_ROWS[1], ROWS[6], ROWS[8], ROWS[9], TPCH_ROW, ROWS[2], SQLITE_ROWS[0]]
QUERY_RUNS = 3
PGBENCH_SCALE = 10
TPCC_CLIENTS = (1, 8)
TPCC_REPLICATED = ["--warehouses", 4, "--clients", 16]

VALUE_BYTES = 1_000
ROWS_READ = 10_000
CLIENTS = (1, 64)
FLIGHTS = ["airlines", "airports", "planes", "weather", "flights"]
SCHEMA = "examples/flights/schema.sql"
# A run for this document also writes the chart and the README's figures.
DOCUMENT = pathlib.Path("docs/internals/performance.md")
CHART, README = pathlib.Path("docs/images/peers.svg"), pathlib.Path("README.md")
# Types of GoogleSQL in PostgreSQL.
TYPES = {"STRING(MAX)": "text", "STRING": "varchar", "INT64": "bigint", "FLOAT64": "double precision",
         "TIMESTAMP": "timestamptz"}
# What users of PostgreSQL set on a machine of this kind. The rest has its defaults.
POSTGRES_SETTINGS = {"shared_buffers": "1GB", "work_mem": "64MB", "max_wal_size": "4GB"}
# As much memory as PostgreSQL and SQLite have for their caches. The servers of `demo` keep their default.
CACHE = ["--cache-mib", 1024]
# With the default, serializable transactions soon lock whole tables, and abort without a conflict.
POSTGRES_SERIALIZABLE = {"max_pred_locks_per_transaction": 1024}
# A serializable scan of a small table locks all of it. Whether PostgreSQL scans depends on the last ANALYZE.
NO_SCANS = "enable_seqscan=off"
POSTGRES_TABLES = f"""
CREATE TABLE bench_reads (id bigint PRIMARY KEY, value text NOT NULL);
INSERT INTO bench_reads SELECT id, repeat('v', {VALUE_BYTES}) FROM generate_series(0, {ROWS_READ - 1}) AS id;
VACUUM ANALYZE bench_reads;
CREATE TABLE bench_rows (id bigserial PRIMARY KEY, value text NOT NULL);
"""
POSTGRES_SELECT = f"""
\\set id random(0, {ROWS_READ - 1})
SELECT id, value FROM bench_reads WHERE id = :id;
"""
POSTGRES_INSERT = "INSERT INTO bench_rows (value) VALUES (:value);"
# A server that does not answer within this time has failed.
SECONDS_TO_START = 60


def say(text):
    print(f"peers: {text}", file=sys.stderr, flush=True)


def run(command, **options):
    """Runs a program, and returns its output."""
    done = subprocess.run([str(word) for word in command], text=True, capture_output=True, **options)
    if done.returncode != 0:
        sys.exit(f"peers: {' '.join(map(str, command))[:300]}\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    return done.stdout


def free_ports(count):
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        return [one.getsockname()[1] for one in sockets]


def answers(url):
    """Whether a server answers over HTTP. Ignores the proxy of the environment."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(url, timeout=1) as response:
            return response.status == 200
    except OSError:
        return False


class Servers:
    """The server processes, and the folder with their data and logs."""

    def __init__(self, folder):
        self.folder, self.running = folder, []

    def start(self, name, command, **options):
        log = self.folder / f"{name}.log"
        with open(log, "wb") as out:
            process = subprocess.Popen([str(word) for word in command], stdin=subprocess.DEVNULL,
                                       stdout=out, stderr=out, start_new_session=True, **options)
        self.running.append((name, process))
        return log

    def wait(self, name, is_ready):
        """Waits until a server is ready, and returns what `is_ready` returns."""
        until = time.monotonic() + SECONDS_TO_START
        process = dict(self.running)[name]
        while time.monotonic() < until and process.poll() is None:
            if ready := is_ready():
                return ready
            time.sleep(0.005)
        log = (self.folder / f"{name}.log").read_text(errors="replace")
        sys.exit(f"peers: {name} does not start:\n{log[-2000:]}")

    def stop(self, count=None):
        """Ends the last servers, or all of them."""
        for _ in range(len(self.running) if count is None else count):
            _, process = self.running.pop()
            process.send_signal(signal.SIGINT)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(20)
            with contextlib.suppress(ProcessLookupError):  # usually the whole group has ended
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


class Speeds:
    """The results of all rounds."""

    def __init__(self, options, folder):
        self.options, self.folder, self.all = options, folder, {}
        self.is_warming = False

    @property
    def seconds(self) -> int:
        return (self.options.seconds + 1) // 2 if self.is_warming else self.options.seconds

    def in_turn(self, *sides: Callable[[], object], warms: bool = True) -> None:
        """Runs each side once to warm it, and then once in each round. The order changes each time."""
        for number in range(-warms, self.options.rounds):
            self.is_warming = number < 0
            for side in reversed(sides) if number % 2 else sides:
                side()

    def add(self, program, work, clients, per_second, p50_ms):
        if not self.is_warming:
            say(f"  {program}, {work}, {clients}: {per_second:,.1f}/s, {p50_ms:.3f} ms")
            self.all.setdefault((program, work, clients), []).append((per_second, p50_ms))

    def ratios(self, ours: tuple[str, int], theirs: tuple[str, str, int]) -> list[float]:
        """The ratio of operations per second in each round."""
        rounds = zip(self.all[("Meridian", *ours)], self.all[theirs], strict=True)
        return [mine[0] / other[0] for mine, other in rounds]

    def results(self, *arguments):
        """Runs `meridian bench`, and returns its results."""
        file = self.folder / "results.jsonl"
        run([self.options.meridian, "bench", *arguments, "--results", file])
        last = {(one["work"], one["clients"]): one for one in map(json.loads, file.read_text().splitlines())}
        return list(last.values())

    def bench(self, program, *arguments):
        """Runs `meridian bench`, and adds its results."""
        for one in self.results(*arguments):
            self.add(program, one["work"], one["clients"], one["per_second"], one["p50_ms"])

    def side(self, program: str, *arguments: object) -> Callable[[], None]:
        """A side for `in_turn`, which runs `meridian bench` for the time of a round."""
        return lambda: self.bench(program, *arguments, "--seconds", self.seconds)

    def median(self, program, work, clients):
        """The result of the median round; None if the work was not measured."""
        found = sorted(self.all.get((program, work, clients), []))
        return found[(len(found) - 1) // 2] if found else None


# ------------------------------------------------------------------------------------ Meridian, etcd


def start_meridian(servers, options):
    """Starts three servers, and returns their addresses."""
    log = servers.start("meridian", [options.meridian, "demo", "--data", servers.folder / "cluster"])
    servers.wait("meridian", lambda: "Press Ctrl-C" in log.read_text())
    return ",".join(re.findall(r"^n\d+ +(\S+)", log.read_text(), re.M))


def start_etcd(servers, options):
    """Starts three servers, and returns their addresses."""
    ports = free_ports(6)
    clients, peers = ports[:3], [f"http://127.0.0.1:{port}" for port in ports[3:]]
    cluster = ",".join(f"e{number}={peer}" for number, peer in enumerate(peers))
    for number, (port, peer) in enumerate(zip(clients, peers)):
        url = f"http://127.0.0.1:{port}"
        servers.start(f"e{number}", [
            options.etcd, "--name", f"e{number}", "--data-dir", servers.folder / f"e{number}",
            "--listen-client-urls", url, "--advertise-client-urls", url,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", cluster])
    for number, port in enumerate(clients):
        servers.wait(f"e{number}", lambda: answers(f"http://127.0.0.1:{port}/health"))
    return ",".join(f"127.0.0.1:{port}" for port in clients)


def import_flights(speeds, cluster, files, number):
    """Imports the flights into a new database of the cluster."""
    meridian, database = speeds.options.meridian, f"import-{number}"
    target = ["--connect", cluster, "--database", database]
    run([meridian, "sql", "--connect", cluster, "-e", f"CREATE DATABASE `{database}`"])
    run([meridian, "sql", *target, "-f", SCHEMA])
    for table in ("airlines", "flights"):
        began = time.monotonic()
        run([meridian, "import", *target, "--null", "NA", "--table", table, files[table]])
        took = time.monotonic() - began
    speeds.add("Meridian", "import", 1, rows_of(files["flights"]) / took, took * 1000)


def rows_of(file):
    with open(file, "rb") as lines:
        return sum(1 for _ in lines) - 1


# ---------------------------------------------------------------------------------------- PostgreSQL


def in_postgres_types(schema: str) -> str:
    for ours, theirs in TYPES.items():
        schema = schema.replace(ours, theirs)
    return schema


class Postgres:
    """A server, which may have standbys."""

    def __init__(self, servers, options, name, **settings):
        self.bin, self.ports = pathlib.Path(options.postgres), free_ports(3)
        # PostgreSQL refuses to run as root.
        self.user = {}
        if os.geteuid() == 0:
            names = {entry.pw_name for entry in pwd.getpwall()}
            self.user = {"user": "postgres" if "postgres" in names else "nobody", "cwd": "/"}
        home = self.home = servers.folder / name
        home.mkdir()
        if self.user:
            shutil.chown(home, self.user["user"])
        run([self.bin / "initdb", "-D", home / "p0", "-U", "bench", "--auth=trust", "--locale=C",
             "--encoding=UTF8"], **self.user)
        self.start(servers, home, 0, **settings)

    def add_standbys(self, servers):
        """Starts two standbys. A commit waits until one of them has it on disk, as a commit of
        Meridian and etcd waits for two of three servers."""
        home = self.home
        for number in (1, 2):
            run([self.bin / "pg_basebackup", "-h", "127.0.0.1", "-p", self.ports[0], "-U", "bench",
                 "-D", home / f"p{number}", "-R", "--checkpoint=fast"], **self.user)
            self.start(servers, home, number, cluster_name=f"p{number}")
        self.sql("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (p1, p2)'")
        self.sql("SELECT pg_reload_conf()")
        standbys = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        servers.wait("p0", lambda: self.sql(standbys).strip() == "2")

    def start(self, servers, home, number, **settings):
        settings = POSTGRES_SETTINGS | POSTGRES_SERIALIZABLE | settings
        settings |= {"listen_addresses": "127.0.0.1", "port": self.ports[number],
                     "unix_socket_directories": ""}
        flags = [word for name, value in settings.items() for word in ("-c", f"{name}={value}")]
        name = f"p{number}"
        servers.start(name, [self.bin / "postgres", "-D", home / name, *flags], **self.user)
        ready = [self.bin / "pg_isready", "-q", "-h", "127.0.0.1", "-p", str(self.ports[number])]
        servers.wait(name, lambda: subprocess.run(ready).returncode == 0)

    def flags(self, is_serializable=False):
        """The flags with which `meridian bench` measures this server."""
        pid = (self.home / "p0" / "postmaster.pid").read_text().split()[0]
        options = "?options=" + urllib.parse.quote(f"-c {NO_SCANS}") if is_serializable else ""
        return ["--postgres", f"postgres://bench@127.0.0.1:{self.ports[0]}/postgres{options}", "--server-pid", pid]

    def psql(self, database):
        return [self.bin / "psql", "-h", "127.0.0.1", "-p", self.ports[0], "-U", "bench", "-d", database,
                "-X", "-q", "-v", "ON_ERROR_STOP=1"]

    def sql(self, text, database="postgres"):
        return run([*self.psql(database), "-A", "-t"], input=text)

    def load(self, speeds, work, script):
        """Runs a statement with pgbench, which writes the latency of each transaction to a log."""
        seconds, logs = speeds.seconds, speeds.folder / "pgbench"
        for clients in CLIENTS:
            logs.mkdir()
            (logs / "script.sql").write_text(script)
            value = "v" * VALUE_BYTES
            run([self.bin / "pgbench", "-h", "127.0.0.1", "-p", self.ports[0], "-U", "bench", "-n",
                 "-M", "prepared", "-c", clients, "-j", min(clients, os.cpu_count()), "-T", seconds,
                 "-D", f"value={value}", "-f", "script.sql", "-l", "postgres"], cwd=logs)
            took = [int(line.split()[2]) for log in logs.glob("pgbench_log*") for line in open(log)]
            speeds.add("PostgreSQL", work, clients, len(took) / seconds, statistics.median(took) / 1000)
            shutil.rmtree(logs)

    def create(self, database, folder):
        """Creates a database from the files of `meridian dump --csv`."""
        schema = in_postgres_types((folder / "schema.sql").read_text())
        self.sql(f"CREATE DATABASE {database}")
        tables = re.findall(r"CREATE TABLE (\w+) \((.*?)\n\) PRIMARY KEY (\(.*?\))", schema, re.S)
        for name, columns, key in tables:
            self.sql(f"CREATE TABLE {name} ({columns} PRIMARY KEY {key})", database)
            self.copy(database, name, folder / f"{name}.csv")
        for index in re.findall(r"^CREATE (?:UNIQUE )?INDEX .*?;", schema, re.M | re.S):
            self.sql(index, database)

    def copy(self, database, table, file, null=""):
        header = open(file).readline().strip()
        run([*self.psql(database), "-c",
             f"\\copy {table} ({header}) FROM '{file}' WITH (FORMAT csv, HEADER, NULL '{null}')"])

    def import_flights(self, speeds, files):
        columns, key = re.search(r"CREATE TABLE flights \((.*?)\n\) PRIMARY KEY (\(.*?\))",
                                 in_postgres_types(pathlib.Path(SCHEMA).read_text()), re.S).groups()
        self.sql(f"DROP TABLE IF EXISTS flights; CREATE TABLE flights ({columns} PRIMARY KEY {key})")
        began = time.monotonic()
        self.copy("postgres", "flights", files["flights"], "NA")
        took = time.monotonic() - began
        speeds.add("PostgreSQL", "COPY", 1, rows_of(files["flights"]) / took, took * 1000)

    def ask(self, database, query, runs):
        """Returns the rows of a query, and the median time in milliseconds."""
        times = []
        for _ in range(runs):
            output = run([*self.psql(database), "--csv", "-t", "-c", "\\timing on", "-c", query])
            rows, _, took = output.rpartition("Time: ")
            times.append(float(took.split()[0]))
        # A row with one NULL is an empty line.
        return [row or [""] for row in csv.reader(io.StringIO(rows))], statistics.median(times)


# ------------------------------------------------------------------------------------------- queries


def compare_queries(speeds, postgres):
    """Runs the queries on both sides, and returns the names of those with different answers."""
    options, folder = speeds.options, speeds.folder
    universe, found = folder / "universe", folder / "answers.jsonl"
    # Both sides settle after their load: Meridian here, and PostgreSQL by VACUUM.
    run([options.meridian, "bench", "queries", "--data", universe, "--scale", options.scale, "--runs", 1,
         options.flights])
    run([options.meridian, "admin", "compact", "--data", universe])
    for database in ("flights", "tpch"):
        dump = folder / database
        run([options.meridian, "dump", "--data", universe, "--database", f"bench-{database}", "--csv", dump])
        postgres.create(database, dump)
        shutil.rmtree(dump)
    for database in ("flights", "tpch"):
        postgres.sql("VACUUM ANALYZE", database)

    different = set()

    def add(program: str, times: dict[str, float]) -> None:
        for name, took in (times | {"queries": sum(times.values())}).items():
            speeds.add(program, name, 1, 1000 / took, took)

    def ours() -> None:
        results = speeds.results("queries", "--data", universe, "--scale", options.scale, "--runs", QUERY_RUNS,
                                 *CACHE, "--answers", found, options.flights)
        # Compare the medians. The rate of `meridian bench` is a mean, and includes the cold first run.
        add("Meridian", {one["work"]: one["p50_ms"] for one in results})

    def theirs() -> None:
        times = {}
        for answer in map(json.loads, found.read_text().splitlines()):
            database, name = answer["query"].split()
            query = statement(database, name).replace("@scale", str(options.scale))
            rows, times[answer["query"]] = postgres.ask(database, query, QUERY_RUNS)
            if not same(answer["rows"], rows):
                different.add(answer["query"])
        add("PostgreSQL", times)

    speeds.in_turn(ours, theirs, warms=False)
    return sorted(different)


def compare_usual_texts(servers: Servers, speeds: Speeds, postgres: Postgres) -> list[str]:
    """Runs TPC-H's usual texts through both ports, and returns the names of those with different answers."""
    options, found = speeds.options, speeds.folder / "answers.jsonl"
    address = f"127.0.0.1:{free_ports(1)[0]}"
    log = servers.start("usual", [options.meridian, "emulator", "--host-port=127.0.0.1:0", "--rest-port=0", *CACHE,
                                  "--data", servers.folder / "usual", "--pg-listen", address])
    servers.wait("usual", lambda: "emulator running" in log.read_text())
    urls = {"Meridian": f"postgres://bench@{address}/postgres", "PostgreSQL": postgres.flags()[1]}
    answers: dict[str, list[str]] = {}

    def once(program: str, url: str) -> None:
        results = speeds.results("tpch", "--postgres", url, "--scale", options.scale, "--answers", found,
                                 "--runs", 1 if speeds.is_warming else QUERY_RUNS)
        times = {f"usual {one['work']}": one["p50_ms"] for one in results if one["work"].startswith("tpch ")}
        for name, took in (times | {"usual TPC-H": sum(times.values())}).items():
            speeds.add(program, name, 1, 1000 / took, took)
        answers[program] = found.read_text().splitlines()

    speeds.in_turn(*(partial(once, program, url) for program, url in urls.items()))
    servers.stop(1)
    pairs = zip(answers["Meridian"], answers["PostgreSQL"], strict=True)
    return [f"usual {json.loads(ours)['query']}" for ours, theirs in pairs if ours != theirs]


def statement(database, name):
    text = pathlib.Path(f"cli/bench/src/queries/{database}.sql").read_text()
    return re.search(rf"^-- {name}: .*?\n(.*?);$", text, re.M | re.S)[1]


def same(ours, theirs):
    """Whether two answers are equal, apart from the last digits of numbers."""
    def equal(a, b):
        a = a or ""
        with contextlib.suppress(ValueError):
            return abs(float(a) - float(b)) <= 1e-6 * max(abs(float(b)), 1e-3)
        return a == b
    return len(ours) == len(theirs) and all(
        len(a) == len(b) and all(map(equal, a, b)) for a, b in zip(ours, theirs))


# ------------------------------------------------------------------------------------ processor time


def compare_processor_time(servers, speeds):
    """Runs prepared statements and the workload derived from TPC-C in an embedded universe and in one
    server of PostgreSQL. Returns a table in Markdown."""
    options = speeds.options
    postgres = Postgres(servers, options, "postgres-alone")
    lines = ["| work | Meridian, embedded | PostgreSQL's server | processor time, Meridian to PostgreSQL |",
             "|---|---|---|---|"]
    for rows in (options.rows, 10 * options.rows):
        say(f"prepared statements, {rows:,} rows")
        row = side_by_side(speeds, postgres, "statements", "--rows", rows)
        lines += [row(f"{text}, {rows:,} rows", work, 1) for work, text in STATEMENTS.items()]
    say("transactions derived from TPC-C")
    row = side_by_side(speeds, postgres, "tpcc", "--warehouses", options.warehouses,
                       "--clients", ",".join(map(str, TPCC_CLIENTS)))
    for clients in TPCC_CLIENTS:
        lines.append(row(f"derived from TPC-C, {clients} client{'s' * (clients > 1)}", "all", clients))
    servers.stop(1)
    note = (f"Each cell has the processor time of one operation, operations per second, and the median latency. "
            f"The workload derived from TPC-C has {options.warehouses} warehouses, and is not comparable with "
            f"published results. PostgreSQL has no standbys here.")
    return [*lines, "", textwrap.fill(note, 120, break_on_hyphens=False)]


def side_by_side(speeds, postgres, *workload):
    """Runs all rounds of a workload on both sides. Returns a function that formats a row of the table."""
    universe, ours, theirs = speeds.folder / "embedded", [], []
    workload = [*workload, "--seconds", speeds.options.seconds]
    flags = postgres.flags(is_serializable=workload[0] == "tpcc")
    speeds.in_turn(lambda: ours.extend(speeds.results(*workload, *CACHE, "--data", universe)),
                   lambda: theirs.extend(speeds.results(*workload, *flags)), warms=False)
    shutil.rmtree(universe)

    def cell(results, field, work, clients):
        found = [(one[field], one["per_second"], one["p50_ms"]) for one in results
                 if (one["work"], one["clients"]) == (work, clients)]
        cpu_us, per_second, p50_ms = statistics.median_low(found)
        return [one[0] for one in found], f"{cpu_us:,.0f} µs, {per_second:,.0f}/s, {p50_ms:.2f} ms"

    def row(text, work, clients):
        our_us, our_cell = cell(ours, "cpu_us", work, clients)
        their_us, their_cell = cell(theirs, "server_cpu_us", work, clients)
        ratios = [mine / other for mine, other in zip(our_us, their_us, strict=True)]
        return f"| {text} | {our_cell} | {their_cell} | {peers_summary.spread(ratios)} |"
    return row


# -------------------------------------------------------------------------------------------- SQLite


def compare_sqlite(speeds: Speeds) -> None:
    """Runs prepared statements in an embedded universe and in SQLite, in turn."""
    options = speeds.options
    workload = ["statements", "--rows", options.rows, "--clients", ",".join(map(str, SQLITE_CLIENTS))]
    speeds.in_turn(speeds.side("Meridian", *workload, *CACHE, "--data", speeds.folder / "beside-sqlite"),
                   speeds.side("SQLite", *workload, "--sqlite", speeds.folder / "sqlite"), warms=False)


# ------------------------------------------------------------------------------------------- pgbench


def pgbench(speeds: Speeds, work: str, urls: dict[str, str]) -> None:
    """Loads the tables of each program, and runs all rounds of one of pgbench's own scripts."""
    options, logs = speeds.options, speeds.folder / "pgbench"
    program, psql = (pathlib.Path(options.postgres) / name for name in ("pgbench", "psql"))
    for url in urls.values():
        run([program, "-i", "-I", "dtpg", "-s", PGBENCH_SCALE, url])
    run([program, "-i", "-I", "v", urls["PostgreSQL"]])
    for url in urls.values():
        run([psql, "-X", "-c", "SELECT sum(abalance) FROM pgbench_accounts", url])  # fills the caches
    os.sync()  # or the kernel writes the loaded pages during some round

    def once(name: str, url: str, level: str) -> None:
        plans = f" -c {NO_SCANS}" if (name, level) == ("PostgreSQL", "serializable") else ""
        environment = os.environ | {"PGOPTIONS": "-c default_transaction_isolation=" + level.replace(" ", "\\ ") + plans}
        granted = run([psql, "-XAt", "-c", "SHOW transaction_isolation", url], env=environment).strip()
        if granted != level:
            sys.exit(f"peers: {name} runs {level} as {granted}")
        logs.mkdir()
        run([program, "-n", "-b", work, "-s", PGBENCH_SCALE, "-M", "prepared", "-c", 16, "-j", os.cpu_count(),
             "-T", speeds.seconds, "--max-tries", 1000, "-l", url], cwd=logs, env=environment)
        # A transaction that has used up its tries has a word in place of its latency.
        fields = [line.split()[2] for log in logs.iterdir() for line in log.read_text().splitlines()]
        took = [int(field) for field in fields if field.isdigit()]
        speeds.add(name, work if work == "select-only" else level, 16, len(took) / speeds.seconds,
                   statistics.median(took) / 1000)
        shutil.rmtree(logs)

    for level in ["read committed"] if work == "select-only" else ["read committed", "serializable"]:
        speeds.in_turn(*(partial(once, name, url, level) for name, url in urls.items()))


def compare_pgbench(servers: Servers, speeds: Speeds) -> list[str]:
    """Runs pgbench on one server and on three. Returns a table in Markdown."""
    options = speeds.options
    for work, command, ready in [
        ("select-only", ["emulator", "--host-port=127.0.0.1:0", "--rest-port=0", *CACHE], "emulator running"),
        ("tpcb-like", ["demo"], "Press Ctrl-C"),
    ]:
        say(f"pgbench, {work}")
        postgres = Postgres(servers, options, f"postgres-{work}")
        if work == "tpcb-like":
            postgres.add_standbys(servers)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        log = servers.start(work, [options.meridian, *command, "--data", servers.folder / work, "--pg-listen", address])
        servers.wait(work, lambda log=log, ready=ready: ready in log.read_text())
        urls = {"Meridian": f"postgres://bench@{address}/postgres", "PostgreSQL": postgres.flags()[1]}
        probe = [postgres.bin / "psql", "-X", urls["Meridian"], "-c", "SELECT 1"]
        servers.wait(work, lambda probe=probe: subprocess.run(probe, capture_output=True, check=False).returncode == 0)
        # Without a default of its own, the database would run READ COMMITTED as serializable.
        run([postgres.bin / "psql", "-X", urls["Meridian"], "-c",
             "ALTER DATABASE postgres SET default_transaction_isolation = 'read committed'"])
        pgbench(speeds, work, urls)
        servers.stop()
    lines: list[str] = table(PGBENCH_ROWS, speeds)
    return lines


# ------------------------------------------------------------------------------------------ emulator


def find_emulator():
    """The path of Google's emulator: on the search path, or in the installation of gcloud; or None."""
    folders = os.get_exec_path()
    if gcloud := shutil.which("gcloud"):
        folders.append(str(pathlib.Path(gcloud).resolve().parent / "cloud_spanner_emulator"))
    return shutil.which("gateway_main", path=os.pathsep.join(folders))


def compare_emulators(servers, speeds, emulator):
    """Measures `meridian emulator` and Google's emulator, one after the other."""
    def once(program: str, *command: str) -> None:
        grpc, rest = free_ports(2)
        began = time.monotonic()
        servers.start(program, [*command, "--hostname", "127.0.0.1", "--grpc_port", grpc,
                                "--http_port", rest])
        url = f"http://127.0.0.1:{rest}/v1/projects/bench/instanceConfigs"
        servers.wait(program, lambda: answers(url))
        took = time.monotonic() - began
        speeds.add(program, "start", 1, 1 / took, took * 1000)
        speeds.bench(program, "spanner", "--connect", f"127.0.0.1:{grpc}", "--seconds",
                     speeds.options.seconds)
        servers.stop(1)
    speeds.in_turn(partial(once, "Meridian", speeds.options.meridian, "emulator"),
                   partial(once, "emulator", emulator), warms=False)


# --------------------------------------------------------------------------------------------- table


def table(rows, speeds):
    """The rows as a table in Markdown."""
    def cell(speed):
        per_second, p50_ms = speed
        latency = f"{p50_ms:,.0f} ms" if p50_ms >= 100 else f"{p50_ms:.{2 if p50_ms >= 0.1 else 3}f} ms"
        return latency if per_second < 10 else f"{per_second:,.0f}/s, {latency}"
    lines = ["| work | Meridian | beside it | ratio |", "|---|---|---|---|"]
    for work, ours, theirs in rows:
        mine, other = speeds.median("Meridian", *ours), speeds.median(*theirs)
        ratio = peers_summary.spread(speeds.ratios(ours, theirs))
        lines.append(f"| {work} | {cell(mine)} | {theirs[0]} `{theirs[1]}`: {cell(other)} "
                     f"| {ratio} |")
    return lines


def summarize(speeds: Speeds) -> None:
    """Writes the chart, and the README's figures."""
    ratios = [(f"{work}: {theirs[0]}", statistics.median_low(speeds.ratios(ours, theirs)))
              for work, ours, theirs in PGBENCH_ROWS + ROWS + SQLITE_ROWS]
    CHART.write_text(peers_summary.chart(ratios))
    peers_summary.replace(README, peers_summary.headline(
        [(work, theirs[0], speeds.ratios(ours, theirs)) for work, ours, theirs in README_ROWS]))


def quoted(settings):
    return ", ".join(f"`{name} = {value}`" for name, value in settings.items())


def versions(options):
    """Names the machine, the programs and their settings."""
    cpu = platform.machine()
    with contextlib.suppress(OSError):  # only Linux has the file
        found = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
        cpu = found[1] if found else cpu
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    settings = quoted(POSTGRES_SETTINGS | POSTGRES_SERIALIZABLE)
    etcd = run([options.etcd, "--version"]).split()[2]
    postgres = run([pathlib.Path(options.postgres) / "postgres", "--version"]).split()[2]
    lines = [
        f"- Machine: {cpu}, {os.cpu_count()} cores, {memory:.0f} GiB.",
        f"- Meridian {run([options.meridian, '--version']).split()[1]}: three servers with default settings. "
        f"One server, and a folder that the client opens (also for the queries), have `{CACHE[0]} {CACHE[1]}`.",
        f"- etcd {etcd}: three servers with default settings.",
        f"- PostgreSQL {postgres}: {settings}. Serializable work has `{NO_SCANS}`. "
        "A commit waits for one of two standbys.",
        "- SQLite: `journal_mode = WAL`, `synchronous = FULL`, and a thread with a cache of 1 GiB for each client.",
        "- With replicas, the workload derived from TPC-C has 4 warehouses of full size, and is serializable in both.",
        "- For the queries, both databases have an index on `lineitem (l_partkey, l_suppkey)`.",
        f"- Values of {VALUE_BYTES:,} bytes. Each figure is the median of {options.rounds} rounds of "
        f"{options.seconds} s: operations per second, and the median latency. A ratio is the median of the "
        "rounds' ratios, with the lowest and the highest.",
    ]
    return [textwrap.fill(line, 120, subsequent_indent="  ", break_on_hyphens=False) for line in lines]


# -------------------------------------------------------------------------------------------- rounds


def unpack(source, folder):
    """Copies the files of the flights, decompressed, and returns their paths."""
    files = {}
    for name in FLIGHTS:
        files[name] = folder / f"{name}.csv"
        plain = pathlib.Path(source) / f"{name}.csv"
        opened = open(plain, "rb") if plain.exists() else gzip.open(f"{plain}.gz")
        with opened as rows, open(files[name], "wb") as out:
            shutil.copyfileobj(rows, out)
    return files


def measure(servers, options):
    """Runs all rounds, and returns the lines for the document."""
    speeds, files = Speeds(options, servers.folder), unpack(options.flights, servers.folder)
    about = [*versions(options), f"- The flights have {rows_of(files['flights']):,} rows, and TPC-H has scale {options.scale}."]
    if not options.only_writes:
        compare_pgbench(servers, speeds)
    say("starting PostgreSQL, etcd and Meridian")
    postgres = Postgres(servers, options, "postgres")
    postgres.add_standbys(servers)
    postgres.sql(POSTGRES_TABLES)
    etcd, cluster = start_etcd(servers, options), start_meridian(servers, options)
    loads = ["--value-bytes", VALUE_BYTES]
    reads, clients = [*loads, "--rows", ROWS_READ], ",".join(map(str, CLIENTS))
    say("reads and writes")
    readers = [partial(postgres.load, speeds, "SELECT", POSTGRES_SELECT),
               speeds.side("Meridian", "read", "--connect", cluster, "--readers", clients, *reads)]
    speeds.in_turn(*([] if options.only_writes else readers),
                   speeds.side("etcd", "etcd", "--connect", etcd, "--clients", clients, *reads),
                   speeds.side("Meridian", "write", "--sql", "--connect", cluster, "--writers", clients, *loads),
                   partial(postgres.load, speeds, "INSERT", POSTGRES_INSERT))
    say("imports")
    numbers = itertools.count()
    speeds.in_turn(lambda: import_flights(speeds, cluster, files, next(numbers)),
                   partial(postgres.import_flights, speeds, files))
    say("transactions derived from TPC-C, with replicas")
    speeds.in_turn(speeds.side("Meridian", "tpcc", *TPCC_REPLICATED, "--connect", cluster),
                   speeds.side("PostgreSQL", "tpcc", *TPCC_REPLICATED, *postgres.flags(is_serializable=True)))
    servers.stop(4)  # Meridian and etcd
    if options.only_writes:
        return [*table(WRITE_ROWS, speeds), "", *about]
    say("queries")
    different = compare_queries(speeds, postgres) + compare_usual_texts(servers, speeds, postgres)
    servers.stop()

    lines = [*table(PGBENCH_ROWS + ROWS, speeds), ""]
    if different:
        lines += [f"These queries have different answers: {', '.join(different)}.", ""]
    if sys.platform == "linux":
        lines += [*compare_processor_time(servers, speeds), ""]
        say("\n".join(lines))
    else:
        lines += ["Processor time was not compared, because that needs Linux.", ""]
    say("SQLite")
    compare_sqlite(speeds)
    lines += [*table(SQLITE_ROWS, speeds), ""]
    if emulator := find_emulator():
        say("Google's emulator of Cloud Spanner")
        compare_emulators(servers, speeds, emulator)
        lines += [*table(EMULATOR_ROWS, speeds), ""]
    else:
        lines += ["Google's emulator of Cloud Spanner (`gateway_main`) was not installed.", ""]
    if options.document == DOCUMENT:
        summarize(speeds)
        lines = [f"![The ratios of operations per second, as bars](../images/{CHART.name})", "", *lines]
    return lines + about


def measure_queries(servers, options):
    """Runs only the queries, and returns a line for each."""
    speeds = Speeds(options, servers.folder)
    postgres = Postgres(servers, options, "postgres")
    different = compare_queries(speeds, postgres) + compare_usual_texts(servers, speeds, postgres)
    lines = [f"{'query':22} {'Meridian ms':>12} {'PostgreSQL ms':>14} {'ratio':>6}"]
    for program, name, _ in speeds.all:
        if program == "PostgreSQL":
            ours, theirs = (speeds.median(side, name, 1)[1] for side in ("Meridian", program))
            note = " different answers" if name in different else ""
            lines.append(f"{name:22} {ours:12.1f} {theirs:14.1f} {theirs / ours:6.2f}{note}")
    return lines


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--meridian", required=True, type=os.path.abspath)
    parser.add_argument("--etcd", required=True)
    parser.add_argument("--postgres", required=True, help="folder with initdb, postgres and pgbench")
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=0.1)
    parser.add_argument("--rows", type=int, default=100_000)
    parser.add_argument("--warehouses", type=int, default=2)
    parser.add_argument("--flights", default="examples/flights")
    parser.add_argument("--document", type=pathlib.Path, default=DOCUMENT)
    parser.add_argument("--only-queries", action="store_true", help="print them, and keep the document")
    parser.add_argument("--only-writes", action="store_true", help="print them, and keep the document")
    parser.add_argument("--only-pgbench", action="store_true", help="print them, and keep the document")
    options = parser.parse_args()
    if options.document.read_text().count(BEGIN) != 1:
        sys.exit(f"peers: {options.document} has no line {BEGIN}")
    for end in signal.SIGTERM, signal.SIGHUP:
        if signal.getsignal(end) != signal.SIG_IGN:  # nohup ignores SIGHUP
            signal.signal(end, lambda number, _: sys.exit(128 + number))
    with tempfile.TemporaryDirectory(prefix="meridian-peers-") as folder:
        os.chmod(folder, 0o711)  # PostgreSQL may run as another user
        servers = Servers(pathlib.Path(folder))
        try:
            if options.only_pgbench:
                print("\n".join(compare_pgbench(servers, Speeds(options, servers.folder))), flush=True)
                return
            lines = (measure_queries if options.only_queries else measure)(servers, options)
        finally:
            servers.stop()
    print("\n".join(lines))
    if options.only_queries or options.only_writes:
        return
    peers_summary.replace(options.document, lines)


if __name__ == "__main__":
    main()
