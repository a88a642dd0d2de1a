//! `meridian check certificates`: verifies commit certificates without the database.

use ::history::certificates::file::Lines;
use ::history::certificates::{Checker, Header, Judgement, Objection};
use command::exit::Exit;
use command::output::stdout;
use indicatif::{ProgressBar, ProgressStyle};
use proto::seal::fingerprint;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Write};
use std::path::Path;
use truetime::key::Key;
use truetime::providers::read_key_file;

/// Number of bytes between progress bar updates.
const BYTES_PER_STEP: u64 = 1 << 18;

/// Checks the certificates in `file`, and describes up to `stories` cases of each flaw. `key` is the
/// file with the key that has sealed them.
///
/// # Errors
/// A file cannot be read, or a certificate is wrong.
pub fn run(file: &Path, key: Option<&Path>, stories: usize, json: bool) -> Result<(), Exit> {
    let key = key.map(read_key).transpose()?;
    let verdict = judge(file, key)?;
    let out = &mut stdout();
    if json {
        writeln!(out, "{:#}", verdict.object(stories))?;
    } else {
        verdict.print(stories, out)?;
    }
    if verdict.is_good() {
        return Ok(());
    }
    let above = if json { "" } else { "; see above" };
    Err(Exit::Failed(format!("a certificate is wrong{above}")))
}

fn read_key(path: &Path) -> Result<Key, Exit> {
    read_key_file(path).map_err(|error| Exit::failed(format!("{}: {error}", path.display())))
}

/// Reads the certificates in a file, and checks them.
fn judge(path: &Path, key: Option<Key>) -> Result<Verdict, Exit> {
    let shown = path.display();
    let unreadable = |error: io::Error| Exit::failed(format!("{shown}: {error}"));
    let file = File::open(path).map_err(unreadable)?;
    let bar = bar(file.metadata().map_err(unreadable)?.len());
    let verdict = read(BufReader::with_capacity(1 << 16, file), key, &bar);
    bar.finish_and_clear();
    verdict.map_err(|message| Exit::failed(format!("{shown}:{message}")))
}

fn read(file: impl BufRead, key: Option<Key>, bar: &ProgressBar) -> Result<Verdict, String> {
    let mut lines = Lines::open(file).map_err(|malformed| malformed.to_string())?;
    let header = lines.header().clone();
    if let Some(key) = &key
        && !header.key.is_empty()
        && header.key != fingerprint(key)
    {
        return Err(format!(
            "1: the certificates are sealed with the key {}, but --key has the key {}\nHint: pass \
             the file certificate.key in the folder of the universe {}",
            header.key,
            fingerprint(key),
            header.universe
        ));
    }
    let mut checker = Checker::new(key);
    while let Some(entry) = lines.next() {
        let entry = entry.map_err(|malformed| malformed.to_string())?;
        checker.add(lines.line(), &entry);
        if lines.bytes() >= bar.position() + BYTES_PER_STEP {
            bar.set_position(lines.bytes());
        }
    }
    bar.set_message("comparing");
    Ok(Verdict { header, judgement: checker.judge() })
}

fn bar(bytes: u64) -> ProgressBar {
    if !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:40} {bytes}/{total_bytes} {msg}");
    ProgressBar::new(bytes).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

/// The result of checking a certificate file.
struct Verdict {
    header: Header,
    judgement: Judgement,
}

impl Verdict {
    fn is_good(&self) -> bool {
        self.judgement.flaws().is_empty()
    }

    fn seals(&self) -> String {
        let counts = self.judgement.counts();
        if self.judgement.with_key() {
            return match counts.certificates {
                0 => "no certificates".into(),
                all => format!("verified with the key, {} of {all} have one", counts.sealed),
            };
        }
        "not verified: without --key, a consistent forgery is not found".into()
    }

    /// Prints the result as text.
    fn print(&self, stories: usize, out: &mut dyn Write) -> io::Result<()> {
        let counts = self.judgement.counts();
        let flaws = self.judgement.flaws();
        if !self.header.universe.is_empty() {
            writeln!(out, "universe        {}", self.header.universe)?;
        }
        write!(
            out,
            "commits         {}, {} with a certificate",
            counts.commits, counts.certificates
        )?;
        match counts.rejected {
            0 => writeln!(out)?,
            rejected => writeln!(out, ", {rejected} of them invalid on their own")?,
        }
        writeln!(out, "seals           {}", self.seals())?;
        for objection in self.judgement.objections(stories) {
            writeln!(out, "WRONG: {objection}")?;
        }
        if flaws.is_empty() {
            return writeln!(out, "{} certificates, nothing wrong", counts.certificates);
        }
        let found: Vec<String> = flaws.iter().map(|(flaw, n)| format!("{flaw} {n}")).collect();
        writeln!(out, "at fault        {}", found.join(", "))?;
        if flaws.values().any(|count| *count > stories) {
            writeln!(out, "                {stories} of each shown; --stories shows more")?;
        }
        writeln!(out, "{} certificates, WRONG", counts.certificates)
    }

