//! The commands of SQLite's and DuckDB's shells, which begin with a dot.

use super::commands::unquoted;

/// Returns the shell's own command for a command with a dot. Other commands stay as they are.
/// Returns `None` if the command asks for what is always so.
///
/// # Errors
/// The shell has no such command.
pub fn translate(text: String) -> Result<Option<String>, String> {
    let Some(line) = text.trim_end_matches(';').strip_prefix('.') else { return Ok(Some(text)) };
    let (name, argument) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let argument = argument.trim();
    let pattern = unquoted(argument).replace('%', "*");
    Ok(Some(match (name, argument) {
        ("tables" | "table", "") => "\\dt".into(),
        ("tables" | "table", _) => format!("\\dt {pattern}*"),
        ("schema" | "fullschema", _) => {
            format!("\\schema {}", pattern.trim_start_matches("--indent"))
        }
        ("indexes" | "indices", _) => format!("\\di {pattern}"),
        ("databases", _) => "\\l".into(),
        ("help", _) => "\\?".into(),
        ("quit" | "exit" | "q", "") => "\\q".into(),
        ("read", _) => format!("\\i {argument}"),
        ("output", "stdout") => "\\o".into(),
        ("output", _) => format!("\\o {argument}"),
        ("print", _) => format!("\\echo {argument}"),
        ("headers" | "header", "on") => return Ok(None),
        ("timer", _) => format!("\\timing {argument}"),
        ("nullvalue", _) => format!("\\null {argument}"),
        ("mode", "line") => "\\x on".into(),
        ("mode", "box" | "duckbox" | "column") => ".mode table".into(),
        ("mode", "tabs") => ".mode tsv".into(),
        ("mode", "list") => {
            return Err(format!("there is no mode {argument}; .mode csv prints one line per row"));
        }
        ("mode", _) => format!(".mode {argument}"),
        _ => return Err(format!("unknown command .{line}; {}", instead(name))),
    }))
}

fn instead(name: &str) -> &'static str {
    match name {
        "import" => "write \\copy TABLE from FILE, with --create for a new table",
        "dump" => "meridian dump writes a database as statements",
        "open" => "meridian sql FILE opens a file, and \\c NAME another database",
        "headers" | "header" => "results always have a header",
        "shell" | "system" => "write \\! COMMAND",
        "once" => "end the statement with \\g FILE",
        _ => "\\? lists all commands",
    }
}
