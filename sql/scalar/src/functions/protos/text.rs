//! The text form of protocol buffer messages, on one line: `name: "a" size { width: 2 }`.

use super::{BYTES, ENUM, FIXED32, FIXED64, MESSAGE, STRING, UINT64};
use super::{damaged, each, next_field, number, take};
use crate::functions::{casts, check_size, out_of_range};
use crate::{Datum, Function};
use prost::encoding::{WireType, decode_varint};
use std::collections::BTreeMap;
use tables::Result;

/// How deeply messages may nest.
const DEPTH_MAX: usize = 64;

/// `(message or array of them, name of its type, members)`. A member is a field or a value of an
/// enum: `(name of its owner, number, name, type of the field, name of that type, is repeated)`.
/// The members are sorted by owner and number.
pub static PROTO_TEXT: Function = Function::new("PROTO_TEXT", |_, of| {
    each(&of[0], &|message| {
        let mut printer = Printer { members: of[2].parts()?, text: String::new(), depth: 0 };
        printer.message(of[1].text()?, &[message.bytes()?])?;
        Ok(printer.text.trim_end().into())
    })
});

struct Member<'d> {
    name: &'d str,
    kind: i64,
    type_name: &'d str,
    is_repeated: bool,
}

struct Printer<'d> {
    members: &'d [Datum],
    text: String,
    depth: usize,
}

impl<'d> Printer<'d> {
    fn member(&self, owner: &str, number: i64) -> Option<Member<'d>> {
        let key = |member: &'d Datum| {
            let parts = member.parts().ok()?;
            parts[0].text().ok().zip(parts[1].int().ok())
        };
        let position =
            self.members.binary_search_by(|member| key(member).cmp(&Some((owner, number))));
        let parts = self.members[position.ok()?].parts().ok()?;
        Some(Member {
            name: parts[2].text().ok()?,
            kind: parts[3].int().ok()?,
            type_name: parts[4].text().ok()?,
            is_repeated: parts[5].is_true(),
        })
    }

    fn write(&mut self, words: &str) -> Result<()> {
        self.text.extend([words, " "]);
        check_size("CAST", self.text.len())
    }

    /// Writes the fields of a message by their numbers. Its `parts` are merged.
    fn message(&mut self, type_name: &str, parts: &[&[u8]]) -> Result<()> {
        let mut fields: BTreeMap<i64, Vec<(WireType, &[u8])>> = BTreeMap::new();
        for mut part in parts.iter().copied() {
            while !part.is_empty() {
                let (number, wire, value) = next_field(&mut part)?;
                fields.entry(number).or_default().push((wire, value));
            }
        }
        fields.into_iter().try_for_each(|(number, values)| match self.member(type_name, number) {
            Some(field) => self.field(&field, &values),
            None => values.into_iter().try_for_each(|value| self.unknown(number, value)),
        })
    }

    /// Writes a field that the descriptors lack, under its number.
    fn unknown(&mut self, number: i64, value: (WireType, &[u8])) -> Result<()> {
        let kind = match value.0 {
            WireType::Varint => UINT64,
            WireType::ThirtyTwoBit => FIXED32,
            WireType::SixtyFourBit => FIXED64,
            _ => BYTES,
        };
        let name = &number.to_string();
        self.field(&Member { name, kind, type_name: "", is_repeated: true }, &[value])
    }

    fn field(&mut self, field: &Member<'_>, values: &[(WireType, &[u8])]) -> Result<()> {
        let has_length = matches!(field.kind, STRING | BYTES | MESSAGE);
        let checked = values.iter().map(|(wire, bytes)| match wire {
            WireType::StartGroup => Err(out_of_range("a message with a group has no text form")),
            _ if has_length && *wire != WireType::LengthDelimited => Err(damaged()),
            _ => Ok(*bytes),
        });
        let values = checked.collect::<Result<Vec<&[u8]>>>()?;
        if field.kind == MESSAGE {
            let merged = if field.is_repeated { 1 } else { values.len() };
            return values.chunks(merged).try_for_each(|parts| self.nested(field, parts));
        }
        let overwritten = if field.is_repeated { 0 } else { values.len() - 1 };
        for mut bytes in values.into_iter().skip(overwritten) {
            if has_length {
                self.write(&format!("{}: \"{}\"", field.name, escaped(bytes, field.kind)?))?;
                continue;
            }
            // A packed field has several numbers.
            while !bytes.is_empty() {
                self.write(&format!("{}: {}", field.name, self.number(field, &mut bytes)?))?;
            }
        }
        Ok(())
    }

    fn nested(&mut self, field: &Member<'_>, parts: &[&[u8]]) -> Result<()> {
        if self.depth == DEPTH_MAX {
            return Err(out_of_range(format!("the message has more than {DEPTH_MAX} levels")));
        }
        self.write(&format!("{} {{", field.name))?;
        self.depth += 1;
        self.message(field.type_name, parts)?;
        self.depth -= 1;
        self.write("}")
    }

    fn number(&self, field: &Member<'_>, bytes: &mut &[u8]) -> Result<String> {
        Ok(match field.kind {
            UINT64 => decode_varint(bytes).map_err(|_| damaged())?.to_string(),
            FIXED64 => u64::from_le_bytes(take(bytes)?).to_string(),
            ENUM => {
                let value = number(ENUM, bytes)?.int()?;
                let known = self.member(field.type_name, value);
                known.map_or_else(|| value.to_string(), |known| known.name.to_owned())
            }
            kind => casts::text(&number(kind, bytes)?, None)?,
        })
    }
}

/// Escapes as in C. A string keeps its characters beyond ASCII.
fn escaped(bytes: &[u8], kind: i64) -> Result<String> {
    let mut text = Vec::with_capacity(bytes.len());
    for byte in bytes {
        match byte {
            b'\n' | b'\r' | b'\t' | b' '..=b'~' => text.extend(byte.escape_ascii()),
            0x80.. if kind == STRING => text.push(*byte),
            _ => text.extend(format!("\\{byte:03o}").bytes()),
        }
    }
    String::from_utf8(text).map_err(|_| damaged())
}
