//! `jettra-server demo`: runs a local cluster for evaluation.
//!
//! Each node is a child process with its own directory for its `config.json`, data and log. Its standard input is a
//! pipe from the demo, and it stops when that pipe closes. No node therefore outlives the demo, even if the demo is killed.

mod registration;
mod shell;
mod site;

use std::fmt::Write as _;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use futures_util::future::select_all;
use futures_util::{FutureExt, future::join_all};
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::timeout;

use crate::cli::args::DemoArgs;
use crate::sys::fatal::shell_word;
use crate::sys::signals::Signals;
use crate::sys::stdio;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use registration::MemberInfo;
use site::{NodeSite, Site};

/// The time limit for all nodes to start and join the cluster.
const START_LIMIT: Duration = Duration::from_secs(60);

/// The time limit for the nodes to stop. It exceeds the 5 s that a node's shutdown may take.
const STOP_LIMIT: Duration = Duration::from_secs(6);

/// The polling interval while the cluster starts.
const POLL: Duration = Duration::from_millis(50);

/// The reason why the demo failed. It displays as a message that says what to do.
#[derive(Debug, thiserror::Error)]
enum DemoError {
    /// The demo cannot start with these arguments.
    #[error("{0}")]
    Refused(String),
    /// It started and failed.
    #[error("{0}")]
    Failed(String),
    /// A signal arrived during startup.
    #[error("stopped before every node was up")]
    Interrupted,
}

/// The child process of one node.
struct RunningNode {
    site: NodeSite,
    child: Child,
    /// The node's standard input; closing it stops the node. It is taken out of `child`, whose `wait` would close it.
    pipe: Option<ChildStdin>,
}

/// Runs the demo until Ctrl-C, SIGTERM or the exit of its last node. Returns the process exit code.
pub async fn run(args: DemoArgs) -> u8 {
    match start_and_watch(args).await {
        Ok(code) => code,
        Err(error) => {
            stdio::complain(format_args!("jettra-server demo: {error}"));
            match error {
                DemoError::Refused(_) => 2,
                DemoError::Failed(_) => 1,
                DemoError::Interrupted => 0,
            }
        }
    }
}

async fn start_and_watch(args: DemoArgs) -> Result<u8, DemoError> {
    let mut signals =
        Signals::listen().map_err(|error| DemoError::Failed(format!("cannot listen for signals: {error}")))?;
    // `site` is dropped after `nodes`, so a temporary directory is removed only after they have exited.
    let site = Site::prepare(&args)?;
    let mut nodes = Vec::new();
    for node in &site.nodes {
        let mut child = spawn(node)?;
        nodes.push(RunningNode { site: node.clone(), pipe: child.stdin.take(), child });
    }

    let up = tokio::select! {
        up = bring_up(&mut nodes, site.ca.as_deref()) => up,
        _ = signals.next() => Err(DemoError::Interrupted),
    };
    let outcome = match up {
        Ok(members) => {
            crate::sys::stdio::say!("{}", welcome(&site, &members));
            Ok(watch(&mut nodes, &mut signals).await)
        }
        Err(error) => Err(error),
    };
    stop(nodes, &mut signals).await;
    outcome
}

/// Starts a node in its own process group, so that Ctrl-C reaches only the demo, which then stops the nodes.
fn spawn(site: &NodeSite) -> Result<Child, DemoError> {
    let failed =
        |what: &str, error: std::io::Error| DemoError::Failed(format!("cannot {what} for {}: {error}", site.id));
    let program = std::env::current_exe().map_err(|error| failed("find this program", error))?;
    let log = site.open_log().map_err(|error| failed("write the log", error))?;
    let mut command = Command::new(program);
    command.arg("run").arg("--config").arg(site.config_path()).arg("--exit-with-stdin");
    // The nodes inherit shared settings from the environment, but not the settings that must differ between them.
    for name in site::PER_NODE_ENV {
        command.env_remove(name);
    }
    command
        .env("JETTRA_MONGO_PORT", site.mongo_port.to_string())
        .stdin(Stdio::piped())
        .stdout(log.try_clone().map_err(|error| failed("write the log", error))?)
        .stderr(log)
        .kill_on_drop(true);
    #[cfg(unix)]
    command.process_group(0);
    command.spawn().map_err(|error| failed("start a process", error))
}

/// Waits until every node has joined the cluster. Fails if a node exits first.
async fn bring_up(nodes: &mut [RunningNode], ca: Option<&Path>) -> Result<Vec<MemberInfo>, DemoError> {
    let sites: Vec<NodeSite> = nodes.iter().map(|node| node.site.clone()).collect();
    tokio::select! {
        members = registration::join_all(&sites, ca, Instant::now() + START_LIMIT) => members,
        (place, status) = first_to_end(nodes) => {
            let site = &nodes[place].site;
            Err(DemoError::Failed(format!(
                "{} exited during startup ({status}); last lines of {}:\n{}",
                site.id, site.log_path().display(), site.log_tail(5)
            )))
        }
    }
}

