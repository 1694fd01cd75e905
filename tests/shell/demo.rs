//! The shell command that `jettra-server demo` prints, for each way the programs can be installed.

use std::path::Path;
use std::process::Stdio;

use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Child;

use crate::common::{SECOND, free_ports, process, program};

/// A folder on the programs' file system, so that they can be linked into it. Its name needs quoting in a command.
fn scratch() -> TempDir {
    tempfile::Builder::new().prefix("it's a demo").tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap()
}

fn install(program: impl AsRef<Path>, folder: &Path) {
    std::fs::create_dir_all(folder).unwrap();
    std::fs::hard_link(&program, folder.join(program.as_ref().file_name().unwrap())).unwrap();
}

struct Demo {
    process: Child,
    welcome: String,
    _data: TempDir,
}

impl Demo {
    /// Starts the server in `folder` with `path` as the only folder on `PATH`.
    async fn start(folder: &Path, path: &Path) -> Self {
        let data = tempfile::tempdir().unwrap();
        let mut command = process::async_command(folder.join("jettra-server"));
        command.args(["demo", "--nodes", "1", "--port", &free_ports(1).to_string()]);
        command.env("PATH", path).env("TMPDIR", data.path());
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let mut welcome = String::new();
        while !welcome.contains("Ctrl-C") {
            let line = tokio::time::timeout(90 * SECOND, lines.next_line()).await.expect("the demo starts");
            welcome += &(line.unwrap().expect("the demo prints its welcome") + "\n");
        }
        assert_eq!(welcome.contains("unoptimized"), cfg!(debug_assertions), "{welcome}");
        Self { process, welcome, _data: data }
    }

    fn shell_command(&self) -> &str {
        self.welcome.lines().find_map(|line| line.strip_prefix("shell   ")).expect(&self.welcome)
    }

    async fn assert_command_lists_nodes(&self, path: &Path) {
        let mut sh = process::async_command("/bin/sh");
        let output = process::output(sh.args(["-c", self.shell_command()]).env("PATH", path).current_dir("/")).await;
        assert!(output.status.success() && String::from_utf8_lossy(&output.stdout).contains("node1"), "{output:?}");
    }

    async fn stop(mut self) {
        let pid = nix::unistd::Pid::from_raw(self.process.id().unwrap().try_into().unwrap());
        nix::sys::signal::kill(pid, nix::sys::signal::SIGTERM).unwrap();
        assert!(
            tokio::time::timeout(process::EXIT_LIMIT, self.process.wait())
                .await
                .expect("the demo exits")
                .unwrap()
                .success()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_command_runs_an_installed_shell() {
    let dir = scratch();
    let [both, server, shell, empty] = ["both", "server", "shell", "empty"].map(|name| dir.path().join(name));
    for folder in [&both, &server] {
        install(program(), folder);
    }
    for folder in [&both, &shell] {
        install(crate::common::shell_program(), folder);
    }
    for (folder, path, by_name) in
        [(&both, &empty, false), (&both, &both, true), (&both, &shell, false), (&server, &shell, true)]
    {
        let demo = Demo::start(folder, path).await;
        assert_eq!(demo.shell_command().starts_with("jettra-shell "), by_name, "{}", demo.welcome);
        assert!(!demo.welcome.contains("not installed"), "{}", demo.welcome);
        demo.assert_command_lists_nodes(path).await;
        demo.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_shell_the_demo_says_how_to_get_one() {
    let dir = scratch();
    let (folder, empty) = (dir.path().join("target/release"), dir.path().join("empty"));
    install(program(), &folder);
    let demo = Demo::start(&folder, &empty).await;
    assert!(demo.welcome.contains("jettra-shell is not installed"), "{}", demo.welcome);
    demo.stop().await;

    // The same folder in a checkout.
    std::fs::create_dir(dir.path().join("jettra-shell")).unwrap();
    std::fs::write(dir.path().join("jettra-shell/Cargo.toml"), "").unwrap();
    let demo = Demo::start(&folder, &empty).await;
    let command = demo.shell_command();
    assert!(command.starts_with("cargo run --release --manifest-path '"), "{command}");
    assert!(command.contains("/Cargo.toml' --bin jettra-shell -- http://localhost:"), "{command}");
    demo.stop().await;
}
