#!/usr/bin/env python3
"""Runs TPC-C on three servers with a continuous backup, and causes a fault each minute.

Usage: endure.py PATH/TO/meridian [--minutes 60] [--seed N]

The first server is only paused, so its memory, descriptors and threads must level off. The exit
code is 1 if they grow, if a server exits by itself, or if a check fails.
"""

import argparse
import random
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Self

SIZES = ["--customers=100", "--items=10000", "--clients=2"]
FAULT_SECONDS = 3
# A figure has levelled off if the last quarter exceeds the third by at most this factor.
GROWTH_MAX = 1.15


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


class Cluster:
    """Three servers on loopback."""

    def __init__(self, binary: Path, folder: Path) -> None:
        self.binary, self.folder = str(binary.resolve()), folder
        self.addresses = {node: f"127.0.0.1:{free_port()}" for node in (1, 2, 3)}
        self.connect = "--connect=" + ",".join(self.addresses.values())
        self.servers: dict[int, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        for node in self.servers:
            self.stop(node, signal.SIGKILL)
        for log in sorted(self.folder.glob("*.log")) if failure else []:
            print(f"the end of {log.name}:", *log.read_text().splitlines()[-20:], sep="\n")

    def start(self, node: int, *flags: str) -> None:
        role = ["--init", "--retention=2m"] if node == 1 else [f"--join={self.addresses[1]}"]
        place = [f"--node={node}", f"--listen={self.addresses[node]}", f"--data=n{node}"]
        with (self.folder / f"n{node}.log").open("ab") as log:
            self.servers[node] = subprocess.Popen(
                [self.binary, "server", "--http=off", "--until-stdin-closes", *place, *role, *flags],
                cwd=self.folder,
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
            )

    def stop(self, node: int, how: signal.Signals) -> None:
        self.servers[node].send_signal(how)
        self.servers[node].wait()

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        command = [self.binary, *words]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)

    def check(self, *words: str) -> None:
        ended = self.run(*words)
        print(ended.stdout + ended.stderr, end="", flush=True)
        if ended.returncode:
            sys.exit(f"failed: meridian {' '.join(words)}")

    def wait_until_healthy(self) -> None:
        deadline = time.monotonic() + 120
        while time.monotonic() < deadline:
            if self.run("admin", "status", "--check", self.connect).returncode == 0:
                return
            time.sleep(1)
        self.check("admin", "status", "--check", self.connect)

    def usage(self) -> tuple[int, int, int]:
        """The first server's resident MiB, descriptors and threads."""
        process = Path(f"/proc/{self.servers[1].pid}")
        pages = int((process / "statm").read_text().split()[1])
        return pages >> 8, len(list(process.glob("fd/*"))), len(list(process.glob("task/*")))


def flip_bit(folder: Path, rng: random.Random) -> None:
    """Changes one bit among the rows of the largest table file."""
    file = max(folder.glob("db/*.sst"), key=lambda file: file.stat().st_size)
    content = bytearray(file.read_bytes())
    content[rng.randrange(len(content) // 2)] ^= 1 << rng.randrange(8)
    file.write_bytes(content)


def cause_fault(cluster: Cluster, rng: random.Random) -> str:
    kind = rng.choice(["pause", "kill", "restart", "flip", "kill two"])
    if kind == "pause":
        node = rng.randint(1, 3)
        cluster.servers[node].send_signal(signal.SIGSTOP)
        time.sleep(FAULT_SECONDS)
        cluster.servers[node].send_signal(signal.SIGCONT)
        return f"pause n{node}"
    nodes = [2, 3] if kind == "kill two" else [rng.randint(2, 3)]
    for node in nodes:
        cluster.stop(node, signal.SIGTERM if kind == "restart" else signal.SIGKILL)
        if kind == "flip":
            flip_bit(cluster.folder / f"n{node}", rng)
    time.sleep(FAULT_SECONDS)
    for node in nodes:
        cluster.start(node)
    return kind if kind == "kill two" else f"{kind} n{nodes[0]}"


def endure(cluster: Cluster, minutes: int, rng: random.Random) -> list[tuple[int, int, int]]:
    """Returns the first server's usage in each minute."""
    tpcc = ["bench", "tpcc", cluster.connect, *SIZES]
    cluster.check(*tpcc, "--seconds=1")
    cluster.check("admin", "compact", cluster.connect)
    schedule = f"CREATE BACKUP SCHEDULE b TO '{cluster.folder}/backups' OPTIONS (full_every = '20m')"
    cluster.check("sql", cluster.connect, "-e", schedule)
    samples = []
    with subprocess.Popen([cluster.binary, *tpcc, f"--seconds={60 * minutes}"]) as work:
        began = time.monotonic()
        try:
            for minute in range(minutes):
                time.sleep(max(0, began + 60 * minute + 30 - time.monotonic()))
                if any(process.poll() is not None for process in [work, *cluster.servers.values()]):
                    sys.exit("a server or the workload has ended")
                samples.append(cluster.usage())
                print(f"minute {minute + 1}: {samples[-1]}, {cause_fault(cluster, rng)}", flush=True)
            # The workload's last checks read one snapshot for minutes.
            retention = "ALTER DATABASE SET OPTIONS (version_retention_period = '1h')"
            cluster.check("sql", cluster.connect, "-e", retention)
            if work.wait():
                sys.exit("the workload has failed")
        finally:
            work.kill()
    return samples


def judge(cluster: Cluster, samples: list[tuple[int, int, int]]) -> None:
    cluster.run("admin", "verify", cluster.connect)  # finds the flipped bits that no read has met
    cluster.wait_until_healthy()
    cluster.check("sql", cluster.connect, "-e", "DROP BACKUP SCHEDULE b")
    cluster.check("check", "indexes", "--database=bench-tpcc", cluster.connect)
    for node in cluster.servers:
        cluster.stop(node, signal.SIGKILL)
    cluster.check("check", "replicas", "--data=n1", "--data=n2", "--data=n3")
    cluster.check("check", "backup", "backups")
    growing = []
    for name, values in zip(["MiB", "descriptors", "threads"], zip(*samples, strict=True), strict=True):
        count = len(values)
        quarters = [median(values[count * at // 4 : count * (at + 1) // 4]) for at in range(4)]
        print(f"{name} of n1, median of each quarter: {quarters}")
        growing += [name] * (quarters[3] > GROWTH_MAX * quarters[2])
    if growing:
        sys.exit(f"still growing: {', '.join(growing)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--minutes", type=int, default=60, help="at least 4")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 16))
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}", flush=True)
    with tempfile.TemporaryDirectory() as folder, Cluster(arguments.binary, Path(folder)) as cluster:
        for node in cluster.addresses:
            cluster.start(node)
        cluster.wait_until_healthy()
        judge(cluster, endure(cluster, max(4, arguments.minutes), random.Random(arguments.seed)))


if __name__ == "__main__":
    main()