/// Reports each node that exits, until a signal arrives or no node is left. Returns the process exit code.
async fn watch(nodes: &mut Vec<RunningNode>, signals: &mut Signals) -> u8 {
    let mut code = 0;
    let started = nodes.len();
    while !nodes.is_empty() {
        let (place, status) = tokio::select! {
            signal = signals.next() => {
                stdio::complain(format_args!("{signal}: stopping the demo; a second signal kills its nodes"));
                return 0;
            }
            ended = first_to_end(nodes) => ended,
        };
        let RunningNode { site, .. } = nodes.remove(place);
        let left = format!("{} of {started} nodes are still running", nodes.len());
        if status.success() {
            stdio::complain(format_args!("{} ({}) has stopped; {left}", site.id, site.url));
        } else {
            code = 1;
            let log = site.log_path();
            stdio::complain(format_args!(
                "{} ({}) has failed ({status}), see {}; {left}",
                site.id,
                site.url,
                log.display()
            ));
        }
    }
    stdio::complain("all nodes have stopped; exiting");
    code
}

async fn first_to_end(nodes: &mut [RunningNode]) -> (usize, ExitStatus) {
    let waits = nodes.iter_mut().map(|node| node.child.wait().boxed());
    match select_all(waits).await {
        (Ok(status), place, _) => (place, status),
        // Waiting for our own child should not fail. If it does, treat the child as exited.
        (Err(_), place, _) => (place, ExitStatus::default()),
    }
}

/// Asks each node to stop by closing its pipe. Kills the nodes after the time limit or another signal.
async fn stop(mut nodes: Vec<RunningNode>, signals: &mut Signals) {
    for node in &mut nodes {
        node.pipe.take();
    }
    let all_stopped = timeout(STOP_LIMIT, join_all(nodes.iter_mut().map(|node| node.child.wait())));
    let in_time = tokio::select! {
        stopped = all_stopped => stopped.is_ok(),
        _ = signals.next() => false,
    };
    if !in_time {
        for node in &mut nodes {
            if let Err(error) = node.child.kill().await {
                stdio::complain(format_args!("cannot kill {}: {error}", node.site.id));
            }
        }
    }
}

const UNOPTIMIZED_NOTICE: &str = "build   partly unoptimized; for full speed: RUSTFLAGS= cargo install --locked \
                                  --path jettra-server, and the same for jettra-shell\n";

/// Formats the table of nodes and the instructions for connecting.
fn welcome(site: &Site, members: &[MemberInfo]) -> String {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::UTF8_FULL_CONDENSED).set_header(["id", "URL", "role", "log"]);
    for node in &site.nodes {
        let role = members.iter().find(|member| member.id == node.id).map_or("", |member| &member.role);
        table.add_row([&*node.id, node.url.as_str(), role, &node.log_path().display().to_string()]);
    }
    let first = &site.nodes[0].url;
    let ca =
        site.ca.as_ref().map_or_else(String::new, |ca| format!(" --cacert {}", shell_word(&ca.display().to_string())));
    let shell = shell::command();
    let command = shell.as_deref().unwrap_or(shell::NAME);
    let mut text = format!("{table}\n\nUI      {first}/\nshell   {command}{ca} {first} -c \"federated nodes\"\n");
    if shell.is_none() {
        text.push_str("        jettra-shell is not installed: install it the same way as jettra-server\n");
    }
    let hosts: Vec<_> = site.nodes.iter().map(|node| format!("localhost:{}", node.mongo_port)).collect();
    let encoded = |path: &Path| utf8_percent_encode(&path.display().to_string(), NON_ALPHANUMERIC).to_string();
    let tls = site.ca.as_deref().map(|ca| format!("?tls=true&tlsCAFile={}", encoded(ca))).unwrap_or_default();
    writeln!(text, "MongoDB mongodb://{}/{tls}", hosts.join(",")).unwrap_or_default();
    match site.is_temporary() {
        true => text.push_str("data    in a temporary directory, removed on exit; use --dir DIR to keep it\n"),
        false => writeln!(text, "data    in {}, kept on exit", site.dir().display()).unwrap_or_default(),
    }
    if cfg!(debug_assertions) {
        text.push_str(UNOPTIMIZED_NOTICE);
    }
    text.push_str("\nCtrl-C stops all nodes.");
    text
}
