//! Applies a log to the state that an offline tool is building, and gets past the entries that kill `apply`.
//!
//! A child process (`worker`) does the work, so that the tool survives such an entry and can name it. An entry is *fatal* if
//! two workers in a row have died on it. The search then continues behind it, so one run finds all of them. Its result may
//! be used only if the operator has named each one; an entry that can be applied is never skipped.

pub mod worker;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::Arc;

use clap::Args;

use crate::raft::offline::{self, Skips};
use crate::raft::{Suspect, trace_path};
use crate::state::State;
use crate::storage::{Options, Store};
use crate::sys::environment::{Disk as _, SystemDisk};
use crate::sys::fatal::shell_word;
use crate::sys::stdio::{complain, say};
use crate::sys::{permissions, platform};

/// The folder of the new data directory that receives the skipped entries.
pub const SKIPPED: &str = "skipped";
/// The fatal entries that one run searches for, besides those that were named.
const MAX_NEW_FATAL_ENTRIES: usize = 100;
/// The deaths in a row after which workers that never die on the same entry are given up.
const MAX_SCATTERED_DEATHS: u32 = 5;

/// The operator's consent to the loss of entries.
#[derive(Debug, Clone, Default, Args)]
pub struct SkipArgs {
    /// Record these log entries as failed, and save them in skipped/, if applying them kills the process; all other
    /// entries are kept. Without this option, the command changes nothing and names such entries
    #[arg(long, value_name = "INDEX,…", value_delimiter = ',')]
    pub skip_entry: Vec<u64>,
}

/// One replay.
pub struct Replay<'a> {
    /// The new data directory. The state is its store `state/1`.
    pub workshop: &'a Path,
    pub options: Options,
    pub log: &'a Path,
    pub consent: &'a SkipArgs,
}

/// The result of a [`Replay`].
pub struct Replayed {
    pub state: State,
    /// Why the state ends before the log does, if the cause is not a fatal entry.
    pub problem: Option<String>,
    /// The indexes of the skipped entries.
    pub skipped: BTreeSet<u64>,
}

