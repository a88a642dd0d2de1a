//! The text at the end of the help of each `meridian bench` command.

pub const TRANSFER: &str = "\
The table `bench_accounts`, which is created if necessary, has one row for each of sixteen airlines.
The rows are spread over the groups, so most transfers are two-phase commits. The latency includes
all attempts and commit wait.

With --history, the command records each transaction as its client saw it; check the file with
`meridian check history FILE`. The accounts are then in the table `bench_recorded`, whose rows name
their last writer. The accounts are reset, and the leaders of the groups are spread over the
replicas.

With --certificates, the command records the certificate of each commit, which proves that its
timestamp is correct; verify the file with `meridian check certificates FILE`.

Clients retry after failures, so servers may stop, pause and restart during the run. `failures`
counts the transactions that were not committed, by error; `longest stall` is the longest time
without a commit of any client.

The exit code is 1 when the sum of the accounts changed, or no transaction was committed.

Examples:
  meridian bench transfer --data ./universe --replicas 3
  meridian bench transfer --data ./universe --clients 64 --seconds 30
  meridian bench transfer --data ./universe --sql        use SQL statements
  meridian bench transfer --data ./universe --history h.jsonl && meridian check history h.jsonl
  meridian bench transfer --connect db1:7100,db2:7100 --seconds 60 --json    use a running cluster
  meridian bench transfer --data ./wrong --replicas 3 --history h.jsonl \\
    --clock n2=simulated:epsilon=5ms,drift=2000,evict=off     with a wrong clock
  meridian bench transfer --data ./wrong --replicas 3 --seconds 20 --clock simulated:epsilon=5ms \\
    --allow-clock-faults --fault '5s n2 drift=2000' --fault '12s n2 honest'";

pub const APPEND: &str = "\
The lists are rows of the table `bench_lists`, spread over the groups. Each transaction selects one
to four lists. Most transactions read them under locks and append to some. One in five reads at a
single timestamp without locks, up to half a second in the past, and one in ten reads under locks
and writes nothing. A new list replaces one that has grown long. Lists of earlier runs stay in the
table.

The history contains each transaction as its client saw it; check it with `meridian check history
FILE`. Clients retry after failures, so servers may stop, pause and restart during the run.

The exit code is 1 when no transaction was committed.

Examples:
  meridian bench append --data ./universe --replicas 3 --history h.jsonl
  meridian bench append --connect db1:7100 --seconds 60 --history h.jsonl && meridian check history h.jsonl
  meridian bench append --connect db1:7100 --keys 4 --clients 64 --seed 7    with more contention";

pub const WRITE: &str = "\
The command creates a universe in a temporary folder, and removes it at the end, also after Ctrl-C.
With --connect, it writes to a running cluster, and the rows stay. Each writer commits one row after
another, each with a new key in its own transaction. A row is in one group, so there is no two-phase
commit. The values are random bytes, which cannot be compressed. Before the writers start, the disk
is measured alone: appends of 4 KiB with fdatasync, to one file and to as many files as there are
replicas.

Columns:
  p50, p99        latency of a commit, including commit wait
  syncs/commit    disk syncs of the log per commit: all replicas together, and their average
  written         write amplification: bytes that RocksDB wrote (log, flushes, compaction) per byte
                  of keys and values: all replicas together, and their average; - for remote servers

The exit code is 1 when the rows at the end differ from the acknowledged ones.

Examples:
  meridian bench write                                   run 1, 16 and 64 writers, 5 s each
  meridian bench write --replicas 3 --seconds 20         run longer, with replication
  meridian bench write --writers 256 --value-bytes 1000  run many writers with larger rows
  meridian bench write --folder /mnt/nvme                use another disk
  meridian bench write --connect db1:7100,db2:7100       write to a running cluster
  meridian bench write --sql --results last.jsonl        run INSERT statements, keep the results";

pub const READ: &str = "\
The table `bench_reads` is created if necessary, filled, and spread over the groups. Then the
command waits until the rows are older than --staleness. Each reader reads one row after another by
key, each in its own read-only transaction.

Columns:
  read            strong: sees all transactions acknowledged before it; stale: as recent as possible
                  without waiting, and at most --staleness old; SELECT: a strong read by a statement
  p50, p99        from the call to the row

The exit code is 1 when a row is missing or has a wrong value.

Examples:
  meridian bench read --data ./universe --replicas 3
  meridian bench read --connect db1:7100,db2:7100 --readers 1 --seconds 20
  meridian bench read --connect db1:7100 --value-bytes 1000 --staleness 15
  meridian bench read --data ./universe --compare last.jsonl --results last.jsonl";

