//! The section `cluster`: the machines, and the replicas and leader of each group.

use super::document::{Node, Result, Section, Value};
use super::values::duration_text;
use super::{ClockSettings, MS, Network, Quantity, SECOND, quantity};
use std::fmt;

pub const KEYS: &[&str] = &["servers", "leaders", "masters", "replicas", "oracle", "lease", "sync"];

/// The limit for servers, for clients, for masters and for groups.
pub const COUNT_MAX: usize = 100;
const REPLICAS_MAX: usize = 9;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Server,
    Client,
    Master,
}

impl Role {
    /// The word for all machines with this role.
    pub fn plural(self) -> &'static str {
        match self {
            Role::Server => "servers",
            Role::Client => "clients",
            Role::Master => "masters",
        }
    }
}

/// A server, client or time master. `Display` gives its name.
#[derive(Clone, Debug)]
pub struct Machine {
    pub role: Role,
    /// Its number among those of its role, from 1.
    pub number: u32,
    pub region: usize,
    pub clock: ClockSettings,
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let letter = match self.role {
            Role::Server => 'n',
            Role::Client => 'c',
            Role::Master => 'm',
        };
        write!(f, "{letter}{}", self.number)
    }
}

/// The servers with a replica of a group, as indexes of machines. The first one leads.
pub type Group = Vec<usize>;

pub fn machines(
    cluster: Section<'_>,
    workload: Section<'_>,
    network: &Network,
) -> Result<Vec<Machine>> {
    let mut machines = Vec::new();
    for (role, section) in
        [(Role::Server, cluster), (Role::Client, workload), (Role::Master, cluster)]
    {
        if role == Role::Client && super::workload::is_idle(workload) {
            continue;
        }
        let places = places(section.get(role.plural()), network.regions.len(), |name, at| {
            network.find(name, at)
        })?;
        let machine =
            |(number, region)| Machine { role, number, region, clock: ClockSettings::new(role) };
        machines.extend((1..).zip(places).map(machine));
    }
    Ok(machines)
}

/// Reads a list of names, a table of names and counts, or a count that takes `choices` places in
/// turn. The default is the count 3.
fn places(
    node: Option<&Node>,
    choices: usize,
    mut find: impl FnMut(&str, &Node) -> Result<usize>,
) -> Result<Vec<usize>> {
    let in_turn = |count| Ok((0..choices).cycle().take(count).collect());
    let Some(node) = node else { return in_turn(3) };
    let mut places = Vec::new();
    match &node.value {
        Value::Text(text) | Value::Bare(text) if quantity(text).is_some() => {
            return in_turn(node.count(COUNT_MAX)?);
        }
        Value::Table(entries) => {
            for entry in entries {
                for _ in 0..entry.integer(0..=COUNT_MAX as i64)? {
                    places.push(find(&entry.key, entry)?);
                }
            }
        }
        _ => {
            for item in node.items(COUNT_MAX)? {
                places.push(find(item.text()?, item)?);
            }
        }
    }
    if (1..=COUNT_MAX).contains(&places.len()) {
        return Ok(places);
    }
    Err(node.invalid(format!("there are {} {}; expected 1 to {COUNT_MAX}", places.len(), node.key)))
}

/// The indexes of the machines that a name stands for: one, a region, a role, or `all`. With a
/// `role`, they are those with that role, and there must be one.
pub fn select(
    name: &str,
    at: &Node,
    role: Option<Role>,
    network: &Network,
    machines: &[Machine],
) -> Result<Vec<usize>> {
    let has_role = |(_, machine): &(usize, &Machine)| role.is_none_or(|role| role == machine.role);
    let candidates = machines.iter().enumerate().filter(has_role);
    let is_named = |(_, machine): &(usize, &Machine)| {
        let names =
            [&*machine.to_string(), &network.regions[machine.region], machine.role.plural(), "all"]
                .map(str::to_owned);
        names.iter().any(|known| known.eq_ignore_ascii_case(name))
    };
    let selected: Vec<usize> =
        candidates.clone().filter(is_named).map(|(index, _)| index).collect();
    if !selected.is_empty() {
        return Ok(selected);
    }
    if let Some(role) =
        role.filter(|_| machines.iter().any(|it| it.to_string().eq_ignore_ascii_case(name)))
    {
        return Err(at.invalid(format!("`{name}` is not one of the {}", role.plural())));
    }
    if network.find(name, at).is_ok() {
        return Err(at.invalid(format!(
            "the region `{name}` has no {}",
            role.map_or("machines", Role::plural)
        )));
    }
    let names: Vec<String> = candidates.clone().map(|(_, machine)| machine.to_string()).collect();
    let mut groups: Vec<&str> = candidates.map(|(_, machine)| machine.role.plural()).collect();
    groups.dedup();
    groups.push("all");
    let known = network.regions.iter().chain(&names).map(String::as_str);
    Err(at.origin.unknown("region or machine", name, &known.chain(groups).collect::<Vec<_>>()))
}

/// Places the leaders as asked. Each further replica goes to the region with the fewest replicas
/// of its group, then to the server with the fewest replicas, then to the nearest.
pub fn groups(section: Section<'_>, network: &Network, machines: &[Machine]) -> Result<Vec<Group>> {
    let servers = machines.iter().filter(|machine| machine.role == Role::Server).count();
    let replicas =
        section.or("replicas", servers.min(3), |it| it.count(servers.min(REPLICAS_MAX)))?;
    let mut load = vec![0; servers];
    let leaders = places(section.get("leaders"), servers, |name, at| {
        let candidates = select(name, at, Some(Role::Server), network, machines)?;
        let leader =
            candidates.into_iter().min_by_key(|server| load[*server]).expect("one is selected");
        load[leader] += 1;
        Ok(leader)
    })?;
    load.fill(0);
    leaders.iter().for_each(|leader| load[*leader] += 1);
    let region = |server: usize| machines[server].region;
    let complete = |leader: usize| {
        let mut group = vec![leader];
        while group.len() < replicas {
            let rank = |server: &usize| {
                let beside =
                    group.iter().filter(|member| region(**member) == region(*server)).count();
                (beside, load[*server], network.delays_ns[region(leader)][region(*server)])
            };
            let next = (0..servers).filter(|server| !group.contains(server)).min_by_key(rank);
            let next = next.expect("there are no more replicas than servers");
            load[next] += 1;
            group.push(next);
        }
        group
    };
    Ok(leaders.into_iter().map(complete).collect())
}

pub fn renewal_ns(network: &Network, machines: &[Machine], sync_ns: i64) -> i64 {
    let epsilon_ns = machines.iter().filter_map(|machine| machine.clock.widest_epsilon_ns()).max();
    let sync_ns = network.most(Quantity::Sync, sync_ns as f64) as i64;
    (2 * network.longest_ns() + sync_ns + 2 * epsilon_ns.unwrap_or(0)) / MS * MS + MS
}

/// The lease. It must outlast the round that renews it (L2, L7).
pub fn lease(
    section: Section<'_>,
    network: &Network,
    machines: &[Machine],
    sync_ns: i64,
) -> Result<i64> {
    let round_ns = renewal_ns(network, machines, sync_ns);
    let lease_ns = section
        .or("lease", (4 * round_ns).max(2 * SECOND), |it| it.duration(100 * MS..=60 * SECOND))?;
    if lease_ns >= 2 * round_ns {
        return Ok(lease_ns);
    }
    Err(section.blame("lease").invalid(format!(
        "the lease is too short for these delays and this ε; it must be at least {}",
        duration_text(2 * round_ns)
    )))
}
