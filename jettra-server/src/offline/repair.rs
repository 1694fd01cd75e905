//! `jettra-server repair`: reports the corruption in a data directory, and repairs it if that is safe.
//!
//! Two repairs are safe. A single flipped bit in a small file is corrected, because the checksum confirms the correction.
//! A corrupt state with an intact log is set aside, because the log and the other members can rebuild it. Raft's safety
//! depends on a node's votes and acknowledged entries, so if those are corrupt, they are left unchanged, and the report
//! gives the commands with which the node can rejoin as a new member.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;

use crate::cluster::Incident;
use crate::cluster::addresses::{self, Addresses};
use crate::cluster::identity::{self, Identity};
use crate::offline::data_dir::DataDir;
use crate::offline::recover::RESTORE_ADVICE;
use crate::raft::{
    LogStore, StateStore, Survey, Suspect, mark_is_whole, mark_path, offline, state_engine, state_in_use,
};
use crate::storage::{self, EngineKind, Options};
use crate::sys::checksummed;
use crate::sys::environment::{Disk, Environment, SystemDisk};
use crate::sys::fatal::{self, Kind};
use crate::sys::plural::count_of;

/// What to repair.
#[derive(Debug, Clone, Args)]
pub struct RepairArgs {
    /// The data directory of a stopped node
    #[arg(long, value_name = "DIR")]
    pub data_dir: PathBuf,
    /// Set the state aside even if it is intact, so that the node rebuilds or fetches it; use this if the member's
    /// data differs from that of the other members. A node that has died on a log entry keeps its state until it has
    /// fetched one that includes the entry
    #[arg(long)]
    pub refetch: bool,
}

/// The cache size of the inspected store, in bytes.
const CACHE_BYTES: usize = 64 << 20;

const CORRECTED: &str = "corrected";
/// The search for a flipped bit takes quadratic time, and no intact file is this large.
const MAX_CORRECTED_BYTES: usize = 16 << 10;

/// A row of the report: a file, its condition, and the action taken.
struct Row {
    what: String,
    found: String,
    done: &'static str,
}

/// The findings of a repair, and the remaining manual steps.
#[derive(Default)]
struct Report {
    rows: Vec<Row>,
    /// The steps that the operator must take; empty if the node can be started.
    left: Vec<String>,
    /// Whether the node's identity, votes or acknowledged entries are lost.
    promises_are_lost: bool,
    /// Whether the state is intact and the log continues it.
    state_is_usable: bool,
}

impl Report {
    fn whole(&mut self, what: impl Into<String>, found: impl Into<String>) {
        self.rows.push(Row { what: what.into(), found: found.into(), done: "" });
    }

    /// Sets aside the file `name`, which a node can start without, and records that in the last row.
    fn set_aside(&mut self, dir: &DataDir, name: &str) -> Result<(), String> {
        dir.set_aside(name, "damaged").map_err(|e| format!("{name} could not be set aside: {e}"))?;
        if let Some(row) = self.rows.last_mut() {
            row.done = "set aside";
        }
        Ok(())
    }

    fn damaged(&mut self, what: impl Into<String>, found: impl Into<String>, done: &'static str) {
        self.rows.push(Row { what: what.into(), found: format!("CORRUPT: {}", found.into()), done });
    }
}

/// Checks the directory, repairs what it can and prints its findings. Returns the program's exit code: 0 when the node can
/// be started, 1 when manual steps remain, and 2 when the directory cannot be checked.
pub fn run(args: &RepairArgs) -> u8 {
    let taken = DataDir::take(&args.data_dir);
    let closed = taken.and_then(|dir| crate::sys::permissions::directory(dir.path()).map(|()| dir));
    let checked = closed.and_then(|dir| {
        let report = check(&dir, args.refetch);
        let restored = restore_ownership(dir.path());
        let report = report?;
        restored.map_err(|e| {
            format!("failed to transfer the new files in {} to the directory's owner: {e}", dir.path().display())
        })?;
        Ok(report)
    });
    let report = match checked {
        Ok(report) => report,
        Err(why) => {
            crate::sys::stdio::complain(format_args!("jettra-server: {why}"));
            return 2;
        }
    };
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::UTF8_FULL_CONDENSED).set_header(["file", "found", "done"]);
    for Row { what, found, done } in &report.rows {
        table.add_row([what.as_str(), found.as_str(), done]);
    }
    crate::sys::stdio::say!("{table}");
    if report.left.is_empty() {
        crate::sys::stdio::say!("the node can be started");
        return 0;
    }
    for left in &report.left {
        crate::sys::stdio::say!("{left}");
    }
    1
}

