//! The options for scripts, against real nodes and without a terminal.
#![cfg(unix)]

mod atomic;
mod documents;
mod effects;
mod lock_lifetime;
mod locks;
mod manual;
mod parameters;
mod pipes;
mod results;
mod signals;
mod step_gate;
mod steps;

use std::ffi::OsStr;
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdout};

use crate::common::{self, Cluster, LIMIT, Node, process};

/// The end of a process. A signal counts as 128 plus its number.
#[derive(Debug)]
struct Ended {
    code: i32,
    out: String,
    err: String,
}

impl Ended {
    #[track_caller]
    fn ok(self) -> String {
        assert_eq!(self.code, 0, "{self:?}");
        self.out
    }

    #[track_caller]
    fn fails(self, code: i32, message: &str) -> Ended {
        assert!(self.code == code && self.err.contains(message), "expected {code} and {message:?}: {self:?}");
        self
    }
}

/// A working directory, and the environment of a user whose `PATH` has the shell.
struct User {
    url: String,
    directory: tempfile::TempDir,
}

impl User {
    fn at(url: String) -> User {
        User { url, directory: tempfile::tempdir().unwrap() }
    }

    fn of_cluster(cluster: &Cluster) -> User {
        User::at(cluster.nodes.iter().map(Node::url).collect::<Vec<_>>().join(","))
    }

    fn write(&self, name: &str, content: &str) {
        std::fs::write(self.directory.path().join(name), content).unwrap();
    }

    fn start(&self, program: impl AsRef<OsStr>, arguments: &[&str]) -> Running {
        let mut command = process::async_command(program);
        command.args(arguments).current_dir(&self.directory);
        command.env("JETTRA_URL", &self.url).env("TMPDIR", self.directory.path());

        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        Running { out: BufReader::new(child.stdout.take().unwrap()), child }
    }

    /// Starts the shell with a timeout that a busy machine does not reach.
    fn shell(&self, arguments: &[&str]) -> Running {
        let timeout: &[&str] = if arguments.contains(&"--timeout") { &[] } else { &["--timeout", "30"] };
        let (subcommand, options) = arguments.split_at(usize::from(arguments[0] == "lock"));
        self.start(common::shell_program(), &[subcommand, timeout, options].concat())
    }

    async fn run(&self, arguments: &[&str]) -> Ended {
        self.shell(arguments).end().await
    }

    /// The bare result of commands in a database.
    async fn value(&self, database: &str, commands: &str) -> String {
        self.run(&["--db", database, "--format", "value", "-c", commands]).await.ok().trim_end().to_owned()
    }
}

struct Running {
    child: Child,
    out: BufReader<ChildStdout>,
}

impl Running {
    async fn send(&mut self, input: impl AsRef<[u8]>) {
        let write = self.child.stdin.as_mut().unwrap().write_all(input.as_ref());
        tokio::time::timeout(process::EXIT_LIMIT, write).await.expect("the process reads its input").unwrap();
    }

    async fn line(&mut self) -> String {
        let mut line = String::new();
        tokio::time::timeout(LIMIT, self.out.read_line(&mut line)).await.unwrap().unwrap();
        line.trim_end().to_owned()
    }

    fn signal(&self, signal: Signal) {
        common::signal(self.child.id().unwrap(), signal);
    }

    /// Sends a signal, and keeps the standard input open until the process has ended.
    async fn end_by(mut self, signal: Signal) -> Ended {
        let _input = self.child.stdin.take();
        self.signal(signal);
        self.end().await
    }

    /// Closes the standard input, and waits.
    async fn end(self) -> Ended {
        self.end_within(process::EXIT_LIMIT).await
    }

    async fn end_within(mut self, limit: Duration) -> Ended {
        let mut out = String::new();
        let both = async { tokio::join!(self.out.read_to_string(&mut out), self.child.wait_with_output()) };
        let (read, output) = tokio::time::timeout(limit, both).await.expect("the process exits");
        read.unwrap();

        let output = output.unwrap();
        let code = output.status.code().unwrap_or_else(|| 128 + output.status.signal().unwrap());
        Ended { code, out, err: String::from_utf8_lossy(&output.stderr).into_owned() }
    }
}

/// A node with the database `json` and the database `bson`, each of that model.
async fn node_with_both_models() -> (Node, User) {
    let node = Node::standalone(serde_json::json!({})).await;
    let user = User::at(node.url());
    user.run(&["-c", "create db json; create db bson --model bson"]).await.ok();
    (node, user)
}

const MODELS: [&str; 2] = ["json", "bson"];
