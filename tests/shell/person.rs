//! Drives the shell through a pseudoterminal.
#![cfg(unix)]

use std::process::Stdio;
use std::time::Duration;

use expectrl::session::OsSession;
use expectrl::{ControlCode, Eof, Expect, Session};
use jettra_client::testing::FakeNode;

use crate::common::process;

/// The timeout for expected output. It allows for a busy machine, and a passing test never reaches it.
pub const EXPECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The line editor turns bracketed paste on before each prompt, and off after the input.
const INPUT_BEGINS: &str = "\u{1b}[?2004h";
const INPUT_ENDS: &str = "\u{1b}[?2004l";

/// A simulated user of a shell that runs in a pseudo-terminal and has a private history file.
pub struct Person {
    pub session: OsSession,
    pub directory: tempfile::TempDir,
    _default_node: FakeNode,
}

impl Person {
    pub fn sits_down(arguments: &[&str]) -> Person {
        Person::sits_down_at(tempfile::tempdir().unwrap(), arguments)
    }

    /// Starts the shell with additional environment variables.
    pub fn with(arguments: &[&str], variables: &[(&str, &str)]) -> Person {
        Person::begins(tempfile::tempdir().unwrap(), arguments, variables)
    }

    pub fn sits_down_at(directory: tempfile::TempDir, arguments: &[&str]) -> Person {
        Person::begins(directory, arguments, &[])
    }

    fn begins(directory: tempfile::TempDir, arguments: &[&str], variables: &[(&str, &str)]) -> Person {
        // Without a URL the shell must not reach a real node on the default port.
        let default_node = FakeNode::start().unwrap();
        let config = directory.path().join("config.toml");
        let connection = format!("connection = 'test'\n[connections.test]\nurl = '{}'\n", default_node.url());
        std::fs::write(&config, connection).unwrap();
        let mut command = process::command(crate::common::shell_program());
        command.args(arguments).env("TERM", "xterm").env("JETTRA_HISTORY", directory.path().join("state/history"));
        command.env("JETTRA_SHELL_CONFIG", &config);
        command.envs(variables.iter().copied()).current_dir(&directory);

        // The session makes the terminal the input of the forked process, which must keep it.
        command.stdin(Stdio::inherit());
        let mut session = Session::spawn(command).unwrap();
        session.set_expect_timeout(Some(EXPECT_TIMEOUT));
        Person { session, directory, _default_node: default_node }
    }

    pub fn types(&mut self, text: &str) {
        self.session.send(text).unwrap();
    }

    /// Waits until the shell prints `text`, and returns the output that preceded it.
    pub fn sees(&mut self, text: &str) -> String {
        let seen = self.session.expect(text).unwrap_or_else(|error| panic!("{text:?} was not seen: {error}"));
        String::from_utf8_lossy(seen.before()).into_owned()
    }

    /// A shell that is connected and ready for [`Person::runs`], with 80 columns, no colours and no pager.
    pub fn at_prompt(url: &str, variables: &[(&str, &str)]) -> Person {
        let mut person = Person::with(&[url], &[&[("NO_COLOR", "1"), ("PAGER", "")], variables].concat());
        person.resizes(80);
        person.waits_for_prompt();
        person
    }

    pub fn resizes(&mut self, columns: u16) {
        self.session.get_process_mut().set_window_size(columns, 24).unwrap();
    }

    /// Enters a line, and returns its output.
    pub fn runs(&mut self, line: &str) -> String {
        self.types(&format!("{line}\r"));
        self.sees(INPUT_ENDS);
        self.waits_for_prompt()
    }

    /// Presses keys such as Tab, and returns the resulting line without running it.
    pub fn completes(&mut self, keys: &str) -> String {
        // Ctrl-A and `#` turn the line into a comment, which the history records.
        self.runs(&format!("{keys}\u{1}#"));
        let history = std::fs::read_to_string(self.directory.path().join("state/history")).unwrap();
        history.lines().last().unwrap()[1..].replace("\\\\", "\\")
    }

    /// Presses Ctrl-C, and returns the output up to the next prompt.
    pub fn interrupts(&mut self) -> String {
        self.session.send(ControlCode::EndOfText).unwrap();
        self.waits_for_prompt()
    }

    /// Returns the output up to the next prompt.
    pub fn waits_for_prompt(&mut self) -> String {
        self.sees(INPUT_BEGINS).replace("\r\n", "\n").trim().to_owned()
    }

    /// Exits with Ctrl-D. Wait for the prompt first: until then the terminal is in canonical mode and consumes the key.
    pub fn leaves(mut self) -> tempfile::TempDir {
        self.session.send(ControlCode::EndOfTransmission).unwrap();
        self.session.expect(Eof).unwrap();
        self.directory
    }
}