fn check(dir: &DataDir, refetch: bool) -> Result<Report, String> {
    let mut report = Report::default();
    if let Some(why) = crate::offline::recover::unfinished(dir.path(), &SystemDisk) {
        return Err(why);
    }
    let of = |name: &str| dir.join(name);
    let mut identity_is_lost =
        small_file(&mut report, &identity::path(dir.path()), &is_identity, &SystemDisk) == Small::Lost;
    // A node creates its identity before any other data, so a missing file means that it was lost.
    identity_is_lost |= !identity::path(dir.path()).exists();
    let identity = checksummed::bytes_of(&identity::path(dir.path())).ok().flatten();
    let identity = identity.and_then(|bytes| checksummed::read_json::<Identity>(&bytes));
    if let Some(identity) = &identity {
        identity.check_version(dir.path(), crate::feature::supported())?;
    }
    if small_file(&mut report, &of("secret"), &is_line, &SystemDisk) == Small::Lost {
        report.left.push(format!(
            "copy the file from another member: scp <another member's data directory>/secret {}",
            fatal::shell_word(&of("secret").display().to_string())
        ));
    }
    if small_file(&mut report, &addresses::path(dir.path()), &is_addresses, &SystemDisk) == Small::Lost {
        report.set_aside(dir, "members.json")?;
    }
    let raft_id = identity.as_ref().and_then(|identity| identity.membership.as_ref()).map(|m| m.raft_id);
    let known = Addresses::load(dir.path(), &SystemDisk).ok().flatten().unwrap_or_default();
    let who = KnownMembers {
        url: raft_id.and_then(|id| known.url_of(id)).map(str::to_owned),
        other: raft_id.and_then(|id| known.others(id).next()).map(|other| other.url.clone()),
        members: known.members.len(),
    };

    let log = of("log");
    let mark = small_file(&mut report, &mark_path(&log), &mark_is_whole, &SystemDisk);
    let survey = Survey::of(&log, false).map_err(|e| format!("{} cannot be read: {e}", log.display()))?;
    let mut log_is_whole = true;
    if mark == Small::Lost
        && survey.lost_mark.is_none()
        && let Some(row) = report.rows.last_mut()
    {
        row.found = "CORRUPT: one of its two slots cannot be read".to_owned();
        row.done = "the next start uses the other slot";
    }
    let has_held = survey.acknowledged.is_some()
        || identity.as_ref().is_some_and(|identity| identity.has_promised)
        || of("state").join("CURRENT").exists();
    if let Some(damage) = survey.damage() {
        log_is_whole = false;
        report.damaged("log", damage, "nothing");
    } else if raft_id.is_some() && survey.is_pristine && (has_held || !log.is_dir()) {
        log_is_whole = false;
        report.damaged("log", "missing, although this node is a member of a cluster", "nothing");
    } else if !log.is_dir() {
        report.whole("log", "not present");
    } else if let Some(damage) = opening_damage(&log, &survey)? {
        log_is_whole = false;
        report.damaged("log", damage, "nothing");
    } else {
        let last = survey.last_position().map_or_else(|| "no entry".to_owned(), |last| last.to_string());
        report.whole(
            "log",
            format!("{}, from index {} to {last}", count_of(survey.records, "record"), survey.first_index()),
        );
    }
    report.promises_are_lost = identity_is_lost || !log_is_whole;

    let state = of("state");
    let is_kept = !report.promises_are_lost;
    let first = survey.first_index();
    let suspect = Suspect::of(&log, &SystemDisk).filter(|suspect| is_kept && suspect.index >= first);
    if let Some(Suspect { index, .. }) = suspect {
        let steps = fatal::fatal_entry_steps(dir.path(), who.other.is_some());
        crate::sys::stdio::say!("this node ended while it applied log entry {index}. {steps}");
    }

    if refetch && !(is_kept && who.other.is_some()) {
        report
            .left
            .push("the state was not set aside: --refetch requires an intact log and another known member".to_owned());
    } else if refetch && let Some(suspect) = suspect {
        // Without a state, the node would rebuild one from its log, and a recovery would have nothing to begin with.
        suspect.request_fetch(&log, &SystemDisk).map_err(|e| format!("failed to request the fetch: {e}"))?;
        report.whole("state", format!("kept until the next start has fetched one with log entry {}", suspect.index));
    } else if refetch && state.is_dir() {
        report.whole("state", "not checked");
        set_aside(&mut report, dir, first, &who)?;
    } else {
        check_state(&mut report, dir, first, &who)?;
    }
    if report.promises_are_lost {
        let has_entire_log = first == 0 && !survey.is_pristine;
        let is_recoverable = !identity_is_lost && (report.state_is_usable || has_entire_log);
        report.left.push(who.promises_lost(dir.path(), is_recoverable));
    }
    Ok(report)
}

