//! A real terminal for tests, made of a pseudo-terminal and an emulator that tracks the screen
//! contents.
use portable_pty::{Child, CommandBuilder, MasterPty, PtySize, native_pty_system};
use std::io::{Read, Write};
use std::num::NonZeroU16;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use vt100::Parser;

const PATIENCE: Duration = Duration::from_secs(30);

/// A program running in a terminal. It is killed when this value is dropped.
pub struct Terminal {
    child: Box<dyn Child + Send + Sync>,
    master: Box<dyn MasterPty + Send>,
    keys: Box<dyn Write + Send>,
    shown: Arc<Mutex<Shown>>,
    /// The terminal's modes before the program started.
    first_modes: String,
}

/// The program's output.
struct Shown {
    /// The screen.
    screen: Parser,
    /// Everything printed since the most recent match by [`Terminal::shows`].
    text: String,
}

impl Terminal {
    /// Runs a command in a terminal with the given number of lines and columns.
    pub fn open(command: &Command, lines: u16, columns: u16) -> Terminal {
        let size = PtySize { rows: lines, cols: columns, ..PtySize::default() };
        let pair = native_pty_system().openpty(size).expect("a pseudo-terminal");
        let mut builder = CommandBuilder::new(command.get_program());
        builder.args(command.get_args());
        builder.cwd(std::env::current_dir().expect("there is a folder"));
        builder.env("TERM", "xterm-256color");
        builder.env_remove("NO_COLOR");
        for (name, value) in command.get_envs() {
            if let Some(value) = value {
                builder.env(name, value);
            }
        }
        let first_modes = modes(pair.master.as_ref());
        let child = pair.slave.spawn_command(builder).expect("the binary runs");
        let mut output = pair.master.try_clone_reader().expect("it can be read");
        let keys = pair.master.take_writer().expect("it can be written");
        let screen = Parser::new(at_least_one(lines), at_least_one(columns), 0);
        let shown = Arc::new(Mutex::new(Shown { screen, text: String::new() }));
        let all = shown.clone();
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(count @ 1..) = output.read(&mut bytes) {
                let mut shown = all.lock().expect("no panic");
                shown.screen.process(&bytes[..count]);
                shown.text.push_str(&String::from_utf8_lossy(&bytes[..count]));
            }
        });
        Terminal { child, master: pair.master, keys, shown, first_modes }
    }

    /// Types text, as if at a keyboard.
    pub fn types(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).expect("it reads");
        self.keys.flush().expect("it reads");
    }

    /// Resizes the terminal.
    pub fn resize(&mut self, lines: u16, columns: u16) {
        let size = PtySize { rows: lines, cols: columns, ..PtySize::default() };
        self.master.resize(size).expect("it has a size");
        self.shown
            .lock()
            .expect("no panic")
            .screen
            .screen_mut()
            .set_size(at_least_one(lines), at_least_one(columns));
    }

    /// Waits until the program has printed `text`, then discards the output up to and including it.
    #[track_caller]
    pub fn shows(&self, text: &str) {
        self.until(text, |shown| {
            let found = shown.text.find(text);
            found.map(|at| drop(shown.text.drain(..at + text.len())))
        });
    }

    /// Waits until the screen contains `text`.
    #[track_caller]
    pub fn displays(&self, text: &str) {
        self.until(text, |shown| shown.screen.screen().contents().contains(text).then_some(()));
    }

    /// Waits until the whole screen equals `text`, after `simplify` was applied to both.
    #[track_caller]
    pub fn displays_like(&self, text: &str, simplify: impl Fn(&str) -> String) {
        let expected = simplify(text);
        self.until(text, |shown| {
            (simplify(&shown.screen.screen().contents()) == expected).then_some(())
        });
    }

    /// Waits until the current line has exactly `text` before the cursor.
    #[track_caller]
    pub fn waits_at(&self, text: &str) {
        self.until(text, |shown| {
            let screen = shown.screen.screen();
            let (line, column) = screen.cursor_position();
            let before = screen.contents_between(line, 0, line, column);
            (before.trim_end() == text.trim_end()).then_some(())
        });
    }

    /// Whether the modes, such as echo, differ from those before the program started.
    pub fn has_other_modes(&self) -> bool {
        modes(self.master.as_ref()) != self.first_modes
    }

    /// Waits until the terminal is back to its state before the program started, with the same
    /// modes, a visible cursor, and no bracketed paste.
    #[track_caller]
    pub fn is_restored(&self) {
        self.until("restored terminal", |shown| {
            let screen = shown.screen.screen();
            let differs =
                self.has_other_modes() || screen.hide_cursor() || screen.bracketed_paste();
            (!differs).then_some(())
        });
    }

    /// The text on the screen.
    pub fn screen(&self) -> String {
        self.shown.lock().expect("no panic").screen.screen().contents()
    }

    /// Whether the first occurrence of `text` on the screen has a non-default colour.
    #[track_caller]
    pub fn is_coloured(&self, text: &str) -> bool {
        let shown = self.shown.lock().expect("no panic");
        let screen = shown.screen.screen();
        let (_, columns) = screen.size();
        let found = screen.rows(0, columns.get()).zip(0..).find_map(|(row, line)| {
            let at = row.find(text)?;
            Some((line, row[..at].chars().count() as u16))
        });
        let (line, column) =
            found.unwrap_or_else(|| panic!("no `{text}` in:\n{}", screen.contents()));
        screen.cell(line, column).is_some_and(|cell| cell.fgcolor() != vt100::Color::Default)
    }

    /// Draws the screen as an SVG.
    pub fn picture(&self) -> String {
        let shown = self.shown.lock().expect("no panic");
        let screen = shown.screen.screen();
        let (lines, columns) = screen.size();
        let (width, height) = (columns.get() * 8 + 24, lines.get() * 18 + 20);
        let mut svg = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" font-size=\"13.3\" \
             font-family=\"monospace\">\n<rect width=\"100%\" height=\"100%\" rx=\"8\" fill=\"#1e2127\"/>\n"
        );
        for line in 0..lines.get() {
            let cells = (0..columns.get()).filter_map(|column| screen.cell(line, column));
            let cells = cells.map(|cell| (colour(cell.fgcolor()), cell.contents()));
            let cells: Vec<(&str, &str)> = cells.collect();
            let mut column = 0;
            for run in cells.chunk_by(|one, other| one.0 == other.0) {
                let text: String =
                    run.iter().map(|(_, text)| if text.is_empty() { " " } else { text }).collect();
                let (x, y, length) = (12 + column * 8, 24 + line * 18, run.len() * 8);
                column += run.len();
                if !text.trim().is_empty() {
                    let text = text.replace('&', "&amp;").replace('<', "&lt;");
                    svg.push_str(&format!(
                        "<text x=\"{x}\" y=\"{y}\" fill=\"{}\" textLength=\"{length}\" \
                         xml:space=\"preserve\">{text}</text>\n",
                        run[0].0
                    ));
                }
            }
        }
        svg + "</svg>\n"
    }

    /// Waits until the program exits, and returns its exit code.
    pub fn code(&mut self) -> u32 {
        self.child.wait().expect("it is ours to wait for").exit_code()
    }

    #[track_caller]
    fn until(&self, text: &str, mut found: impl FnMut(&mut Shown) -> Option<()>) {
        let began = Instant::now();
        loop {
            let mut shown = self.shown.lock().expect("no panic");
            if found(&mut shown).is_some() {
                return;
            }
            let screen = shown.screen.screen().contents();
            assert!(began.elapsed() < PATIENCE, "no `{text}` in:\n{screen}\n---\n{}", shown.text);
            drop(shown);
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

/// The terminal's modes (the settings that `stty` shows), formatted as text.
fn modes(terminal: &(dyn MasterPty + Send)) -> String {
    let all = terminal.get_termios().expect("a terminal has modes");
    let flags = (all.input_flags, all.output_flags, all.control_flags, all.local_flags);
    format!("{flags:?} {:?}", all.control_chars)
}

fn colour(of: vt100::Color) -> &'static str {
    match of {
        vt100::Color::Idx(2) => "#98c379",
        vt100::Color::Idx(4) => "#61afef",
        vt100::Color::Idx(6) => "#56b6c2",
        vt100::Color::Idx(8) => "#7f848e",
        _ => "#dcdfe4",
    }
}

fn at_least_one(count: u16) -> NonZeroU16 {
    NonZeroU16::new(count).unwrap_or(NonZeroU16::MIN)
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.child.kill(); // it may have exited
        let _ = self.child.wait();
    }
}
