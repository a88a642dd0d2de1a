//! The ways through files, which run the commands that a user would run.

use super::sample::Sample;
use super::{ORIGIN, Outcome, Program, UNIVERSE};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

/// Runs a program in the folder of one seed.
pub struct Commands<'c> {
    pub program: &'c Program,
    pub folder: &'c Path,
    pub sample: &'c Sample,
}

impl Commands<'_> {
    /// `words` are the first arguments, which have no blanks.
    pub fn command(&self, words: &str, more: &[&str]) -> Command {
        let mut command = Command::new(&self.program.path);
        command
            .args(&self.program.flags)
            .args(words.split(' '))
            .args(more)
            .current_dir(self.folder)
            .stdin(Stdio::null());
        command
    }

    pub fn run(&self, words: &str, more: &[&str]) -> Outcome<Vec<u8>> {
        let output = self.command(words, more).output()?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        Err(format!("`{words}` failed: {}", String::from_utf8_lossy(&output.stderr).trim()).into())
    }

    fn on(&self, database: &str, words: &str, more: &[&str]) -> Outcome<Vec<u8>> {
        self.run(&format!("{words} --data {UNIVERSE} --database {database}"), more)
    }

    pub fn dump(&self, copy: &str) -> Outcome {
        fs::write(self.folder.join("dump.sql"), self.on(ORIGIN, "dump", &[])?)?;
        self.on(copy, "sql -f dump.sql", &[]).map(drop)
    }

    pub fn dump_as_csv(&self, copy: &str) -> Outcome {
        self.on(ORIGIN, "dump --csv tables", &[])?;
        self.on(copy, "sql -f tables/schema.sql", &[])?;
        for table in &self.sample.tables {
            let file = format!("tables/{}.csv", table.name.replace('%', "%25").replace('/', "%2F"));
            self.on(copy, "import", &[&file, &format!("--table={}", table.name)])?;
        }
        Ok(())
    }

    pub fn export(&self, copy: &str, format: &str) -> Outcome {
        for table in &self.sample.tables {
            let file = format!("rows.{format}");
            fs::write(
                self.folder.join(&file),
                self.on(ORIGIN, "sql", &["--format", format, "-e", &self.sample.select(table)])?,
            )?;
            self.on(copy, "import", &[&file, &format!("--table={}", table.name)])?;
        }
        Ok(())
    }

    pub fn copy(&self, copy: &str, extension: &str) -> Outcome {
        // Without a named format, a text that looks like a formula would be refused.
        let (word, options) = match extension {
            "csv" => ("COPY", "(FORMAT csv, HEADER true)"),
            _ => ("\\copy", ""),
        };
        for table in &self.sample.tables {
            let (name, columns) = self.sample.listed(table);
            let (select, file) = (self.sample.select(table), format!("'t.{extension}' {options}"));
            self.on(ORIGIN, "sql", &["-e", &format!("{word} ({select}) to {file}")])?;
            self.on(copy, "sql", &["-e", &format!("{word} {name} ({columns}) from {file}")])?;
        }
        Ok(())
    }

    pub fn inserts(&self, copy: &str) -> Outcome {
        let mut script = Vec::new();
        for table in &self.sample.tables {
            let format = format!("\\format insert {}", self.sample.quoted(&table.name));
            script.extend(self.on(
                ORIGIN,
                "sql",
                &["-e", &format, "-e", &self.sample.select(table)],
            )?);
        }
        fs::write(self.folder.join("rows.sql"), script)?;
        self.on(copy, "sql -f rows.sql", &[]).map(drop)
    }

    /// Restores the origin or a part of it, beside itself.
    pub fn restore(&self, flags: &[&str]) -> Outcome {
        self.on(ORIGIN, "restore --from backup", flags).map(drop)
    }
}