pub const OVERHEAD: &str = "\
The table `bench_overhead` is created if necessary, and filled. One client then makes strong reads
of single rows by key, and commits single rows without reading them. The API and the transaction
layer use the same rows. They take turns in short rounds, so that other load slows both alike.

Columns:
  layer µs        median latency of the transaction layer, with encoded keys and values
  API µs          median latency of the Rust API, with the name of a table and typed values
  overhead        by how much the API is slower

The exit code is 1 when a row is missing or has a wrong value.

Examples:
  meridian bench overhead --data ./universe
  meridian bench overhead --data ./universe --rounds 2000 --value-bytes 1000";

pub const INDEXES: &str = "\
The command creates a database, and drops it at the end. Its rows have 140 bytes. An interrupted run
leaves the database, whose name begins with `bench-`.

  insert          commits of one new row each, into tables without, with one and with three indexes
  import          transactions of 1,000 new rows each, into a table without indexes
  insert … fill   the same as `insert`, into the imported table before and while an index is filled
  fill            rows per second of CREATE INDEX on that table
  read            strong reads of one row each, by primary key and through a UNIQUE index

Columns:
  p50, p99        latency of one operation
  share           throughput, as a share of the line that it is compared with
  syncs           disk syncs of the log per commit, all replicas together; a commit in one group
                  needs one for each replica, or less if commits share them

Examples:
  meridian bench indexes --data ./universe
  meridian bench indexes --connect db1:7100,db2:7100 --clients 64 --seconds 10
  meridian bench indexes --data ./universe --rows 1000000";

pub const DATABASES: &str = "\
The clients create databases from CREATE TABLE statements, then as many with the schema of the first
one, and drop all of them. Each database is opened when it is created. An interrupted run leaves its
databases, whose names begin with `bench-`.

Columns:
  p50 … max       latency of one operation

Examples:
  meridian bench databases --data ./universe
  meridian bench databases --connect db1:7100,db2:7100 --clients 64
  meridian bench databases --data ./universe --tables 300 --databases 50";

pub const STREAMS: &str = "\
The writers take turns between two equal tables of the database `bench-streams`. A change stream watches
one of them. Then a reader follows a single writer. The exit code is 1 when the stream lacks a change.

Examples:
  meridian bench streams --data ./universe
  meridian bench streams --connect db1:7100 --clients 64";

pub const SEARCH: &str = "\
One client searches the database `bench-search` for a word that one row has, alone and together with a
word that all rows have. It checks each result.

Examples:
  meridian bench search --data ./universe
  meridian bench search --connect db1:7100 --rows 10000";

pub const VECTORS: &str = "\
One client asks for the ten nearest rows by cosine: without an index, with `ivfflat` at the fewest probes
that give a recall of 0.95, and with `hnsw` at its defaults. It then fills an empty indexed table, and
replaces all its vectors. It replaces the table `bench_vectors`, and drops it at the end.

Examples:
  meridian bench vectors glosses.fvecs --postgres postgres://db1/app --postgres postgres://peer/app";

pub const STATEMENTS: &str = "\
The tables hold the posts, users and teams of a forum. Each client prepares a statement, and runs it
for one random post after another, each time in its own transaction. One scan warms the caches.

  select          a post by its key
  join            a post by its key, joined to its author and to the author's team by their keys
  page            the 20 earlier posts of a topic, newest first, through an index without the titles
  update          a post by its key, with a condition on its author
  insert          a comment with a new key

The tables are in the database `bench-statements`, which stays; in PostgreSQL, it is a schema. Later
runs with the same --rows use it again, and others replace it.

Columns:
  p50, p99        latency of a statement, including its commit
  cpu µs          processor time of this process per statement; with --data, it includes the servers
  server µs       processor time of --server-pid and its children per statement

The exit code is 1 when a statement fails or has a wrong result.

Examples:
  meridian bench statements --data ./universe
  meridian bench statements --data ./universe --rows 1000000 --statements join,page
  meridian bench statements --connect db1:7100,db2:7100 --clients 1,64
  meridian bench statements --sqlite ./sqlite --clients 1,16
  meridian bench statements --postgres postgres://bench@127.0.0.1/postgres --server-pid 4242";

pub const SUSTAIN: &str = "\
Each client reads or updates one random row after another by its key; a fifth are updates. A long run
shows what compaction costs, and a table larger than memory shows what the disk costs.

The table is in the database `bench-sustain`, which stays; in PostgreSQL, it is a schema. Later runs
with the same --rows use it again, and others replace it.

