//! The text at the end of the help of each `meridian check` command.

pub const REPLICAS: &str = "\
Replicas that have applied the same slots of the log must have the same versions, prepared
transactions and outcomes. A replica that is behind must have the same versions up to its own
position. Log entries that two replicas have applied must be equal.

One line per replica of each group:

  applied      last slot of the log that it has applied
  applied at   timestamp of the newest write in those slots
  versions     number of rows and deletions, in the period that all replicas keep
  digest       hash of these versions; equal for equal replicas at the same slot
  verdict      the replica that it was compared with, and the result

Examples:
  meridian check replicas --data ./universe
  meridian check replicas --data ./universe && echo 'no difference'
  meridian check replicas --data n1 --data n2 --data n3        folders of stopped servers

The exit code is 1 when replicas differ. The message names the group, key and slots of the first
difference.";

pub const HISTORY: &str = "\
The file has one JSON object per line: a header, then one transaction per line, as its client saw
it. `meridian bench transfer --history FILE` writes such a file, and other programs can do so too;
docs/internals/testing.md describes the format.
The history must be strictly serializable: the committed
transactions in the order of their timestamps explain every read, and a transaction that began after
the acknowledgement of another comes after it.

Each anomaly is reported with the two or three transactions that show it:

  dirty read                    reads a value that was rolled back or never written
  lost update                   overwrites a value without having read it
  write skew                    two transactions read values that the other one then writes
  stale read                    misses a write that was acknowledged before the read began
  causal reverse                sees the second of two writes without the first
  long fork                     two readers see two writes in opposite orders
  non-repeatable snapshot       matches no single time, or changes when it is repeated
  lost write                    is acknowledged, and no later read sees it
  wrong order of timestamps     contradicts the reads, or the order of acknowledgements
  two writes at one timestamp   write the same key
  list out of order             its elements are not the appended ones in their order

In the history of a bank (`accounts` and `total` in the header), the sum of each snapshot is checked
too.

Examples:
  meridian bench transfer --data ./u --replicas 3 --seconds 10 --history h.jsonl
  meridian check history h.jsonl && echo 'no anomalies'
  meridian check history h.jsonl --stories 1 --json | jq .anomalies

  # Clock n2 gains 2 ms per second, reports an error bound of 5 ms, and does not check itself:
  meridian bench transfer --data ./wrong --replicas 3 --seconds 15 --history h.jsonl \\
    --clock simulated:epsilon=5ms --clock n2=simulated:epsilon=5ms,offset=4ms,drift=2000,evict=off
  meridian check history h.jsonl

The exit code is 1 when the history has an anomaly, or the file cannot be read.";

pub const CERTIFICATES: &str = "\
A commit certificate contains the coordinator's clock readings at the arrival of the request and at
the end of its commit wait, and the prepare timestamps of the other groups. `meridian bench transfer
--certificates FILE` records them, with the times at which each client began and was answered.
docs/reference/certificates.md describes the format and the proof.

Each certificate is checked alone: its timestamp is above every prepare timestamp and above the time
of arrival; it had passed when the wait ended; the clock was the leader's and had a bound; the parts
of the duration fit into the whole. Then all are compared: no transaction and no timestamp of a
group occurs twice, later leaders assign higher timestamps, and a transaction that was acknowledged
before another began has the lower timestamp.

The key of the universe is the file certificate.key in its folder. With this key, every changed or
forged certificate is found. Without it, only contradictions are found.

Examples:
  meridian bench transfer --data ./u --replicas 3 --certificates c.jsonl
  meridian check certificates c.jsonl
  meridian check certificates c.jsonl --key ./u/certificate.key && echo 'all sealed by ./u'
  meridian check certificates c.jsonl --json | jq .flaws

The exit code is 1 when a certificate is wrong, or the file cannot be read.";

pub const INDEXES: &str = "\
Each row must have its entry in each index, and each entry must have its row. All rows and entries
are read at one timestamp, without locks, so other programs can go on reading and writing.

Examples:
  meridian check indexes --connect db1:7100
  meridian check indexes --data ./universe --database shop

The exit code is 1 when an index differs from its table.";

pub const DATABASE: &str = "\
Each row must fit its columns, satisfy its constraints, and have the values that its generated
columns compute. Each view and function must be valid, and each change stream must record its
tables. Everything is read at one timestamp, without locks. At most 100 rows of a table are listed.

Examples:
  meridian check database --connect db1:7100
  meridian check database --data ./universe --database shop

The exit code is 1 when a row or an object is wrong.";

pub const QUERIES: &str = "\
Each seed fills three small tables and runs about forty statements on them, in a temporary
universe. Some use copies of the tables with dates, strings or floats. Seven properties are checked:

  - a query returns the rows that a naive evaluator computes from the same tables
  - the rows of p, NOT p and p IS NULL together are all rows
  - SELECT, UPDATE and DELETE with the same WHERE affect the same rows
  - each index of a table gives the same rows as its primary key
  - a function has the same values for literals, parameters and columns
  - ORDER BY sorts the rows, also after window functions with frames
  - a query with ARRAY(SELECT …) in each row returns the evaluator's rows

