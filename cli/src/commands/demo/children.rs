//! The demo's child processes.
//!
//! Each server's standard input is a pipe from this process, and a server exits when that pipe
//! closes (`--until-stdin-closes`). All servers therefore exit with this process, even if it is
//! killed. Each server has its own process group, so Ctrl-C on the terminal reaches only this
//! process, which then stops the servers.

use super::plan::{Folder, Node, Plan};
use command::exit::Exit;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::io::{BufRead, BufReader};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// A process that takes longer than this to exit is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_EVERY: Duration = Duration::from_millis(10);
/// Number of lines that are shown from the end of a log.
const TAIL_LINES: usize = 12;
/// Number of bytes that are read from the end of a log.
const TAIL_BYTES: u64 = 16 << 10;

/// All server processes. Those still running are killed when the value is dropped.
#[derive(Debug, Default)]
pub struct Children(Vec<Server>);

/// One node's process.
#[derive(Debug)]
pub struct Server {
    number: u32,
    child: Child,
    log: PathBuf,
    ended: Option<ExitStatus>,
    /// The length of the log when the process started. If the folder was used before, the log
    /// begins with lines from earlier runs.
    log_begin: u64,
    /// The link to the console, which the server prints when it is ready.
    console: Arc<OnceLock<String>>,
    /// The address of its PostgreSQL port, which it prints before that link.
    postgres: Arc<OnceLock<String>>,
}

impl Server {
    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The exit status, if the process has exited.
    fn exit_status(&mut self) -> Option<ExitStatus> {
        if self.ended.is_none() {
            // Ignore the error: `try_wait` fails only if the process is not a child of this
            // process.
            self.ended = self.child.try_wait().ok().flatten();
        }
        self.ended
    }

    /// Describes how the process exited, followed by the tail of its log.
    fn describe_end(&self, status: ExitStatus) -> String {
        let ending = match (status.code(), status.signal()) {
            (Some(code), _) => format!("exit code {code}"),
            (None, Some(signal)) => format!("signal {signal}"),
            (None, None) => "unknown reason".to_owned(),
        };
        format!("n{} has ended ({ending}){}", self.number, self.tail())
    }

    /// Returns the tail of the log, indented.
    fn tail(&self) -> String {
        let length = fs::metadata(&self.log).map_or(0, |log| log.len());
        let begin = self.log_begin.max(length.saturating_sub(TAIL_BYTES));
        let text = read(&self.log, begin, TAIL_BYTES).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        let last = &lines[lines.len().saturating_sub(TAIL_LINES)..];
        if last.is_empty() {
            return "; its log is empty".to_owned();
        }
        format!("; the end of {}:\n  {}", self.log.display(), last.join("\n  "))
    }

    /// Whether the server has printed its `ready` line.
    fn is_ready(&self) -> bool {
        self.console.get().is_some()
    }

    /// The address of the server's PostgreSQL port, if it has one.
    pub fn postgres(&self) -> Option<&str> {
        self.postgres.get().map(String::as_str)
    }

    /// The link to the server's console. It is empty until the server is ready.
    pub fn console(&self) -> &str {
        self.console.get().map_or("", String::as_str)
    }
}

impl Children {
    /// Starts all servers.
    ///
    /// # Errors
    /// A process cannot be started.
    pub fn start(&mut self, plan: &Plan, folder: &Folder) -> Result<(), Exit> {
        let binary = std::env::current_exe()
            .map_err(|error| Exit::failed(format!("cannot find this program: {error}")))?;
        for node in &plan.nodes {
            let number = node.number;
            let started = start(&binary, plan, node, folder);
            let cannot = |error| Exit::failed(format!("cannot start n{number}: {error}"));
            self.0.push(started.map_err(cannot)?);
        }
        Ok(())
    }

    /// All servers, in plan order.
    pub fn all(&self) -> impl Iterator<Item = &Server> {
        self.0.iter()
    }

    /// The number of servers that are ready.
    pub fn ready(&self) -> usize {
        self.0.iter().filter(|server| server.is_ready()).count()
    }

    /// Returns an error if any server has exited.
    pub fn any_ended(&mut self) -> Option<Exit> {
        let ended = self.newly_ended();
        (!ended.is_empty()).then(|| Exit::failed(ended.join("\n")))
    }

    /// Describes the servers that have exited since the previous call.
    pub fn newly_ended(&mut self) -> Vec<String> {
        let alive = self.0.iter_mut().filter(|server| server.ended.is_none());
        alive
            .filter_map(|server| server.exit_status().map(|ending| server.describe_end(ending)))
            .collect()
    }

    /// Whether all servers have exited.
    pub fn all_ended(&mut self) -> bool {
        self.0.iter_mut().all(|server| server.exit_status().is_some())
    }

    /// Returns the error for a cluster that is not ready within the time limit. The error contains
    /// the tail of each log.
    pub fn not_serving(&self, within: Duration) -> Exit {
        let mut text = format!("the cluster does not serve after {} s", within.as_secs());
        for server in &self.0 {
            text.push_str(&format!("\nn{}{}", server.number, server.tail()));
        }
        Exit::failed(text)
    }

    /// Asks the servers to exit, and kills those that take too long.
    pub async fn stop(&mut self) {
        for server in &mut self.0 {
            drop(server.child.stdin.take());
        }
        let began = Instant::now();
        while !self.all_ended() && began.elapsed() < STOP_TIMEOUT {
            tokio::time::sleep(POLL_EVERY).await;
        }
        self.kill();
    }

