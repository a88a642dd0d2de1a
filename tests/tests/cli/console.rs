//! The console in a real browser. With `SCREENSHOTS=DIR`, each page is saved there, wide and narrow.

use crate::support::node::{Node, http, ready};
use crate::support::ports::free_port;
use crate::support::{Process, load_flights, meridian, repository};
use std::io::Write;
use std::process::{ChildStdin, Command, Stdio};

const SCRIPT: &str = "<script>alert(1)</script>";

/// Chromium, controlled by `scripts/check_console.py`.
struct Browser {
    /// Closing it ends the script, which closes the browser.
    commands: Option<ChildStdin>,
    process: Process,
}

impl Browser {
    /// Opens the link in a server's next line.
    fn open(server: &mut Process) -> Browser {
        let line = server.line().unwrap_or_default();
        let link = line.strip_prefix("console: ").unwrap_or_else(|| panic!("no link: {line}"));
        let mut script = Command::new(repository().join("scripts/check-reports.sh"));
        script.args(["--console", link]).args(std::env::var_os("SCREENSHOTS"));
        let mut process = Process::start(script.stdin(Stdio::piped()));
        assert_eq!(process.line().as_deref(), Some("ready"));
        Browser { commands: process.stdin(), process }
    }

    fn ask(&mut self, command: &str) -> String {
        writeln!(self.commands.as_ref().expect("it is open"), "{command}").expect("it reads");
        self.process.line().unwrap_or_default()
    }

    /// Runs one command for each line.
    #[track_caller]
    fn run(&mut self, commands: &str) {
        for command in commands.lines().map(str::trim) {
            assert_eq!(self.ask(command), "ok", "{command}");
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        self.commands = None;
        while self.process.line().is_some() {}
    }
}

#[test]
fn the_console_shows_three_servers_and_the_loss_of_one() {
    let [first, second, third] = Node::all();
    let start =
        |node: &Node, zone| ready(node.command().args(["--zone", zone, "--console=127.0.0.1:0"]));
    let mut servers = [start(&first, "west"), start(&second, "east"), start(&third, "north")];
    load_flights(["--connect", &first.address()]);
    first.until_three_voters();

    let mut browser = Browser::open(&mut servers[0]);
    browser.run(&format!(
        "open overview
        expect The cluster is healthy
        count .zone 3
        count .replica.leader 2
        check overview
        open groups
        check groups
        open query
        query CREATE TABLE `{SCRIPT}` (a INT64) PRIMARY KEY (a)
        expect invalid table name `{SCRIPT}`
        query SELECT CONCAT('<img src=x ', 'onerror=alert(2)>') AS `{SCRIPT}`
        expect {SCRIPT} <img src=x onerror=alert(2)>
        query SELECT nothing FROM flights
        expect does not exist
        query SELECT origin, carrier, COUNT(*) AS n FROM flights GROUP BY 1, 2 ORDER BY n DESC
        count .result tbody tr 30
        check query
        open tables
        expect dep_delay
        check tables
        open statements
        expect {SCRIPT}
        click GROUP BY
        count .plan 1
        check statements
        open metrics
        count path.line 3
        check metrics
        open clocks
        count .interval 3
        check clocks"
    ));
    shows_who_waits(&mut browser, &second);

    let [_first, _second, killed] = servers;
    killed.kill();
    browser.run(
        "open overview
        expect The cluster is degraded
        expect 2 of 3 servers up
        count .server.down 1
        expect meridian admin
        check degraded
        open clocks
        expect n3
        open query
        query SELECT COUNT(*) + 4000 AS n FROM airlines
        expect 4016
        plant",
    );
    assert!(browser.ask("check planted").contains("wider than the screen"));
}

/// Leaves a transaction open at a prompt, and lets another one wait for it.
fn shows_who_waits(browser: &mut Browser, node: &Node) {
    let update = "UPDATE airlines SET name = 'x' WHERE carrier = 'UA';";
    let shell = |script: &str| {
        let mut command = meridian();
        command.args(["sql", "--format=csv", "--connect", &node.address()]);
        let mut shell = Process::start(command.stdin(Stdio::piped()));
        let mut input = shell.stdin().expect("it is piped");
        writeln!(input, "{script}").expect("it reads");
        (shell, input)
    };
    let mut holder = shell("BEGIN; SELECT name FROM airlines WHERE carrier = 'UA';");
    assert_eq!(holder.0.line().as_deref(), Some("name"));
    let _waiter = shell(update);
    browser.run("open activity\nabsent No transaction is waiting\nexpect airlines\ncheck activity");
}

#[test]
fn the_console_shows_a_thousand_groups_and_asks_for_a_password() {
    let [node] = Node::all();
    let password = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(&password, "correct-horse-battery\n").expect("a temporary file");
    let mut command = meridian();
    command.args(["server", "--node=1", "--init", "--groups=1000", "--replicas=1", "--http=off"]);
    command.args(["--listen", &node.address(), "--console=127.0.0.1:0", "--admin-password-file"]);
    let mut server = ready(command.arg(password.path()).arg("--data").arg(node.folder.path()));
    Browser::open(&mut server).run(
        "sign-in admin a-wrong-password
        expect the user or the password is wrong
        check sign-in
        sign-in admin correct-horse-battery
        open overview
        expect 1,001
        check thousand
        open groups
        expect g10
        check thousand-groups
        click Sign out
        expect Password",
    );
}

#[test]
fn the_emulator_has_a_console_that_needs_its_link() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let port = free_port();
    let mut command = meridian();
    command.args(["emulator", "--host-port=127.0.0.1:0", "--rest-port=0"]);
    command.arg(format!("--console=127.0.0.1:{port}")).env("TMPDIR", folder.path());
    let mut emulator = Process::start(&mut command);
    assert_eq!(emulator.line().as_deref(), Some("Cloud Spanner emulator running."));
    let headers = ["Host: localhost", "Origin: http://localhost", "Content-Length: 0"];
    assert!(http(port, "POST /api/status", &headers).contains(" 401 "));
    Browser::open(&mut emulator).run(
        "open overview
        count .replica.leader 2
        check emulator
        open clocks
        count .interval 1
        open query
        query SELECT 6 * 700 AS n
        expect 4200",
    );
}