    /// The result as a JSON object.
    fn object(&self, stories: usize) -> Value {
        let counts = self.judgement.counts();
        let flaws = self.judgement.flaws();
        let flaws: serde_json::Map<String, Value> =
            flaws.iter().map(|(flaw, count)| (flaw.to_string(), json!(count))).collect();
        let object = |objection: &Objection| {
            json!({
                "flaw": objection.flaw.name(),
                "rule": objection.flaw.rule(),
                "lines": objection.lines,
                "story": objection.story,
            })
        };
        json!({
            "good": self.is_good(),
            "universe": self.header.universe,
            "commits": counts.commits,
            "certificates": counts.certificates,
            "rejected": counts.rejected,
            "sealed": counts.sealed,
            "seals_verified": self.judgement.with_key(),
            "flaws": flaws,
            "stories": self.judgement.objections(stories).map(object).collect::<Vec<_>>(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ::history::certificates::{Entry, file};
    use bytes::Bytes;
    use proto::request::{Certificate, Provenance, Timing};
    use proto::{Ballot, GroupId, NodeId, TxnId};
    use truetime::{Interval, Timestamp};

    fn key(digit: &str) -> Key {
        Key::from_hex(&digit.repeat(64)).expect("64 digits")
    }

    /// Returns a commit with its certificate. The request arrived at 1,000 µs, according to a clock
    /// with an ε of 40 µs. The timestamp is 1,041 µs plus `seq`.
    fn entry(seq: u64, status: &str) -> Entry {
        let t = Timestamp::from_micros;
        let now = |at: u64| Interval::new(t(at - 40), t(at + 40));
        let mut certificate = Certificate {
            txn: TxnId { client: 0x1f, seq },
            timestamp: t(1_041 + seq),
            prepared: Vec::new(),
            arrived: now(1_000),
            waited: now(1_090 + seq),
            provenance: Provenance {
                node: NodeId(1),
                provider: "local".into(),
                status: status.into(),
            },
            group: GroupId(1),
            ballot: Ballot { round: 3, node: NodeId(1) },
            timing: Timing { epsilon_us: 40, ..Timing::default() },
            seal: Bytes::new(),
        };
        certificate.seal(&key("1"));
        Entry {
            client: 3,
            txn: certificate.txn,
            timestamp: certificate.timestamp,
            began_ns: 0,
            acknowledged_ns: 200_000,
            certificate: Some(certificate),
        }
    }

    fn judged(key: Option<Key>, entries: &[Entry]) -> Result<Verdict, String> {
        let mut text = Vec::new();
        let sealed_with = fingerprint(&super::tests::key("1"));
        let header = Header { universe: "00ab".into(), key: sealed_with, ..Header::default() };
        file::write_header(&mut text, &header).unwrap();
        entries.iter().for_each(|entry| file::write_entry(&mut text, entry).unwrap());
        read(&text[..], key, &ProgressBar::hidden())
    }

    fn printed(verdict: &Verdict) -> String {
        let mut out = Vec::new();
        verdict.print(1, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn valid_certificates_pass_and_unverified_seals_are_reported() {
        let entries = [entry(1, "synchronized"), entry(2, "holdover")];
        let verdict = judged(Some(key("1")), &entries).unwrap();
        let expected = "universe        00ab\ncommits         2, 2 with a certificate\n\
                      seals           verified with the key, 2 of 2 have one\n\
                      2 certificates, nothing wrong\n";
        assert_eq!(printed(&verdict), expected);
        assert_eq!(verdict.object(1)["seals_verified"], json!(true));
        let without = judged(None, &entries).unwrap();
        assert!(without.is_good(), "{}", printed(&without));
        assert!(printed(&without).contains("not verified: without --key"), "{}", printed(&without));
        assert_eq!(without.object(1)["seals_verified"], json!(false));
    }

    #[test]
    fn flaws_are_counted_and_named_with_their_line() {
        let entries = [entry(1, "holdover"), entry(2, "broken"), entry(3, "broken")];
        let verdict = judged(Some(key("1")), &entries).unwrap();
        let text = printed(&verdict);
        for words in [
            "3, 3 with a certificate, 2 of them invalid on their own\n",
            "WRONG: clock without a bound (T5/T6), line 3: the clock of t1f.2 had provider `local` and status `broken`",
            "at fault        clock without a bound 2\n",
            "1 of each shown",
            "3 certificates, WRONG\n",
        ] {
            assert!(text.contains(words), "no '{words}' in:\n{text}");
        }
        let object = verdict.object(9);
        assert_eq!(object["flaws"]["clock without a bound"], json!(2));
        assert_eq!(object["stories"][1]["lines"], json!([4]));
        assert_eq!((&object["good"], &object["rejected"]), (&json!(false), &json!(2)));
    }

    #[test]
    fn a_key_of_another_universe_is_refused_first() {
        let refused = judged(Some(key("2")), &[entry(1, "holdover")]).err().expect("another key");
        assert!(refused.starts_with("1: the certificates are sealed with the key "), "{refused}");
        assert!(refused.contains("Hint: pass the file certificate.key"), "{refused}");
    }

    #[test]
    fn other_files_are_refused_with_their_line() {
        let bar = ProgressBar::hidden();
        let refused = read(&b"{\"format\":\"meridian-history\",\"version\":2}\n"[..], None, &bar);
        let expected = "1: the format is meridian-history, not meridian-certificates";
        assert_eq!(refused.err().as_deref(), Some(expected));
    }
}
