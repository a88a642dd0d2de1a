"""A plain client of PostgreSQL's protocol, and the servers that it talks to."""

import json
import os
import socket
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

SECONDS = 60
# A lock's leader and its client then often have different bounds.
BOUNDS = ["7ms", "1ms", "3ms"]
Address = str | tuple[str, int]


@dataclass(frozen=True)
class Answer:
    """The result of one message."""

    columns: str = ""
    rows: tuple[str, ...] = ()
    tag: str = ""
    error: str = ""
    status: str = "I"

    def __str__(self) -> str:
        parts = [f"ERROR {self.error}"] if self.error else [self.columns, *self.rows, self.tag]
        return " ".join(part for part in [*parts, f"[{self.status}]" * (self.status != "I")] if part)

    @property
    def has_no_row(self) -> bool:
        return bool(self.error) or self.tag.endswith(" 0")


def cells(body: bytes) -> Iterator[str]:
    at = 2
    while at < len(body):
        (length,) = struct.unpack_from("!i", body, at)
        yield "NULL" if length < 0 else body[at + 4:at + 4 + length].decode()
        at += 4 + max(length, 0)


def columns(body: bytes) -> Iterator[str]:
    rest = body[2:]
    while rest:
        name, rest = rest.split(b"\0", 1)
        yield f"{name.decode()}:{int.from_bytes(rest[6:10], 'big')}"
        rest = rest[18:]


class Connection:
    """Simple queries, without TLS and without a password."""

    def __init__(self, address: Address, database: str) -> None:
        self.socket = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
        self.socket.settimeout(SECONDS)
        self.socket.connect(address)
        self.input = self.socket.makefile("rb")
        self.id, self.message = 0, ""
        self.write(b"", struct.pack("!i", 3 << 16) + f"user\0postgres\0database\0{database}\0\0".encode())
        self.receive()

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def write(self, kind: bytes, body: bytes) -> None:
        self.socket.sendall(kind + struct.pack("!i", len(body) + 4) + body)

    def send(self, sql: str) -> None:
        self.write(b"Q", sql.encode() + b"\0")

    def receive(self) -> Answer:
        heading, rows, tag, error = "", [], "", ""
        while True:
            head = self.input.read(5)
            if len(head) < 5:
                raise ConnectionError(f"the server has closed the connection: {self.message}")
            kind, body = head[:1], self.input.read(int.from_bytes(head[1:], "big") - 4)
            if kind == b"T":
                heading = f"<{', '.join(columns(body))}>"
            elif kind == b"D":
                rows.append(f"({'|'.join(cells(body))})")
            elif kind == b"C":
                tag = body[:-1].decode()
            elif kind == b"K":
                self.id = int.from_bytes(body[:4], "big")
            elif kind == b"E":
                fields = {field[:1]: field[1:] for field in body.decode().split("\0")}
                error, self.message = fields["C"], fields["M"]
            elif kind == b"Z":
                status = body.decode()
                return Answer(error=error, status=status) if error else Answer(heading, tuple(rows), tag, "", status)

    def ask(self, sql: str) -> Answer:
        self.send(sql)
        return self.receive()

    def run(self, sql: str) -> tuple[str, ...]:
        """Returns the rows of a statement that must succeed."""
        answer = self.ask(sql)
        if answer.error:
            raise RuntimeError(f"{sql}: {answer.error} {self.message}")
        return answer.rows


def postgres() -> Address:
    """The server of with-postgres.sh."""
    return f"{os.environ['PGHOST']}/.s.PGSQL.{os.environ['PGPORT']}"


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def await_server(process: subprocess.Popen[bytes], address: Address) -> None:
    deadline = time.monotonic() + SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        try:
            connection = Connection(address, "postgres")
            connection.run("SELECT 1")
            return connection.close()
        except (OSError, RuntimeError):
            time.sleep(0.05)
    raise RuntimeError("a server has not started")


def await_balance(program: list[str], address: str) -> None:
    """A new cluster adds replicas and spreads its leaders. A leader that moves drops its locks."""
    deadline = time.monotonic() + SECONDS
    while time.monotonic() < deadline:
        status = subprocess.run([program[0], "admin", "status", "--check", "--json", f"--connect={address}"],
                                capture_output=True, check=False)
        if status.returncode == 0:
            report = json.loads(status.stdout)
            leads = [node["leads"] for node in report["nodes"]]
            if max(leads) - min(leads) <= 1 and not report["groups"]["changing"] and not report["groups"]["under_replicated"]:
                return
        time.sleep(0.2)
    raise RuntimeError("the leaders have not spread")


@contextmanager
def meridian(program: list[str], count: int) -> Iterator[list[Address]]:
    """Starts an emulator, or so many servers with different clock bounds."""
    with ExitStack() as stack:
        folder, ports = stack.enter_context(tempfile.TemporaryDirectory()), free_ports(2 * count)
        addresses: list[Address] = []
        for index in range(count):
            port, other = ports[2 * index:2 * index + 2]
            command = ["emulator", f"--host-port=127.0.0.1:{other}", "--rest-port=0"]
            if count > 1:
                command = ["server", f"--node={index + 1}", f"--data={folder}/{index}", "--http=off",
                           f"--listen=127.0.0.1:{other}", f"--clock=local:epsilon={BOUNDS[index % len(BOUNDS)]}",
                           f"--join=127.0.0.1:{ports[1]}" if index else "--init"]
            process = subprocess.Popen([*program, *command, f"--pg-listen=127.0.0.1:{port}"],
                                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            stack.callback(process.wait)
            stack.callback(process.kill)
            addresses.append(("127.0.0.1", port))
            await_server(process, addresses[-1])
        if count > 1:
            await_balance(program, f"127.0.0.1:{ports[1]}")
        yield addresses
