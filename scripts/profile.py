"""Runs a command under Linux's `perf`, and prints which parts use the processors of the machine.

Usage: python3 scripts/profile.py COMMAND…

All processes count, so that servers and their client appear in one profile. A part is recognised by the
name of the function that was running. Standard library only.
"""

import collections
import re
import subprocess
import sys
import tempfile

# The first pattern that matches "thread symbol library" names the part.
PARTS = [
    ("idle", r"^swapper "),
    ("kernel: network, disk, waking threads, new pages", r"\[kernel"),
    ("RocksDB: flushes and compaction", r"^rocksdb:"),
    ("copying and comparing bytes", r"mem(move|cpy|cmp|set)"),
    ("allocator", r" (_?mi_|operator (new|delete)|malloc|free )"),
    ("RocksDB: reads and writes", r"rocksdb|LZ4|XXH"),
    ("the query engine", r"\bmeridian_(engine|scalar|language)::"),
    ("gRPC and HTTP/2", r"\b(h2|hyper|hyper_util|tonic|http|tower|axum)::"),
    ("SQL, rows and the client program", r"\b(sql|tables|gateway|meridian\w*|client|csv_core)::"),
    ("transactions, Paxos and shards", r"\b(txn|paxos|spanserver|truetime)::"),
    ("messages, tasks and channels", r"\b(rpc|cluster|proto|prost|postcard|serde\w*|tokio\w*|futures\w*|crossbeam\w*)::"),
    ("other", r""),
]


def part_of(sample: str) -> str:
    return next(part for part, pattern in PARTS if re.search(pattern, sample))


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    with tempfile.NamedTemporaryFile() as data:
        record = ["perf", "record", "--quiet", "--all-cpus", "--event", "cpu-clock", "--freq", "2000"]
        subprocess.run([*record, "--output", "-", "--", "sh", "-c", '"$@" >&2', "sh", *sys.argv[1:]],
                       stdout=data, check=True)
        data.seek(0)
        script = ["perf", "script", "--input", "-", "--fields", "comm,ip,sym,dso"]
        samples = subprocess.run(script, stdin=data, capture_output=True, text=True, check=True).stdout
    counts = collections.Counter(part_of(line.strip()) for line in samples.splitlines())
    for part, _ in PARTS:
        print(f"{100 * counts[part] / counts.total():3.0f} %  {part}")


if __name__ == "__main__":
    main()
