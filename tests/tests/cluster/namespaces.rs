//! A kernel-level network partition. Every server has its own network namespace on a shared bridge,
//! and the test disables the leader's link. Unlike the faults that servers inject themselves, this
//! fault also cuts clients off from the leader. Connections fail silently, as in a real network.

use crate::figures::fault_lasts;
use crate::nodes::{Cluster, Plan};
use crate::support::run;
use crate::verdict::{Fault, cannot, judge};
use crate::work::Load;
use std::process::Command;
use std::thread::sleep;

const PORT: u16 = 7_100;

/// Network namespaces with names such as `mPID-N`, on a shared bridge. They are removed when this
/// value is dropped.
pub struct Net {
    tag: String,
    third: u8,
    nodes: u32,
}

impl Net {
    /// Creates the namespaces. Returns `None` if root permissions or the `ip` command are missing.
    pub fn build(nodes: u32) -> Option<Net> {
        let pid = std::process::id();
        let net = Net { tag: format!("m{pid}"), third: (pid % 250) as u8, nodes };
        // If a step fails, `net` is dropped, which removes everything that was created so far.
        net.ip(&format!("link add {}b type bridge", net.tag))?;
        net.ip(&format!("address add {} dev {}b", net.place("254/24"), net.tag))?;
        net.ip(&format!("link set {}b up", net.tag))?;
        for node in 1..=nodes {
            let (space, cable) = (net.space(node), net.cable(node));
            net.ip(&format!("netns add {space}"))?;
            net.ip(&format!("link add {cable} type veth peer name eth0 netns {space}"))?;
            net.ip(&format!("link set {cable} master {}b up", net.tag))?;
            let place = net.place(&format!("{node}/24"));
            net.ip(&format!("-n {space} address add {place} dev eth0"))?;
            net.ip(&format!("-n {space} link set eth0 up"))?;
            net.ip(&format!("-n {space} link set lo up"))?;
        }
        Some(net)
    }

    /// Adds a server in its namespace.
    pub fn add(&self, cluster: &mut Cluster, node: u32) {
        cluster.add(node, Some(format!("{}:{PORT}", self.place(&node.to_string()))));
        cluster.member(node).within =
            ["ip", "netns", "exec", &self.space(node)].map(str::to_owned).to_vec();
    }

    /// Sets a server's link `up` or `down`.
    pub fn set_link(&self, node: u32, state: &str) {
        self.ip(&format!("link set {} {state}", self.cable(node))).expect("the link exists");
    }

    fn ip(&self, what: &str) -> Option<()> {
        let ended = Command::new("ip").args(what.split(' ')).output().ok()?;
        if !ended.status.success() {
            println!("ip {what}: {}", String::from_utf8_lossy(&ended.stderr).trim());
        }
        ended.status.success().then_some(())
    }

    fn place(&self, host: &str) -> String {
        format!("10.213.{}.{host}", self.third)
    }

    fn space(&self, node: u32) -> String {
        format!("{}-{node}", self.tag)
    }

    fn cable(&self, node: u32) -> String {
        format!("{}v{node}", self.tag)
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        for node in 1..=self.nodes {
            // Removing the namespace removes one end of its virtual cable, and with it the other
            // end.
            run(Command::new("ip").args(["netns", "del", &self.space(node)]));
        }
        run(Command::new("ip").args(["link", "del", &format!("{}b", self.tag)]));
    }
}

#[test]
fn the_leaders_cable_is_pulled() {
    let name = "leader's cable pulled";
    let mut cluster = Cluster::of(Plan::default());
    let Some(net) = Net::build(3) else {
        return cannot(name, "network namespaces need root, and `ip`");
    };
    (1..=3).for_each(|node| net.add(&mut cluster, node));
    cluster.found();
    let load = Load::start(&cluster);
    let leader = cluster.busiest();
    let mut fault = Fault::begins(name, "its network namespace's link down, then up");
    net.set_link(leader, "down");
    sleep(fault_lasts());
    net.set_link(leader, "up");
    fault.is_over();
    judge(&mut cluster, load, &fault);
    drop(cluster);
    drop(net);
}