/// Why a node could not open and read the log in `dir`, although every record in it is intact.
fn opening_damage(dir: &Path, survey: &Survey) -> Result<Option<String>, String> {
    if survey.records == 0 {
        return Ok(None);
    }
    match LogStore::verify(dir) {
        Ok(()) => Ok(None),
        Err(e) if Kind::of(&e) == Kind::Damage => Ok(Some(e.to_string())),
        Err(e) => {
            Err(format!("the log in {} was not checked: {e}: fix the cause and run the command again", dir.display()))
        }
    }
}

/// The known addresses of this node and of another member, for the recovery hints.
struct KnownMembers {
    url: Option<String>,
    other: Option<String>,
    /// The number of members; 0 if it is unknown.
    members: usize,
}

impl KnownMembers {
    /// The recovery hint for lost Raft state. `is_recoverable` says whether `recover --accept-loss` can use the directory.
    fn promises_lost(&self, dir: &Path, is_recoverable: bool) -> String {
        if self.members == 1 && !is_recoverable {
            return format!(
                "this node's identity, vote or acknowledged log entries cannot be read, and too little remains to \
                 recover: {RESTORE_ADVICE}"
            );
        }
        if self.members == 1 {
            return format!(
                "this node's identity, vote or acknowledged log entries cannot be read: restore the data directory \
                 from a copy, or continue with the readable part: jettra-server recover --accept-loss --apply {}",
                fatal::shell_word(&dir.display().to_string())
            );
        }
        format!(
            "this node's identity, vote or acknowledged log entries cannot be read, so it must rejoin as a new \
             member: {}",
            fatal::rejoin_steps(dir, self.url.as_deref(), self.other.as_deref(), self.members == 2)
        )
    }
}

fn is_identity(bytes: &[u8]) -> bool {
    checksummed::read_json::<Identity>(bytes).is_some()
}

fn is_addresses(bytes: &[u8]) -> bool {
    checksummed::read_json::<Addresses>(bytes).is_some()
}

fn is_line(bytes: &[u8]) -> bool {
    checksummed::read_line(bytes).is_some()
}

