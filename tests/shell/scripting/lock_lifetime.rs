//! A lock and its program end together.
#![cfg(target_os = "linux")]

use std::process::Stdio;

use expectrl::session::OsSession;
use expectrl::{ControlCode, Expect, Session};
use nix::sys::signal::Signal::{SIGKILL, SIGTERM, SIGUSR1};

use super::{User, node_with_both_models};
use crate::common::{self, LIMIT, eventually, process};
use crate::person::{EXPECT_TIMEOUT, Person};

/// The state of a process that has ended, whether or not it has been reaped.
const ENDED: char = 'Z';
const STOPPED: char = 'T';
const SLEEPING: char = 'S';

fn state(pid: u32) -> char {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    status.lines().find_map(|line| line.strip_prefix("State:\t")?.chars().next()).unwrap_or(ENDED)
}

async fn wait_for_state(pids: &[u32], expected: char) {
    eventually(LIMIT, &format!("{pids:?} have the state {expected}"), async || {
        let states: String = pids.iter().map(|pid| state(*pid)).collect();
        if states.chars().all(|state| state == expected) { Ok(()) } else { Err(states) }
    })
    .await;
}

fn pids(line: &str) -> Vec<u32> {
    line.split_whitespace().map(|pid| pid.parse().unwrap()).collect()
}

async fn is_held(user: &User) -> bool {
    !user.run(&["-c", "show locks"]).await.ok().is_empty()
}

/// An interactive bash, which has job control.
struct Terminal(OsSession);

impl Terminal {
    fn open(user: &User) -> Terminal {
        let mut command = process::command("bash");
        command.args(["--norc", "--noediting", "-i"]).current_dir(&user.directory).stdin(Stdio::inherit());
        command.env("JETTRA_URL", &user.url).env("HISTFILE", "/dev/null");

        let mut session = Session::spawn(command).unwrap();
        session.set_expect_timeout(Some(EXPECT_TIMEOUT));
        Terminal(session)
    }

    fn enter(&mut self, line: &str) {
        self.0.send_line(line).unwrap();
    }

    /// Returns the output before `text`.
    fn sees(&mut self, text: &str) -> String {
        let seen = self.0.expect(text).unwrap_or_else(|error| panic!("{text:?} was not seen: {error}"));
        String::from_utf8_lossy(seen.before()).into_owned()
    }

    /// The process ids that the program prints in angle brackets.
    fn pids(&mut self) -> Vec<u32> {
        self.sees("<");
        pids(&self.sees(">"))
    }

