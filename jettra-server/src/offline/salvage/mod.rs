//! `jettra-server salvage`: copies what is readable in corrupt data directories to a new single-node cluster.

mod report;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;

use self::report::Report;
use super::data_dir::DataDir;
use super::quarantine::{self, Override};
use super::recover::backup::{check_is_empty, create_workshop, move_in};
use super::recover::{NewCluster, RESTORE_ADVICE, begin_in, behind};
use super::replay::{Replay, SkipArgs};
use crate::cluster::identity::{self, Identity};
use crate::raft::{Position, Survey, offline, state_in_use};
use crate::state::{MemberDoc, SalvagedLog, State, check_source, members_in, salvage};
use crate::storage::{Options, Remains, Store, detect_engine};
use crate::sys::environment::{Environment, SystemDisk};
use crate::sys::{checksummed, files, stdio};

/// What to salvage, and where to.
#[derive(Debug, Clone, Args)]
pub struct SalvageArgs {
    /// The data directories of one cluster, which fill each other's gaps; stop their nodes first
    #[arg(value_name = "DIR", required = true)]
    pub dirs: Vec<PathBuf>,
    /// The new data directory, for a node with the NodeID of the first DIR; it must be empty or not exist
    #[arg(long, value_name = "NEW")]
    pub into: PathBuf,
    #[command(flatten)]
    pub skip: SkipArgs,
    #[command(flatten)]
    pub quarantine: Override,
}

/// Returns the exit code: 0 if no document is lost, 1 if some may be, and 2 if no directory was created.
pub fn run(args: &SalvageArgs) -> u8 {
    match create(args) {
        Ok(report) => {
            report.print(&args.into);
            u8::from(report.has_losses())
        }
        Err(why) => {
            stdio::complain(format_args!("jettra-server: {why}"));
            2
        }
    }
}

/// A locked data directory.
struct Replica {
    dir: DataDir,
    identity: Identity,
    log: Survey,
}

impl Replica {
    fn take(path: &Path) -> Result<Replica, String> {
        let (dir, file) = (DataDir::take(path)?, identity::path(path));
        let identity =
            checksummed::bytes_of(&file).ok().flatten().and_then(|bytes| checksummed::read_json::<Identity>(&bytes));
        let identity = identity.ok_or_else(|| {
            format!(
                "{} is unreadable: correct it with jettra-server repair, or copy it from another member",
                file.display()
            )
        })?;
        identity.check_version(path, crate::feature::supported())?;
        let log = Survey::of(&dir.join("log"), false)
            .map_err(|e| format!("cannot read the log in {}: {e}", path.display()))?;
        Ok(Replica { dir, identity, log })
    }

    fn cluster(&self) -> Option<&str> {
        self.identity.membership.as_ref().map(|membership| membership.cluster_id.as_str())
    }

    /// The store in use, and the last one that `repair` has set aside.
    fn stores(&self) -> Vec<PathBuf> {
        let aside = (1..).map(|n| self.dir.join(&format!("state.damaged-{n}"))).take_while(|dir| dir.is_dir()).last();
        let store = |dir: PathBuf| {
            // Later stores are unfinished copies.
            let oldest = || {
                std::fs::read_dir(&dir).ok()?.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).min()
            };
            Some(dir.join(state_in_use(&dir, &SystemDisk).ok().flatten().or_else(oldest)?.to_string()))
        };
        [self.dir.join("state")]
            .into_iter()
            .chain(aside)
            .filter_map(store)
            .filter(|store| store.join("tree").is_dir())
            .collect()
    }
}

fn create(args: &SalvageArgs) -> Result<Report, String> {
    let replicas = args.dirs.iter().map(|dir| Replica::take(dir)).collect::<Result<Vec<_>, _>>()?;
    let first = replicas.first().ok_or("pass at least one data directory")?;
    if let Some(other) = replicas.iter().find(|other| other.cluster() != first.cluster()) {
        let (first, other) = (first.dir.path().display(), other.dir.path().display());
        return Err(format!("{first} and {other} belong to different clusters: pass directories of one cluster"));
    }
    check_is_empty(&args.into)?;
    let workshop = create_workshop(&args.into)?;
    let failed = |e: std::io::Error| format!("{}: {e}", workshop.display());
    let mut report = Report::new(&workshop).map_err(failed)?;
    let state = salvage_state(&replicas, args.quarantine, &workshop, &mut report)?;
    let state = replay_logs(&replicas, state, &workshop, &args.skip, &mut report)?;
    state.finish_salvage().map_err(|e| e.to_string())?;
    report.finish(&state).map_err(failed)?;

    let identity =
        Identity::load_or_create(&workshop, Some(&first.identity.name), &Environment::system()).map_err(failed)?;
    let ends = replicas.iter().filter_map(|replica| replica.log.last_position()).map(|end| end.index);
    let at = Position { term: 1, index: behind(ends.chain(state.applied().index).max().unwrap_or(0))? };
    begin_in(&workshop, state, NewCluster { identity, raft_id: 1, url: String::new(), at, has_secret: true })?;
    files::sync_tree(&workshop).and_then(|()| move_in(&workshop, &args.into)).map_err(failed)?;
    Ok(report)
}

/// Combines the logs. If they differ at an index, the newest log counts.
fn read_logs(replicas: &[Replica]) -> Result<SalvagedLog, String> {
    let mut replicas: Vec<&Replica> = replicas.iter().collect();
    replicas.sort_by_key(|replica| replica.log.last_position());

    let mut log = SalvagedLog::default();
    for replica in replicas {
        let Some(last) = replica.log.last_position() else { continue };
        offline::read_commands(&replica.dir.join("log"), &mut log.commands)?;
        log.replayable = if replica.log.damage().is_none() { replica.log.first_index()..last.index + 1 } else { 0..0 };
    }
    Ok(log)
}