impl Replay<'_> {
    /// Applies the entries that `state` lacks. `check` can forbid skipping the first fatal one.
    ///
    /// # Errors
    /// I/O errors; the log has a fatal entry that must not be skipped, in which case the workshop is removed.
    pub fn run(&self, state: State, check: impl FnOnce(u64) -> Result<(), String>) -> Result<Replayed, String> {
        state.durable_point().map_err(|e| e.to_string())?;
        drop(state);

        let mut skips = Skips::default();
        let problem = self.search(&mut skips)?;
        let checked = skips.entries.first().map_or(Ok(()), |first| check(*first));
        if let Err(why) = checked.and_then(|()| self.check_consent(&skips.entries)) {
            std::fs::remove_dir_all(self.workshop).map_err(|e| format!("{}: {e}", self.workshop.display()))?;
            return Err(why);
        }
        self.save(&skips)?;

        let store = Store::open(&self.workshop.join("state/1"), &self.options).map_err(|e| e.to_string())?;
        let state = State::open(Arc::new(store)).map_err(|e| e.to_string())?;
        Ok(Replayed { state, problem, skipped: skips.entries })
    }

    /// Runs workers until one ends without dying on an entry, and returns its error. Adds the fatal entries to `skips`.
    fn search(&self, skips: &mut Skips) -> Result<Option<String>, String> {
        let mut previous = None;
        let mut deaths = 0;

        while skips.entries.len() < self.consent.skip_entry.len() + MAX_NEW_FATAL_ENTRIES {
            let (output, suspect) = self.run_worker(skips).map_err(|e| format!("failed to replay the log: {e}"))?;
            let message = String::from_utf8_lossy(&output.stdout).trim().to_owned();
            let Some(Suspect { index, .. }) = suspect else {
                return match output.status.code() {
                    Some(0) => Ok(None),
                    Some(_) if !message.is_empty() => Ok(Some(message)),
                    _ => Err(format!("the replay of the log has died ({}): check the free memory", output.status)),
                };
            };
            let cause = if message.is_empty() { output.status.to_string() } else { message };
            complain(format_args!("jettra-server: the replay has died on log entry {index} ({cause})"));

            deaths += 1;
            if previous.replace(index) != Some(index) {
                if deaths < MAX_SCATTERED_DEATHS {
                    continue;
                }
                return Err("the replay of the log dies on a different entry each time: check the free memory".into());
            }

            // An entry that is fatal even when it is skipped kills the decoder.
            if !skips.entries.insert(index) && !skips.undecoded.insert(index) {
                return Err(format!("log entry {index} cannot be skipped: {}", super::recover::RESTORE_ADVICE));
            }
            previous = None;
            deaths = 0;
        }
        Ok(None)
    }

    /// Returns the output of a worker, and the entry on which it has died.
    fn run_worker(&self, skips: &Skips) -> std::io::Result<(Output, Option<Suspect>)> {
        let traced = worker::traced_log(self.workshop);
        std::fs::write(trace_path(&traced), "")?;

        let mut command = Command::new(platform::running_program());
        command.arg(worker::COMMAND).arg("--workshop").arg(self.workshop).arg("--log").arg(self.log);
        command.arg(format!("--cache-bytes={}", self.options.cache_bytes));
        command.args(skips.entries.iter().map(|index| format!("--skip={index}")));
        command.args(skips.undecoded.iter().map(|index| format!("--undecoded={index}")));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;

        // The worker exits when this pipe closes, so it cannot outlive the lock on the directory for long.
        let _lifeline = child.stdin.take();
        let output = child.wait_with_output()?;

        let suspect = Suspect::of(&traced, &SystemDisk);
        std::fs::remove_file(trace_path(&traced))?;
        Ok((output, suspect))
    }

    /// Fails with the command that skips the `fatal` entries, unless this is that command.
    fn check_consent(&self, fatal: &BTreeSet<u64>) -> Result<(), String> {
        let unnamed = fatal.iter().filter(|index| !self.consent.skip_entry.contains(index));
        let unnamed = unnamed.map(u64::to_string).collect::<Vec<_>>().join(",");
        if unnamed.is_empty() {
            return Ok(());
        }

        let arguments = std::env::args_os().skip(1).map(|argument| shell_word(&argument.to_string_lossy()));
        Err(format!(
            "the log has entries that kill the process which applies them: {unnamed}. Nothing was changed. If another \
             member has applied them, start it and this node, which then fetches its state. Otherwise, to save them \
             to files, record them as failed and keep all other writes, run:\n  jettra-server {} --skip-entry {unnamed}",
            arguments.collect::<Vec<_>>().join(" ")
        ))
    }

    /// Writes the skipped commands to files that only their owner can read, and reports the fate of each named entry.
    fn save(&self, skips: &Skips) -> Result<(), String> {
        for index in self.consent.skip_entry.iter().filter(|index| !skips.entries.contains(index)) {
            say!("log entry {index} is not skipped, because the replay did not die on it");
        }
        let Some(first) = skips.entries.first() else { return Ok(()) };

        let mut commands = BTreeMap::new();
        offline::read_commands_from(self.log, *first, &mut commands)?;
        let folder = self.workshop.join(SKIPPED);
        let failed = |e: std::io::Error| format!("{}: {e}", folder.display());
        permissions::closed(&folder).map_err(failed)?;

        for index in &skips.entries {
            let Some(command) = commands.get(index) else {
                say!("log entry {index} is skipped; it contains no write");
                continue;
            };
            let name = format!("entry-{index}.json");
            SystemDisk.write_private(&folder.join(&name), command).map_err(failed)?;
            say!("log entry {index} is recorded as failed, and saved as {SKIPPED}/{name} in the data directory");
        }
        Ok(())
    }
}