Each seed also writes four queries over a larger table in eight forms. All forms must give the
same answer, and read about as many rows:

  - the table becomes a WITH query or a view
  - a constant becomes a computed value, a subquery or a joined row

One more query and one change use recursion, grouping sets, pipes, upserts or spellings of other
databases. Each must equal its plain form, also when rows spill to disk.

With --postgres, each seed instead runs about thirty statements in PostgreSQL's dialect, here and on
that server. The types and the rows of the answers must be equal. The server gets only temporary
tables.

A failure prints its seed, the statement, the smallest statement that fails in the same way, and
both results.

Examples:
  meridian check queries                       run the first 200 seeds
  meridian check queries --seeds 0..100000     run many seeds
  meridian check queries --seeds 42..43        repeat one seed
  meridian check queries --postgres postgresql://postgres@localhost/postgres

The exit code is 1 when an answer is wrong, or when a form reads too many rows.";

pub const PLANS: &str = "\
Each seed fills three tables with skewed values in a temporary universe, and gives them composite,
partial and expression indexes. It runs filters, pages, joins and changes with common, rare and
absent parameters, and forces other plans on them. Three properties are checked:

  - all plans give the same answer at each isolation level, also with missing or false samples
  - the chosen plan reads at most 20 times the rows of the best one, plus 1,000
  - a statement on 100 rows takes at most twice the round trips of one on 10 rows

`agreed` counts the plans with the right answer. `slow` counts the runs without the second property.

Examples:
  meridian check plans                         run the first 20 seeds
  meridian check plans --seeds 42..43 --slow   repeat one seed, and print its slow plans

The exit code is 1 when an answer is wrong, when round trips grow, or when more than 1% of the runs on
one table are slow, or 5% of those with joins.";

pub const SCHEMAS: &str = "\
Each seed fills three small tables in a temporary universe, and draws a batch of two to eight schema
statements. The batch must end as its statements do one by one: with the same error, schema and
rows, and with indexes that match their tables. This must also hold if its process is killed after a
commit. A batch with an invalid statement must change nothing. A dump must load after each batch, and
at the moment of each kill. The schemas have views, functions, change streams and search indexes.

`agreed` counts the runs of batches, with and without a kill. `refused` counts the batches that
have failed, as they should. A failure prints its seed, the statements, and the lines that differ.

Examples:
  meridian check schemas                       run the first 200 seeds
  meridian check schemas --seeds 0..10000      run many seeds
  meridian check schemas --seeds 42..43        repeat one seed

The exit code is 1 when there is a difference.";

pub const STATEMENTS: &str = "\
Each seed makes 25 statements from valid ones: words are left out, repeated, exchanged and nested,
quotes and comments stay open, numbers and names become too large. They run over small tables in a
temporary universe. The database must answer or refuse each of them. These are faults:

  - a task panics
  - the statement runs for more than 10 seconds
  - the error names parts of the program, not of the statement
  - the session does not work afterwards

A failure prints its seed, the statement, and the shortest statement that fails in the same way. If
a statement ends the process itself, it is in the file `statement` in the folder meridian-check-…
that the process has left in the folder for temporary files.

Examples:
  meridian check statements                       run the first 200 seeds
  meridian check statements --seeds 0..100000     run many seeds
  meridian check statements --seeds 42..43        repeat one seed

The exit code is 1 when there is a fault.";

pub const VALUES: &str = "\
Each seed draws six values, many of them at the limits of their types, and twelve calls of functions
with such values. Each value goes through a temporary universe:

  - as a parameter, and as a literal
  - through a column, a primary key and an index
  - through a conversion to another type, and to a text and back

Each route must return the same value. A conversion may be refused, but then for a parameter, a
literal and a column alike. The faults of `meridian check statements` count here too.

Examples:
  meridian check values                       run the first 200 seeds
  meridian check values --seeds 0..100000     run many seeds
  meridian check values --seeds 42..43        repeat one seed

The exit code is 1 when there is a fault.";

pub const ROUND_TRIPS: &str = "\
Each seed draws two tables, an index, a view and rows in a temporary universe. Odd seeds have
PostgreSQL's dialect. Names have capitals, keywords, quotes and other scripts. Values have line ends,
backslashes, long numbers and the extremes of their types.

The database goes through dumps, exports and imports, a backup with its three restores, and salvage.
Clients read its rows and write them back: in Rust, through the Cloud Spanner API, and at the
PostgreSQL port. Each copy must have the same rows. A whole copy must also have the same schema, and
its counter must not repeat a key. Only Parquet may lose something: nanoseconds.

`agreed` counts the copies. A failure prints its seed, the schema, and the first difference of each
way.

Examples:
  meridian check round-trips                             run the first 20 seeds
  meridian check round-trips --seeds 42..43 --way dump   repeat one way of one seed

The exit code is 1 when a copy differs, or a command fails.";