/// The readable records of one store.
struct ReadStore {
    path: PathBuf,
    remains: Remains,
    /// The Raft id of its member.
    raft_id: u64,
    is_set_aside: bool,
    /// The index of its checkpoint, and the members at that point.
    index: u64,
    members: Vec<MemberDoc>,
}

fn read_stores(replicas: &[Replica], scratch: &Path) -> Result<Vec<ReadStore>, String> {
    let mut stores = Vec::new();
    let paths = replicas.iter().flat_map(|replica| replica.stores().into_iter().map(move |path| (replica, path)));
    for (n, (replica, path)) in paths.enumerate() {
        match Remains::read(&path, &scratch.join(n.to_string())) {
            Ok(remains) => {
                stdio::say!("{}: unreadable key ranges: {}", path.display(), remains.gaps(&[]).count());
                let (index, members) = members_in(&remains).map_err(|e| e.to_string())?;
                let raft_id = replica.identity.membership.as_ref().map_or(0, |membership| membership.raft_id);
                let is_set_aside = !path.starts_with(replica.dir.join("state"));
                stores.push(ReadStore { path, remains, raft_id, is_set_aside, index, members });
            }
            Err(e) if e.kind == crate::sys::fatal::Kind::Damage => stdio::say!("skipping {e}"),
            Err(e) => return Err(e.to_string()),
        }
    }
    Ok(stores)
}

/// Leaves out the stores of quarantined members, unless `quarantine` accepts them. Their logs are as good as any other.
fn skip_quarantined(
    stores: &mut Vec<ReadStore>,
    log: &SalvagedLog,
    quarantine: Override,
    report: &mut Report,
) -> Result<(), String> {
    let Some(newest) = stores.iter().max_by_key(|store| (!store.members.is_empty(), store.index)) else {
        return Ok(());
    };
    let later = log.commands.range(newest.index + 1..).map(|(_, command)| command);
    let members = quarantine::members_after(newest.members.clone(), later);

    stores.retain(|store| {
        // `repair --refetch` ends a quarantine, but the store that it has set aside stays wrong.
        let before_repair = if store.is_set_aside { check_source(&store.members, store.raft_id) } else { Ok(()) };
        let Err(why) = before_repair.and(check_source(&members, store.raft_id)) else { return true };
        let problem = format!("{}: {}", store.path.display(), why.message());
        if quarantine.accept_quarantined {
            report.quarantined.push(problem);
        } else {
            stdio::say!("skipping {problem}");
        }
        quarantine.accept_quarantined
    });
    if stores.is_empty() {
        return Err(format!("all readable data is in quarantine: {}", quarantine::ADVICE));
    }
    Ok(())
}

/// Builds the state of a checkpoint in `workshop`.
fn salvage_state(
    replicas: &[Replica],
    quarantine: Override,
    workshop: &Path,
    report: &mut Report,
) -> Result<State, String> {
    let scratch = workshop.join("scratch");
    let mut stores = read_stores(replicas, &scratch)?;
    let log = read_logs(replicas)?;
    skip_quarantined(&mut stores, &log, quarantine, report)?;
    let remains = stores.into_iter().map(|store| store.remains).collect();

    let options = store_options(replicas);
    let store = Arc::new(Store::open(&workshop.join("state/1"), &options).map_err(|e| e.to_string())?);
    let level = replicas.iter().map(|replica| replica.identity.feature_level).max().unwrap_or(1);
    let salvaged = salvage(remains, &log, store, level, |collection, body| report.add_orphan(collection, body));
    let (state, losses) =
        salvaged.map_err(|e| if e.is_damage() { format!("{e}: {RESTORE_ADVICE}") } else { e.to_string() })?;
    report.collections = losses;
    std::fs::remove_dir_all(&scratch).map_err(|e| format!("{}: {e}", scratch.display()))?;
    Ok(state)
}

/// Applies the newest log, which has every acknowledged entry of the others.
fn replay_logs(
    replicas: &[Replica],
    mut state: State,
    workshop: &Path,
    consent: &SkipArgs,
    report: &mut Report,
) -> Result<State, String> {
    let checkpoint = state.applied().index.unwrap_or(0);
    report.log_problems.extend(replicas.iter().filter_map(|replica| replica.log.damage()));
    let Some(newest) = replicas.iter().max_by_key(|replica| replica.log.last_position()) else { return Ok(state) };

    let log = newest.dir.join("log");
    match offline::contradiction(&state, &log) {
        Ok(None) => {
            // Corrupt members cannot start, so there is no way to learn whether one has applied a fatal entry.
            let replay = Replay { workshop, options: store_options(replicas), log: &log, consent };
            let replayed = replay.run(state, |_| Ok(()))?;
            state = replayed.state;
            report.log_problems.extend(replayed.problem);
            report.log_problems.extend(replayed.skipped.iter().map(|index| format!("log entry {index} was skipped")));
        }
        Ok(Some(why)) | Err(why) => report.log_problems.push(why),
    }

    let applied = state.applied().index.unwrap_or(0);
    report.replayed_entries = applied - checkpoint;
    if applied + 1 < newest.log.first_index() {
        report.log_problems.push(format!("the writes from index {} on are lost", applied + 1));
    }
    Ok(state)
}

/// The options of the new store, which keeps the engine of the old ones.
fn store_options(replicas: &[Replica]) -> Options {
    let defaults = Options::default();
    let engine = replicas.iter().flat_map(Replica::stores).find_map(|store| detect_engine(&store));
    Options { engine: engine.unwrap_or(defaults.engine), ..defaults }
}