    /// Kills the servers that are still running.
    pub fn kill(&mut self) {
        for server in &mut self.0 {
            if server.exit_status().is_none() {
                // Ignore the errors: `kill` and `wait` fail only if the process is not a child of
                // this process.
                let _ = server.child.kill();
                server.ended = server.child.wait().ok();
            }
        }
    }
}

impl Drop for Children {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Starts one node. Environment variables that begin with `MERIDIAN_` are removed, because they
/// could change its settings.
fn start(binary: &Path, plan: &Plan, node: &Node, folder: &Folder) -> io::Result<Server> {
    let log = folder.log(node.number);
    let out = command::private_files::append_to(&log)?;
    let log_begin = out.metadata()?.len();
    let mut command = Command::new(binary);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("MERIDIAN_") {
            command.env_remove(name);
        }
    }
    command.args(plan.delays(node)).args(flags(plan, node, folder));
    command.stdin(Stdio::piped()).stderr(out).stdout(Stdio::piped()).process_group(0);
    let mut child = command.spawn()?;
    let [console, postgres] = std::array::from_fn(|_| Arc::new(OnceLock::new()));
    // The link contains a secret, so standard output does not go to the log (U8).
    if let Some(out) = child.stdout.take() {
        let (console, postgres) = (console.clone(), postgres.clone());
        std::thread::spawn(move || {
            let mut lines = BufReader::new(out).lines().map_while(Result::ok);
            let link = lines.find_map(|line| {
                line.strip_prefix("postgres: ").map(|address| postgres.set(address.to_owned()));
                Some(line.strip_prefix("console: ")?.to_owned())
            });
            link.map(|link| console.set(link))
        });
    }
    Ok(Server { number: node.number, child, log, ended: None, log_begin, console, postgres })
}

/// Returns a node's flags. The node does not drain before it stops, because all nodes stop at the
/// same time.
fn flags(plan: &Plan, node: &Node, folder: &Folder) -> Vec<String> {
    let number = node.number.to_string();
    let data = folder.data(node.number);
    let address = node.address();
    let data = data.display().to_string();
    let mut all = vec!["server", "--until-stdin-closes"];
    all.extend(["--node", &number, "--listen", &address, "--data", &data, "--zone", &node.zone]);
    all.extend(["--clock", "local", "--http", "127.0.0.1:0", "--drain-seconds", "0"]);
    all.extend(["--console", "127.0.0.1:0"]);
    let others = plan.nodes.iter().filter(|other| other.number != node.number);
    let others = others.map(Node::address).collect::<Vec<_>>().join(",");
    if !others.is_empty() {
        all.extend(["--join", &others]);
    }
    let groups = plan.groups.to_string();
    let replicas = plan.replicas.to_string();
    if node.number == 1 {
        all.extend(["--init", "--groups", &groups, "--replicas", &replicas]);
        all.extend(plan.pg_listen.iter().flat_map(|address| ["--pg-listen", address]));
        all.extend(plan.spanner_listen.iter().flat_map(|address| ["--spanner-listen", address]));
    }
    all.into_iter().map(str::to_owned).collect()
}

/// Reads at most `bytes_max` bytes of a log, starting at offset `begin`.
fn read(path: &Path, begin: u64, bytes_max: u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(begin))?;
    let mut bytes = Vec::new();
    file.take(bytes_max).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(log: &Path, script: &str) -> Server {
        let mut command = Command::new("sh");
        command.args(["-c", script]).stdin(Stdio::piped()).process_group(0);
        let child = command.spawn().expect("there is a shell");
        let console = Arc::default();
        Server {
            number: 2,
            child,
            log: log.to_owned(),
            ended: None,
            log_begin: 4,
            console,
            postgres: Arc::default(),
        }
    }

    #[tokio::test]
    async fn children_end_when_their_standard_input_does() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("n2.log");
        let mut children = Children(vec![server(&log, "read line; exit 3")]);
        assert!(children.any_ended().is_none());
        children.stop().await;
        assert!(children.all_ended());
        assert_eq!(children.0[0].ended.and_then(|status| status.code()), Some(3));
    }

    #[test]
    fn a_process_that_does_not_end_is_killed() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("n2.log");
        let mut children = Children(vec![server(&log, "exec sleep 1000")]);
        children.kill();
        assert_eq!(children.0[0].ended.and_then(|status| status.signal()), Some(9));
    }

    #[tokio::test]
    async fn an_end_is_reported_once_with_the_end_of_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("n2.log");
        fs::write(&log, "old\nready: n2\nit fell\n").unwrap();
        let mut children = Children(vec![server(&log, "read line; exit 74")]);
        assert_eq!(children.ready(), 0);
        children.0[0].console.set("a link".into()).unwrap();
        assert_eq!(children.ready(), 1);
        drop(children.0[0].child.stdin.take());
        while children.0[0].child.try_wait().unwrap().is_none() {
            tokio::time::sleep(POLL_EVERY).await;
        }
        let messages = children.newly_ended();
        assert_eq!(messages.len(), 1);
        assert!(
            messages[0].starts_with("n2 has ended (exit code 74); the end of "),
            "{messages:?}"
        );
        assert!(messages[0].ends_with(":\n  ready: n2\n  it fell"), "{messages:?}");
        assert!(children.newly_ended().is_empty());
    }
}
