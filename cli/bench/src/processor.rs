//! Measures the processor time of this process and of a server on the same machine.

use command::exit::Exit;
use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;
use std::{fs, io};

/// The unit of the times in `/proc`, which Linux calls `USER_HZ`.
const TICK_MS: u64 = 10;

/// Processor time in user and kernel mode, summed over all threads.
#[derive(Clone, Copy, Debug)]
pub struct ProcessorTime {
    /// The time of this process.
    pub own: Duration,
    /// The time of the server's process and its children, or `None` if no server was named.
    pub server: Option<Duration>,
}

impl ProcessorTime {
    /// Reads the time since the processes started.
    ///
    /// # Errors
    /// `/proc` does not list the process `server_pid`.
    pub fn now(server_pid: Option<u32>) -> Result<ProcessorTime, Exit> {
        let own = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime));
        let of_server = |pid| {
            time_of_family(pid).map_err(|error| {
                Exit::failed(format!("--server-pid {pid}: cannot read /proc/{pid}/stat: {error}"))
            })
        };
        let server = server_pid.map(of_server).transpose()?;
        Ok(ProcessorTime { own: own.map_err(Exit::failed)?, server })
    }

    /// Returns the time that was used after `earlier`.
    pub fn since(self, earlier: ProcessorTime) -> ProcessorTime {
        let server = self.server.zip(earlier.server).map(|(now, then)| now.saturating_sub(then));
        ProcessorTime { own: self.own.saturating_sub(earlier.own), server }
    }
}

/// Returns the time of a process and of its children, including those that have ended.
fn time_of_family(pid: u32) -> io::Result<Duration> {
    loop {
        let parent = Stat::read(pid)?;
        let names = fs::read_dir("/proc")?.flatten().map(|entry| entry.file_name());
        let processes = names.filter_map(|name| Stat::read(name.to_str()?.parse().ok()?).ok());
        let children = processes.filter(|process| process.parent == pid);
        let running: u64 = children.map(|child| child.ticks + child.ended_ticks).sum();
        // A child that ended during the search may be missing from both sums.
        if Stat::read(pid)?.ended_ticks == parent.ended_ticks {
            let ticks = parent.ticks + parent.ended_ticks + running;
            return Ok(Duration::from_millis(ticks * TICK_MS));
        }
    }
}

/// The needed fields of `/proc/PID/stat`.
#[derive(Debug, PartialEq)]
struct Stat {
    parent: u32,
    ticks: u64,
    /// The time of the children that have ended.
    ended_ticks: u64,
}

impl Stat {
    fn read(pid: u32) -> io::Result<Stat> {
        let text = fs::read_to_string(format!("/proc/{pid}/stat"))?;
        Stat::parse(&text).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    fn parse(text: &str) -> Option<Stat> {
        // Field 2 is the name of the program, which may contain spaces and parentheses.
        let fields: Vec<&str> = text.rsplit_once(')')?.1.split_whitespace().collect();
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        Some(Stat {
            parent: field(4)?.try_into().ok()?,
            ticks: field(14)? + field(15)?,
            ended_ticks: field(16)? + field(17)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fields_follow_the_name_of_the_program() {
        let text = "81 (a (b) c) S 7 81 81 0 -1 4194560 900 0 0 0 100 20 3 4 20 0 1 0";
        assert_eq!(Stat::parse(text), Some(Stat { parent: 7, ticks: 120, ended_ticks: 7 }));
        assert_eq!(Stat::parse("81 (a) S 7"), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn the_time_of_a_server_includes_its_children() {
        let parent = std::os::unix::process::parent_id();
        let now = || ProcessorTime::now(Some(parent)).expect("the parent exists");
        let before = now();
        while now().since(before).own < Duration::from_millis(10 * TICK_MS) {}
        let used = now().since(before);
        assert!(used.server >= Some(used.own / 2), "{used:?}");
        assert!(ProcessorTime::now(Some(u32::MAX)).is_err());
    }
}
