//! Writes the messages of the server.

use bytes::{BufMut, BytesMut};
use sql::postgres::{Reply, Report, Status};

/// Appends a message whose body `write` appends.
pub(super) fn message(to: &mut BytesMut, kind: u8, write: impl FnOnce(&mut BytesMut)) {
    let start = to.len() + 1;
    to.extend_from_slice(&[kind, 0, 0, 0, 0]);
    write(to);
    let length = (to.len() - start) as u32;
    to[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

/// A zero ends the text, so those inside it are left out.
pub(super) fn text(to: &mut BytesMut, text: &str) {
    text.as_bytes().split(|byte| *byte == 0).for_each(|part| to.extend_from_slice(part));
    to.extend_from_slice(&[0]);
}

pub(super) fn reply(to: &mut BytesMut, reply: &Reply<'_>) {
    let kind = match reply {
        Reply::Administered(_) => return,
        Reply::Parsed => b'1',
        Reply::Bound => b'2',
        Reply::Closed => b'3',
        Reply::Parameters(_) => b't',
        Reply::Columns(..) => b'T',
        Reply::NoColumns => b'n',
        Reply::Row(bytes) => {
            let [a, b, c, d] = (bytes.len() as u32 + 4).to_be_bytes();
            to.extend_from_slice(&[b'D', a, b, c, d]);
            return to.extend_from_slice(bytes);
        }
        Reply::Suspended => b's',
        Reply::Done(_) => b'C',
        Reply::Empty => b'I',
        Reply::CopyIn { .. } => b'G',
        Reply::CopyOut { .. } => b'H',
        Reply::CopyData(_) => b'd',
        Reply::CopyDone => b'c',
        Reply::Notice(_) => b'N',
        Reply::Error(_) => b'E',
        Reply::Setting(..) => b'S',
        Reply::Ready(_) => b'Z',
    };
    message(to, kind, |to| body(to, reply));
}

fn body(to: &mut BytesMut, reply: &Reply<'_>) {
    match *reply {
        Reply::Parameters(oids) => {
            to.put_u16(oids.len() as u16);
            oids.iter().for_each(|oid| to.put_u32(*oid));
        }
        Reply::Columns(columns, formats) => {
            to.put_u16(columns.len() as u16);
            for (index, column) in columns.iter().enumerate() {
                text(to, &column.name);
                let mut fields = [0; 18];
                let mut rest = &mut fields[..];
                rest.put_u32(column.origin.0);
                rest.put_i16(column.origin.1);
                rest.put_u32(column.type_oid);
                rest.put_i16(column.length);
                rest.put_i32(column.modifier);
                rest.put_u16(formats.is_binary(index).into());
                to.extend_from_slice(&fields);
            }
        }
        Reply::CopyData(bytes) => to.put_slice(bytes),
        Reply::Done(tag) => text(to, tag),
        Reply::CopyIn { is_binary, columns } | Reply::CopyOut { is_binary, columns } => {
            to.put_u8(is_binary.into());
            to.put_u16(columns as u16);
            (0..columns).for_each(|_| to.put_u16(is_binary.into()));
        }
        Reply::Notice(report) | Reply::Error(report) => fields(to, report),
        Reply::Setting(name, value) => [name, value].into_iter().for_each(|part| text(to, part)),
        Reply::Ready(Status::Idle) => to.put_u8(b'I'),
        Reply::Ready(Status::InTransaction) => to.put_u8(b'T'),
        Reply::Ready(Status::Failed) => to.put_u8(b'E'),
        _ => {}
    }
}

fn fields(to: &mut BytesMut, report: &Report) {
    let position = report.position.map(|position| position.to_string());
    let fields = [
        (b'S', Some(report.severity)),
        (b'V', Some(report.severity)),
        (b'C', Some(report.state.text())),
        (b'M', Some(&report.message)),
        (b'D', report.detail.as_deref()),
        (b'H', report.hint.as_deref()),
        (b'P', position.as_deref()),
        (b'W', report.context.as_deref()),
        (b's', report.schema.as_deref()),
        (b't', report.table.as_deref()),
        (b'c', report.column.as_deref()),
        (b'n', report.constraint.as_deref()),
        (b'R', report.routine),
    ];
    for (code, value) in fields.into_iter().filter_map(|(code, value)| Some((code, value?))) {
        to.put_u8(code);
        text(to, value);
    }
    to.put_u8(0);
}
