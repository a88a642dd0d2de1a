//! The options that only tune Google's service. They are stored and shown, and have no effect.

/// Names and values, in their declared order.
pub type Options = Vec<(String, String)>;

/// Sets options. One without a value is removed.
pub(crate) fn change_options(options: &mut Options, changes: &[(String, Option<String>)]) {
    for (name, value) in changes {
        options.retain(|(earlier, _)| earlier != name);
        options.extend(value.clone().map(|value| (name.clone(), value)));
    }
}