The exit code is 1 when a statement fails or has a wrong result.

Examples:
  meridian bench sustain --data ./universe --seconds 60
  meridian bench sustain --data ./universe --rows 10000000 --chart sustain.svg";

pub const TPCC: &str = "\
The workload is derived from TPC-C. Its results are not comparable with published TPC-C results:
clients do not wait between transactions, and the run follows neither the rules nor the audit.

The clients are spread over the warehouses. Of 23 transactions, ten enter a new order, ten book a
payment, one reads the status of an order, one delivers orders, and one counts low stock. All are
serializable, and use prepared statements. One new order in a hundred is rolled back on purpose.

The tables are in the database `bench-tpcc`, which stays; in PostgreSQL, it is a schema. Later runs
with the same sizes use it again, and others replace it. Only one run may use it at a time.

Columns:
  aborts          attempts that were aborted by a conflict, and repeated after a short pause
  p50, p99        latency of a transaction, including all attempts
  cpu µs          processor time of this process per transaction; with --data, it includes the servers
  server µs       processor time of --server-pid and its children per transaction

At the end, the command checks the twelve consistency conditions of TPC-C, and compares the numbers
of orders and payments with the acknowledged commits. The exit code is 1 when a check fails, or when
a transaction fails for another reason than a conflict.

Examples:
  meridian bench tpcc --data ./universe
  meridian bench tpcc --data ./small --customers 100 --items 10000     load fewer rows
  meridian bench tpcc --connect db1:7100,db2:7100 --warehouses 16 --clients 32 --seconds 60
  meridian bench tpcc --postgres postgres://bench@127.0.0.1/postgres --server-pid 4242";

pub const QUERIES: &str = "\
FLIGHTS is a folder with the files of examples/flights: airlines, airports, planes, weather and
flights, as CSV, plain or compressed with gzip. Ten queries run over them, and the 22 queries of
TPC-H over generated rows. Answers and times are derived from TPC-H, and are not comparable with
published TPC-H results.

The tables are in the databases `bench-flights` and `bench-tpch`, which stay. Later runs with the
same folder and scale factor use them again, and others replace them.

The exit code is 1 when a query fails. The other queries run nevertheless.

Examples:
  meridian bench queries --data ./universe examples/flights
  meridian bench queries --data ./universe examples/flights --scale 1 --answers answers.jsonl
  meridian bench queries --connect db1:7100 examples/flights --results new.jsonl --compare old.jsonl";

pub const TPCH: &str = "\
The server is Meridian's PostgreSQL port, or PostgreSQL. Both get the same tables, types, index and
texts, with the parameters by which the specification validates its queries. Answers and times are
derived from TPC-H, and are not comparable with published TPC-H results.

The tables are in a schema such as `bench_tpch_0_1`, which stays. Later runs use it again.

The exit code is 1 when a query fails. The other queries run nevertheless.

Examples:
  meridian bench tpch --postgres postgres://bench@127.0.0.1:5432/postgres --answers answers.jsonl";

pub const ETCD: &str = "\
The lines can be compared with those of `meridian bench read` and `meridian bench write`, which have
the same loads. The calls go to the servers in turn. The keys begin with `bench/`, and stay.

  linearizable    reads that see all earlier writes
  serializable    reads of the state of one server, which may be behind
  put             writes of new keys

Examples:
  meridian bench etcd --connect 127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379 --value-bytes 1000";

pub const SPANNER: &str = "\
The server can be `meridian emulator`, `meridian server --spanner-listen`, or Google's emulator. The
command creates the instance `projects/bench/instances/bench` with two databases, which stay.

  create          a database with 530 statements: 265 tables, each with an index
  read            strong reads of one row each
  transaction     reads a row, and writes it; each client has a row of its own

Aborted transactions are repeated after a short pause, and their time counts.

Examples:
  meridian bench spanner --connect localhost:9010";

pub const ENDURE: &str = "\
Clients move units between sixteen accounts, and another client reads all accounts, until the
process is killed; it never ends by itself. Kill it with `kill -9` at any moment, and start it again
with the same universe and journal, as often as you like. It prints the line `ready` when the
clients have started.

With --finish, no clients run. The command waits until no transaction holds locks or is prepared,
reads all accounts, and converts the journal to a history.

Examples:
  timeout -s KILL 20 meridian bench endure --data ./u --replicas 3 journal
  timeout -s KILL 20 meridian bench endure --data ./u journal
  meridian bench endure --data ./u journal --finish h.jsonl && meridian check history h.jsonl

The exit code is 1 when locks remain, or the sum of the accounts is wrong.";
