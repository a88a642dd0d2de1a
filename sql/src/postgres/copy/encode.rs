//! Writes a row in the format `text` or `csv`.

use language::postgres::parse::{CopyFormat, CopyOptions};

/// Each field comes with whether it must have quotes.
pub(super) fn line(
    to: &mut Vec<u8>,
    fields: impl Iterator<Item = (Option<String>, bool)>,
    options: &CopyOptions,
) {
    for (index, (field, is_forced)) in fields.enumerate() {
        to.extend((index > 0).then_some(options.delimiter));
        match field {
            None => to.extend(options.null.bytes()),
            Some(text) if options.format == CopyFormat::Csv => {
                quoted(to, &text, is_forced, options)
            }
            Some(text) => escaped(to, &text, options.delimiter),
        }
    }
    to.push(b'\n');
}

fn escaped(to: &mut Vec<u8>, text: &str, delimiter: u8) {
    for byte in text.bytes() {
        match byte {
            8..=13 => to.extend([b'\\', b"btnvfr"[usize::from(byte - 8)]]),
            _ if byte == b'\\' || byte == delimiter => to.extend([b'\\', byte]),
            _ => to.push(byte),
        }
    }
}

fn quoted(to: &mut Vec<u8>, text: &str, is_forced: bool, options: &CopyOptions) {
    let is_special = |byte: u8| [options.delimiter, options.quote, b'\n', b'\r'].contains(&byte);
    if !(is_forced || text == options.null || text == "\\." || text.bytes().any(is_special)) {
        return to.extend(text.bytes());
    }
    to.push(options.quote);
    for byte in text.bytes() {
        to.extend((byte == options.quote || byte == options.escape).then_some(options.escape));
        to.push(byte);
    }
    to.push(options.quote);
}