    fn suspend(&mut self) {
        self.0.send(ControlCode::Substitute).unwrap();
        self.sees("Stopped");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ctrl_z_stops_the_program_and_fg_ends_it_if_the_lock_is_lost() {
    let (_node, user) = node_with_both_models().await;
    user.write("job", "trap '' TSTP; sleep 600 & echo \"<$PPID $$ $!>\"; wait");
    let mut terminal = Terminal::open(&user);

    terminal.enter("jettra-shell lock --timeout 30 --period 3600 kept -- sh job");
    let processes = terminal.pids();
    for command in ["fg", "bg"] {
        terminal.suspend();
        wait_for_state(&processes, STOPPED).await;
        terminal.enter(command);
        wait_for_state(&processes, SLEEPING).await;
    }
    terminal.enter("kill %1");
    wait_for_state(&processes, ENDED).await;
    assert!(!is_held(&user).await);

    terminal.enter("jettra-shell lock --timeout 30 --period 5 lost -- sh job");
    let processes = terminal.pids();
    terminal.suspend();
    user.run(&["lock", "lost", "--", "true"]).await.ok();
    wait_for_state(&processes, STOPPED).await;

    terminal.enter("fg; echo code $?");
    terminal.sees("code 76");
    wait_for_state(&processes, ENDED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_that_reads_the_terminal_survives_ctrl_z_bg_and_fg() {
    let (_node, user) = node_with_both_models().await;
    user.write("job", "echo \"<$PPID $$>\"; for n in 1 2; do read answer; echo got-$answer; done");
    let mut terminal = Terminal::open(&user);

    terminal.enter("jettra-shell lock --timeout 30 --period 3600 job -- sh job");
    let processes = terminal.pids();
    terminal.enter("one");
    terminal.sees("got-one");
    terminal.suspend();
    wait_for_state(&processes, STOPPED).await;

    terminal.enter("bg");
    terminal.sees("used the terminal in the background");
    terminal.enter("fg; echo code $?");
    wait_for_state(&processes, SLEEPING).await;
    terminal.enter("two");
    terminal.sees("got-two");
    terminal.sees("code 0");
}

#[tokio::test(flavor = "multi_thread")]
async fn ctrl_z_does_not_freeze_a_job_that_no_shell_could_continue() {
    let (node, _) = node_with_both_models().await;
    let program = "trap 'echo continued; exit' CONT; echo started; while :; do sleep 0.1; done";
    let mut person = Person::with(&["lock", "--url", &node.url(), "job", "--", "sh", "-c", program], &[]);

    person.sees("started");
    person.session.send(ControlCode::Substitute).unwrap();
    person.sees("continued");
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_signal_the_lock_is_held_until_the_group_has_ended() {
    let (_node, user) = node_with_both_models().await;
    user.write("worker", "trap '' TERM; echo $PPID; read line; echo finished");

    for option in ["--supervise", "--no-supervise"] {
        let arguments = ["lock", option, "--period", "3600", "job", "--", "sh", "-c", "sh worker; echo done"];
        let mut holder = user.shell(&arguments);
        let first_process = pids(&holder.line().await);
        holder.signal(SIGTERM);
        wait_for_state(&first_process, ENDED).await;
        user.run(&["lock", "--wait", "0.5", "job", "--", "true"]).await.fails(75, "held by");

        assert_eq!(holder.end().await.fails(143, "").out, "finished\n");
        assert!(!is_held(&user).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lock_is_held_for_a_descendant_unless_it_is_a_daemon_or_unsupervised() {
    let (_node, user) = node_with_both_models().await;
    let daemon = "trap '' TERM; sleep 600 >/dev/null 2>&1 & trap - TERM; echo $$ $!";

    let detached = "setsid sleep 600 >/dev/null 2>&1 & echo $!";
    let left = pids(&user.run(&["lock", "job", "--", "sh", "-c", detached]).await.ok());
    wait_for_state(&left, SLEEPING).await;
    common::signal(left[0], SIGKILL);

    let left =
        pids(&user.run(&["lock", "--no-supervise", "--period", "3600", "job", "--", "sh", "-c", daemon]).await.ok());
    wait_for_state(&left[1..], SLEEPING).await;
    common::signal(left[1], SIGKILL);

    let mut holder =
        user.shell(&["lock", "--no-supervise", "--period", "5", "job", "--", "sh", "-c", &format!("{daemon}; wait")]);
    let left = pids(&holder.line().await);
    holder.end_by(SIGTERM).await.fails(143, "processes of the program remain");
    wait_for_state(&left[1..], SLEEPING).await;
    common::signal(left[1], SIGKILL);

    let mut holder = user.shell(&["lock", "job", "--", "sh", "-c", &format!("{daemon}; exit 7")]);
    let left = pids(&holder.line().await);
    wait_for_state(&left[..1], ENDED).await;
    user.run(&["lock", "--wait", "0.5", "job", "--", "true"]).await.fails(75, "held by");
    common::signal(left[1], SIGKILL);
    holder.end().await.fails(7, "");
    assert!(!is_held(&user).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_supervised_program_ends_with_a_killed_wrapper() {
    let (_node, user) = node_with_both_models().await;
    user.write("job", "trap '' TERM HUP; sleep 600 & echo \"<$$ $!>\"; wait");
    let mut terminal = Terminal::open(&user);

    // This kills the wrapper's whole process group, as job runners do.
    terminal.enter("jettra-shell lock --timeout 30 job -- sh job &");
    let processes = terminal.pids();
    terminal.enter("kill -KILL %1");
    wait_for_state(&processes, ENDED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn supervision_covers_a_descendant_in_another_process_group() {
    let (_node, user) = node_with_both_models().await;
    user.write("job", "echo $$; exec sleep 600");
    let command = "timeout 600 sh job; echo done";

    for (signal, code) in [(SIGTERM, 143), (SIGUSR1, 138)] {
        let mut holder = user.shell(&["lock", "job", "--", "sh", "-c", command]);
        let job = pids(&holder.line().await);
        holder.end_by(signal).await.fails(code, "");
        assert_eq!(state(job[0]), ENDED);
    }

    user.write("job", "echo \"<$$>\"; exec sleep 600");
    let mut terminal = Terminal::open(&user);
    terminal.enter(&format!("jettra-shell lock --timeout 30 --period 3600 job -- sh -c '{command}'"));
    let job = terminal.pids();
    terminal.suspend();
    wait_for_state(&job, STOPPED).await;
    terminal.enter("kill -KILL %1");
    wait_for_state(&job, ENDED).await;
}
