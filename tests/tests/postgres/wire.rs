//! A plain client, which shows each message of the server as a line of text.

use std::io::{BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

pub struct Wire {
    stream: BufReader<TcpStream>,
    /// The process id and the secret.
    pub key: Vec<u8>,
    /// The fields of the last error.
    pub error: Vec<String>,
}

pub fn message(kind: &str, body: &[u8]) -> Vec<u8> {
    [kind.as_bytes(), &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

pub fn query(sql: &str) -> Vec<u8> {
    message("Q", format!("{sql}\0").as_bytes())
}

pub fn parse(name: &str, sql: &str) -> Vec<u8> {
    message("P", format!("{name}\0{sql}\0\0\0").as_bytes())
}

pub fn bind(portal: &str, statement: &str, values: &[&str]) -> Vec<u8> {
    let mut body = format!("{portal}\0{statement}\0\0\0").into_bytes();
    body.extend((values.len() as u16).to_be_bytes());
    for value in values {
        body.extend([&(value.len() as u32).to_be_bytes(), value.as_bytes()].concat());
    }
    message("B", &[&body[..], &[0, 0]].concat())
}

pub fn execute(portal: &str, limit: u32) -> Vec<u8> {
    message("E", &[portal.as_bytes(), &[0], &limit.to_be_bytes()].concat())
}

pub fn sync() -> Vec<u8> {
    message("S", &[])
}

/// The messages that run a statement without a name.
pub fn unnamed(sql: &str) -> Vec<u8> {
    [parse("", sql), bind("", "", &[]), message("D", b"P\0"), execute("", 0)].concat()
}

pub fn greeting(version: u32, pairs: &str) -> Vec<u8> {
    message("", &[&version.to_be_bytes(), pairs.as_bytes(), &[0]].concat())
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn int(bytes: &mut &[u8]) -> i32 {
    i32::from_be_bytes(
        bytes.split_off(..4).and_then(|bytes| bytes.try_into().ok()).expect("four bytes"),
    )
}

impl Wire {
    /// Opens a socket, and sends nothing.
    pub fn silent(port: u16) -> Wire {
        let stream = TcpStream::connect(("127.0.0.1", port)).expect("it listens");
        stream.set_read_timeout(Some(PATIENCE)).and(stream.set_nodelay(true)).expect("options");
        Wire { stream: BufReader::new(stream), key: Vec::new(), error: Vec::new() }
    }

    pub fn connect(port: u16, database: &str) -> Wire {
        let mut wire = Wire::silent(port);
        let lines = wire.ask(&[greeting(
            3 << 16,
            &format!("user\0postgres\0database\0{database}\0TimeZone\0UTC\0"),
        )]);
        assert_eq!(lines.last().map(String::as_str), Some("ready I"), "{lines:?}");
        wire
    }

    pub fn send(&mut self, messages: &[Vec<u8>]) {
        self.stream.get_mut().write_all(&messages.concat()).expect("it is open");
    }

    pub fn stop_sending(&self) {
        self.stream.get_ref().shutdown(std::net::Shutdown::Write).expect("it is open");
    }

    /// Returns the lines until the server is ready, waits for data, or has closed the connection.
    pub fn ask(&mut self, messages: &[Vec<u8>]) -> Vec<String> {
        self.send(messages);
        let mut lines = Vec::new();
        while let Some(line) = self.line() {
            let ends = line.starts_with("ready ") || line == "G";
            lines.push(line);
            if ends {
                break;
            }
        }
        lines
    }

    /// Runs a simple query, and joins the lines of its answer, except for the columns.
    pub fn run(&mut self, sql: &str) -> String {
        Vec::from_iter(
            self.ask(&[query(sql)]).into_iter().filter(|line| !line.starts_with("columns ")),
        )
        .join("; ")
    }

    /// Runs statements that must succeed, and returns the rows of all.
    #[track_caller]
    pub fn rows(&mut self, sql: &str) -> Vec<String> {
        let lines = self.ask(&[query(sql)]);
        assert!(!lines.iter().any(|line| line.starts_with("ERROR")), "{sql}: {:?}", self.error);
        lines.iter().filter_map(|line| Some(line.strip_prefix("row ")?.to_owned())).collect()
    }

    /// Asks the server to cancel this connection's statement, and waits until it has done so.
    pub fn cancel(port: u16, key: &[u8]) {
        let request = message("", &[&80_877_102_u32.to_be_bytes(), key].concat());
        assert_eq!(Wire::silent(port).ask(&[request]), [""; 0]);
    }

    /// The next message, or `None` at the end of the connection.
    pub fn line(&mut self) -> Option<String> {
        let mut head = [0; 5];
        if let Err(error) = self.stream.read_exact(&mut head) {
            assert_ne!(error.kind(), std::io::ErrorKind::WouldBlock, "the server does not answer");
            return None;
        }
        let mut body = vec![0; int(&mut &head[1..]) as usize - 4];
        self.stream.read_exact(&mut body).expect("a whole message");
        let words = || Vec::from_iter(body.split(|byte| *byte == 0).map(text));
        let (mut rest, mut items) = (body.get(2..).unwrap_or_default(), Vec::new());
        Some(match head[0] {
            b'T' => {
                while let Some(end) = rest.iter().position(|byte| *byte == 0) {
                    items.push(format!("{}:{}", text(&rest[..end]), int(&mut &rest[end + 7..])));
                    rest = &rest[end + 19..];
                }
                format!("columns {}", items.join("|"))
            }
            b'D' => {
                while !rest.is_empty() {
                    let length = usize::try_from(int(&mut rest)).ok();
                    items.push(
                        length
                            .and_then(|length| rest.split_off(..length))
                            .map_or("NULL".into(), text),
                    );
                }
                format!("row {}", items.join("|"))
            }
            b't' => format!(
                "parameters {:?}",
                Vec::from_iter(rest.chunks(4).map(|mut oid| int(&mut oid)))
            ),
            b'E' | b'N' => {
                self.error = words();
                let field = |code| {
                    self.error.iter().find_map(|field| field.strip_prefix(code)).unwrap_or_default()
                };
                format!("{} {}", field('V'), field('C'))
            }
            b'K' => {
                self.key = body;
                "K".into()
            }
            b'C' => words().remove(0),
            b'S' => format!("set {}", words()[..2].join("=")),
            b'd' => format!("data {}", text(&body).trim_end_matches('\n')),
            b'Z' => format!("ready {}", text(&body)),
            kind => char::from(kind).into(),
        })
    }
}
