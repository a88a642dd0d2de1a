//! A new command for developers says "unstable" in its help, and in the page on stability.

use anyhow::Result;

use super::{help, read};

/// The subcommands that releases have, and that therefore stay.
const RELEASED: [(&str, &str); 2] = [
    (
        "sim",
        "all bank paxos membership list-append long-fork causal-reverse write-skew follower-reads \
         hot-row coordinator-crash participant-crash client-crash movedir split-merge gc placement \
         schema databases references events upgrade sql columns streams upserts sickness everything \
         plants help",
    ),
    (
        "bench",
        "transfer append write read overhead indexes databases statements streams search sustain \
         tpcc queries etcd spanner endure help",
    ),
];

#[test]
fn new_scenarios_and_benchmarks_are_unstable() -> Result<()> {
    let page = read("docs/reference/stability.md")?;
    for (command, released) in RELEASED {
        assert_eq!(unmarked(command, released, &help(command), &page), [""; 0]);
    }
    Ok(())
}

/// Returns the new subcommands in a help text that lack a mark, and the released ones that are gone.
fn unmarked(command: &str, released: &str, help: &str, page: &str) -> Vec<String> {
    let list = help.split("Commands:").nth(1).and_then(|rest| rest.split("\n\n").next());
    let entries = list.unwrap_or_default().replace("\n   ", " ");
    let entries = entries.lines().filter_map(|line| line.trim().split_once([' ', ',']));
    let mut released = Vec::from_iter(released.split(' '));
    let mut found = Vec::new();
    for (name, about) in entries {
        let is_marked =
            about.contains("unstable") && page.contains(&format!("`meridian {command} {name}`"));
        match released.iter().position(|known| *known == name) {
            Some(known) => drop(released.remove(known)),
            None => found.extend((!is_marked).then(|| name.to_owned())),
        }
    }
    found.extend(released.into_iter().map(String::from));
    found
}

#[test]
fn a_command_needs_both_marks() {
    let help = "Commands:\n  old  Run\n  a  Run\n  b  Run\n     (unstable)\n  c  Run (unstable)\n\nOptions:";
    assert_eq!(
        unmarked("sim", "old gone", help, "`meridian sim a`, `meridian sim b`"),
        ["a", "c", "gone"]
    );
}
