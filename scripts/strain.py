#!/usr/bin/env python3
"""Measures a server under overload, and the cost of a continuous backup.

Usage: strain.py PATH/TO/meridian [overload] [writes] [idle]
"""

import asyncio
import json
import os
import re
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from statistics import median

from endure import Cluster, free_port

SECONDS = 8
# An answer is in time if it arrives within this many seconds.
PATIENCE = 2
QUERY = "SELECT COUNT(*) FROM t a JOIN t b ON STRPOS(a.s, b.s) > 0 WHERE a.id <= 100 AND b.id <= 500"


def sql(cluster: Cluster, text: str) -> str:
    ended = cluster.run("sql", cluster.connect, "-e", text)
    if ended.returncode:
        sys.exit(ended.stderr)
    return ended.stdout


def fill(cluster: Cluster, first: int, last: int) -> None:
    sql(cluster, "CREATE TABLE IF NOT EXISTS t (id INT64, s STRING(MAX)) PRIMARY KEY (id)")
    for start in range(first, last + 1, 50_000):
        numbers = f"UNNEST(GENERATE_ARRAY({start}, {min(last, start + 49_999)})) n"
        sql(cluster, f"INSERT INTO t SELECT n, TO_HEX(SHA512(CAST(n AS STRING))) FROM {numbers}")


async def post(port: int, path: str, body: object) -> bytes:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    text = json.dumps(body)
    head = f"POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close"
    writer.write(f"{head}\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
    try:
        return await reader.read()
    finally:
        writer.close()


async def offer_queries(port: int) -> None:
    sessions = "projects/p/instances/default/databases/main/sessions"
    created = await post(port, sessions, {"session": {"multiplexed": True}})
    session = json.loads(created.split(b"\r\n\r\n")[1])["name"]

    async def ask() -> str:
        try:
            answer = await asyncio.wait_for(post(port, f"{session}:executeSql", {"sql": QUERY}), PATIENCE)
        except TimeoutError:
            return "late"
        if answer.startswith(b"HTTP/1.1 200"):
            return "in time"
        return "refused with a delay" if b"retryDelay" in answer else "failed"

    async def client(end: float) -> int:
        answers = 0
        while time.monotonic() < end:
            answers += await ask() == "in time"
        return answers

    began = time.monotonic()
    clients = [client(began + SECONDS) for _ in range(2 * (os.cpu_count() or 1))]
    peak = sum(await asyncio.gather(*clients)) / (time.monotonic() - began)
    began, tasks = time.monotonic(), []
    for number in range(int(10 * peak * SECONDS)):
        await asyncio.sleep(began + number / (10 * peak) - time.monotonic())
        tasks.append(asyncio.create_task(ask()))
    outcomes = Counter(await asyncio.gather(*tasks))
    rate = outcomes["in time"] / (time.monotonic() - began)
    print(f"overload: peak {peak:.1f}/s; at ten times that, {rate:.1f}/s in time ({rate / peak:.0%})")
    print(f"  {dict(outcomes)}")


def overload(cluster: Cluster) -> None:
    port = free_port()
    cluster.start(1, f"--spanner-listen=127.0.0.1:{port}", "--replicas=1")
    cluster.wait_until_healthy()
    fill(cluster, 1, 500)
    asyncio.run(offer_queries(port))


def writes(cluster: Cluster) -> None:
    for node in cluster.addresses:
        cluster.start(node)
    cluster.wait_until_healthy()

    def rate() -> float:
        words = ["bench", "write", cluster.connect, "--writers=16", f"--seconds={SECONDS}"]
        report = cluster.run(*words).stdout
        return float(re.findall(r"^\s*16\s+([\d.,]+)", report, re.MULTILINE)[0].replace(",", ""))

    ratios = []
    for turn in range(4):
        # The shortest interval puts several backups into each run.
        sql(cluster, f"CREATE BACKUP SCHEDULE b TO '{cluster.folder}/b{turn}' OPTIONS (every = '2s')")
        while "Z" not in sql(cluster, "SHOW BACKUP SCHEDULES").rsplit("|", 2)[1]:
            time.sleep(0.2)
        scheduled = rate()
        sql(cluster, "DROP BACKUP SCHEDULE b")
        ratios.append(scheduled / rate())
    print(f"writes with a backup: {median(ratios):.0%}; pairs: {', '.join(f'{r:.2f}' for r in ratios)}")


def idle(cluster: Cluster) -> None:
    cluster.start(1, "--replicas=1")
    cluster.wait_until_healthy()

    def busy_seconds() -> float:
        threads = Path(f"/proc/{cluster.servers[1].pid}").glob("task/*/schedstat")
        return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e9

    def interval_cost(first: int, last: int) -> float:
        fill(cluster, first, last)
        target = cluster.folder / f"b{last}"
        sql(cluster, f"CREATE BACKUP SCHEDULE b TO '{target}' OPTIONS (every = '1s')")

        def until_backups(count: int) -> None:
            while len(list(target.glob("*/*/backup.json"))) < count:
                time.sleep(0.05)

        # The median leaves out the first intervals, which scan all rows, and the fill's aftermath.
        marks = []
        for count in range(1, 2 * SECONDS + 1):
            until_backups(count)
            marks.append(busy_seconds())
        cost = median(after - before for before, after in pairwise(marks))
        sql(cluster, "DROP BACKUP SCHEDULE b")
        return cost

    small, large = interval_cost(1, 50_000), interval_cost(50_001, 500_000)
    print(f"idle interval: {small * 1e3:.1f} ms of processor time with 50,000 rows, ", end="")
    print(f"{large * 1e3:.1f} ms with 500,000 ({large / small:.2f} times)")


def main() -> None:
    binary, *names = sys.argv[1:] or sys.exit(__doc__)
    measurements: list[Callable[[Cluster], None]] = [overload, writes, idle]
    for measure in measurements:
        if not names or measure.__name__ in names:
            with tempfile.TemporaryDirectory() as folder, Cluster(Path(binary), Path(folder)) as cluster:
                measure(cluster)


if __name__ == "__main__":
    main()