/// Corrects single flipped bits in the checksummed files of a node that is starting. Other corruption is left to the code that
/// reads each file. Blocks.
///
/// # Errors
/// A correction cannot be recorded.
pub fn correct_small_files(dir: &Path, environment: &Environment) -> std::io::Result<()> {
    let disk = &*environment.disk;
    let state = dir.join("state");
    let mut report = Report::default();

    small_file(&mut report, &identity::path(dir), &is_identity, disk);
    small_file(&mut report, &addresses::path(dir), &is_addresses, disk);
    for path in [dir.join("secret"), state.join("CURRENT")] {
        small_file(&mut report, &path, &is_line, disk);
    }
    if let Ok(Some(generation)) = state_in_use(&state, disk) {
        small_file(&mut report, &storage::mark_path(&state.join(generation.to_string())), &is_line, disk);
    }

    report.rows.iter().filter(|row| row.done == CORRECTED).try_for_each(|row| {
        Incident::record_repair(dir, &format!("one flipped bit in {}", row.what), "corrected the bit", environment)
    })
}

/// The condition of a small checksummed file after its check.
#[derive(Debug, PartialEq, Eq)]
enum Small {
    /// The file is intact, was corrected, or does not exist.
    Whole,
    /// The file is unreadable or corrupt.
    Lost,
}

/// Verifies a checksummed file, and corrects a single flipped bit.
fn small_file(report: &mut Report, path: &Path, is_whole: &dyn Fn(&[u8]) -> bool, disk: &dyn Disk) -> Small {
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let bytes = match disk.read(path) {
        Ok(Some(bytes)) => bytes,
        Ok(None) => {
            report.whole(name, "not present");
            return Small::Whole;
        }
        Err(e) => {
            report.damaged(name, e.to_string(), "nothing");
            return Small::Lost;
        }
    };
    if is_whole(&bytes) {
        report.whole(name, "intact");
        return Small::Whole;
    }
    let corrected = (bytes.len() <= MAX_CORRECTED_BYTES).then(|| checksummed::with_one_bit_mended(&bytes, is_whole));
    match corrected.flatten().map(|bytes| write_as_before(path, &bytes, disk)) {
        Some(Ok(())) => {
            report.damaged(name, "one flipped bit", CORRECTED);
            Small::Whole
        }
        Some(Err(e)) => {
            report.damaged(name, format!("one flipped bit, and the correction cannot be written: {e}"), "nothing");
            Small::Lost
        }
        None => {
            report.damaged(name, "checksum mismatch", "nothing");
            Small::Lost
        }
    }
}

/// Writes a corrected file. The cluster secret stays readable only by its owner.
fn write_as_before(path: &Path, bytes: &[u8], disk: &dyn Disk) -> std::io::Result<()> {
    if path.ends_with("secret") { disk.write_private(path, bytes) } else { disk.write(path, bytes) }
}

/// Verifies the entire state. `first` is the first index of the log.
fn check_state(report: &mut Report, dir: &DataDir, first: u64, who: &KnownMembers) -> Result<(), String> {
    let state = &dir.join("state");
    if !state.is_dir() {
        report.whole("state", "not present");
        can_be_rebuilt(report, first, who);
        return Ok(());
    }
    let pointer = state.join("CURRENT");
    let is_number = |bytes: &[u8]| checksummed::read_line(bytes).is_some_and(|text| text.parse::<u64>().is_ok());
    small_file(report, &pointer, &is_number, &SystemDisk);
    let mut contradiction = Ok(None);
    let verified = state_in_use(state, &SystemDisk).and_then(|generation| {
        if let Some(generation) = generation {
            small_file(report, &storage::mark_path(&state.join(generation.to_string())), &is_line, &SystemDisk);
        }
        // Opening reads only a part of the store. `verify` reads every record, which is slow but the only complete check.
        let Some(store) =
            StateStore::open_for_inspection(state, &Options { cache_bytes: CACHE_BYTES, ..Options::default() })?
        else {
            return Ok(None);
        };
        let store = Arc::new(store);
        let (applied, verified) = (store.state().applied(), store.state().verify());
        if !store.has_arrived() {
            contradiction = offline::contradiction(&store.state(), &dir.join("log"));
        }
        if verified.is_err() {
            // Dropping a failed engine may hang, and this process is about to exit, so leak the store.
            std::mem::forget(store);
        }
        verified.map(|found| Some((applied.index, found)))
    });
    match verified {
        Ok(None | Some((None, _))) => {
            report.whole("state", "empty");
            can_be_rebuilt(report, first, who);
        }
        Ok(Some((Some(applied), found))) => {
            let next = applied + 1;
            report.state_is_usable = next >= first;
            match contradiction?.filter(|_| !report.promises_are_lost) {
                _ if next < first => {
                    report.damaged(
                        "state",
                        format!("the state ends before index {next}, but the log begins at {first}"),
                        "",
                    );
                    set_aside(report, dir, first, who)?;
                }
                // The log has lost or changed entries that this node had acknowledged.
                Some(why) => {
                    report.damaged("log", why, "nothing");
                    report.promises_are_lost = true;
                }
                None => {
                    let unmarked = crate::raft::unmark_damaged(state, &SystemDisk);
                    unmarked.map_err(|e| format!("{}: {e}", state.display()))?;
                    let records =
                        format!("{}, {}", count_of(found.documents, "document"), count_of(found.records, "record"));
                    report.whole("state", format!("{records}, up to index {applied}"));
                }
            }
        }
        Err(why) if !why.is_damage() => {
            return Err(format!(
                "the state in {} was not checked: {why}; nothing was set aside: fix the cause and run the command \
                 again",
                state.display()
            ));
        }
        Err(why) => {
            report.damaged("state", why.to_string(), "");
            set_aside(report, dir, first, who)?;
        }
    }
    Ok(())
}

