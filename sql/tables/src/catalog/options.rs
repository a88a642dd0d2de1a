//! Options that are stored as texts. Most only tune Google's service, and have no effect.

/// The option of a database that names the zone of its leaders.
pub const DEFAULT_LEADER: &str = "default_leader";
/// The option of a database that makes new `serial` and identity columns bit-reversed.
pub const DEFAULT_SEQUENCE_KIND: &str = "default_sequence_kind";

/// Names and values, in their declared order.
pub type Options = Vec<(String, String)>;

/// Sets options. One without a value is removed.
pub(crate) fn change_options(options: &mut Options, changes: &[(String, Option<String>)]) {
    for (name, value) in changes {
        options.retain(|(earlier, _)| earlier != name);
        options.extend(value.clone().map(|value| (name.clone(), value)));
    }
}