/// Whether a node without a state gets one at its next start. If not, adds the advice to the report.
fn can_be_rebuilt(report: &mut Report, first: u64, who: &KnownMembers) -> bool {
    if report.promises_are_lost {
        return false;
    }
    if first > 0 && who.members == 1 {
        report.left.push(format!("the state cannot be rebuilt from the log alone: {RESTORE_ADVICE}"));
        return false;
    }
    report.promises_are_lost = first > 0 && who.other.is_none();
    !report.promises_are_lost
}

/// Sets the state aside where it can be had again. The next state gets the same engine.
fn set_aside(report: &mut Report, dir: &DataDir, first: u64, who: &KnownMembers) -> Result<(), String> {
    if !can_be_rebuilt(report, first, who) {
        report.left.push(format!("if no healthy copy exists, {}", fatal::salvage_advice(dir.path())));
        return Ok(());
    }
    let engine = state_engine(&dir.join("state"));
    let aside = dir.set_aside("state", "damaged").map_err(|e| format!("the state could not be set aside: {e}"))?;
    if let Some(engine) = engine {
        record_engine(dir, engine)
            .map_err(|e| format!("the state was set aside, but its engine was not recorded: {e}"))?;
    }
    let source = if first == 0 { "rebuilds the state from its log" } else { "fetches the state from another member" };
    if let Some(row) = report.rows.last_mut() {
        row.done = "set aside";
    }
    crate::sys::stdio::say!("the old state was moved to {}; at its next start the node {source}", aside.display());
    Ok(())
}

/// Creates a state directory that holds only the format marker of `engine`.
fn record_engine(dir: &DataDir, engine: EngineKind) -> std::io::Result<()> {
    storage::record_engine(&dir.join("state/1"), engine).map_err(std::io::Error::other)?;
    crate::sys::files::sync_parent(&dir.join("state"))
}

/// Gives the files that root has created below `dir` to the owner of `dir`, so that the node can open them.
fn restore_ownership(dir: &Path) -> std::io::Result<()> {
    let owner = std::fs::metadata(dir)?;
    if owner.uid() == 0 || !nix::unistd::geteuid().is_root() {
        return Ok(());
    }
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        // Does not follow links, which could lead to files of root elsewhere.
        let found = entry.metadata()?;
        let is_ours = found.is_dir() && entry.file_name() != "lost+found" || found.is_file() && found.nlink() == 1;
        if is_ours && found.uid() == 0 {
            std::os::unix::fs::lchown(entry.path(), Some(owner.uid()), Some(owner.gid()))?;
        }
        if is_ours && found.is_dir() {
            restore_ownership(&entry.path())?;
        }
    }
    Ok(())
}
