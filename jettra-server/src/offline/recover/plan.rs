//! Inspects the surviving data directories, and chooses the best one for a recovery.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::witnesses::{self, Witness};
use crate::cluster::identity::{Identity, Membership, path};
use crate::document::extended::id::for_report;
use crate::offline::data_dir::DataDir;
use crate::offline::quarantine::{self, Override};
use crate::raft::{Position, StateStore, Survey, Suspect, offline};
use crate::state::{Command, Op, State, Write, check_source};
use crate::storage::Options;
use crate::sys::environment::{Environment, SystemDisk};
use crate::sys::fatal::{FatalError, Kind};
use crate::sys::plural::count_of;

/// The cache size of each inspected store, in bytes.
const CACHE_BYTES: usize = 64 << 20;
/// The maximum number of documents in doubt that are listed per directory.
const MAX_LISTED_DOCUMENTS: usize = 10;

/// A data directory from which the cluster could be recovered.
pub(super) struct Candidate {
    /// The locked directory.
    pub dir: DataDir,
    /// The identity of its node.
    pub identity: Identity,
    /// The node's cluster id and Raft id.
    pub membership: Membership,
    /// The result of inspecting its log.
    pub survey: Survey,
    /// A description of the log's corruption; `None` if the log is intact.
    pub log_damage: Option<String>,
    /// Whether the state contradicts the log, in which case the log is not replayed.
    pub contradicts: bool,
    /// The open state, or the reason why it cannot be opened.
    pub state: Result<StateStore, String>,
    /// The last position that is known to be committed. No other directory can contradict the entries up to it.
    pub committed: Option<Position>,
    /// The reason why its state must not be used, although it may be intact. [`read_all`] sets it.
    pub quarantine: Option<String>,
}

impl Candidate {
    /// Locks and inspects the directory at `path`.
    pub fn read(path: &Path) -> Result<Candidate, String> {
        if let Some(why) = super::unfinished(path, &SystemDisk) {
            return Err(why);
        }
        let dir = DataDir::take(path)?;
        let identity = existing_identity(&dir)?;
        let membership = identity.membership.clone().ok_or_else(|| {
            format!("{} belongs to no cluster: its node was never registered, so it contains no data", path.display())
        })?;
        let log = dir.join("log");
        let survey = Survey::of(&log, true).map_err(|e| format!("{} cannot be read: {e}", log.display()))?;
        let state = match StateStore::open_for_inspection(
            &dir.join("state"),
            &Options { cache_bytes: CACHE_BYTES, ..Options::default() },
        ) {
            Ok(Some(store)) if store.state().applied().index.is_some() => Ok(store),
            Ok(_) => Err(format!("there is no state in {}", dir.join("state").display())),
            Err(e) => Err(e.to_string()),
        };
        let applied = state.as_ref().ok().and_then(|store| applied_position(&store.state()));
        let committed = survey.committed.max(applied);
        let (contradiction, has_arrived) = match &state {
            Ok(store) => (offline::contradiction(&store.state(), &log)?, store.has_arrived()),
            Err(_) => (None, false),
        };
        let contradicts = contradiction.is_some();
        let damage = survey.damage().or(contradiction.filter(|_| !has_arrived));
        let is_gone = || survey.is_pristine.then(|| format!("the Raft log in {} is missing", log.display()));
        Ok(Candidate {
            log_damage: damage.or_else(is_gone),
            contradicts,
            dir,
            identity,
            membership,
            survey,
            state,
            committed,
            quarantine: None,
        })
    }

    /// The last position of the log, or the committed position if that is later, as after a snapshot was installed.
    pub fn last(&self) -> Option<Position> {
        self.survey.last_position().max(self.committed)
    }

    /// The index of the last entry in its state.
    pub fn applied(&self) -> Option<u64> {
        self.state.as_ref().ok()?.state().applied().index
    }

    /// The entry that its node was applying when it died.
    pub fn suspect(&self) -> Option<Suspect> {
        Suspect::of(&self.dir.join("log"), &SystemDisk).filter(|suspect| Some(suspect.index) > self.applied())
    }

    /// The reason why the directory is unusable without data loss; `None` if it is usable.
    pub fn damage(&self) -> Option<String> {
        if let Some(damage) = &self.log_damage {
            return Some(damage.clone());
        }
        let store = match &self.state {
            Ok(store) => store,
            // The log is complete, so replaying it rebuilds the state.
            Err(_) if self.survey.first_index() == 0 => return None,
            Err(why) => return Some(why.clone()),
        };
        let next = store.state().applied().index.map_or(0, |index| index + 1);
        let first = self.survey.first_index();
        (next < first).then(|| format!("the state ends before index {next}, but the log begins at {first}"))
    }

    /// Whether the state can be built from the log alone.
    pub fn has_entire_log(&self) -> bool {
        self.survey.first_index() == 0 && !self.survey.is_pristine
    }

    /// Summarizes the entries that are not known to be committed. Returns the documents that they write, as `db/col/id`
    /// with the index of the last such write, and the number of other commands.
    fn writes_in_doubt(&self) -> (BTreeMap<String, u64>, usize) {
        let from = self.committed.map_or(0, |at| at.index + 1);
        let (mut documents, mut others) = (BTreeMap::new(), 0);
        for (index, bytes) in self.survey.uncommitted.range(from..) {
            let writes: Vec<Write> = match Command::decode(bytes).map(|(command, _)| command.op) {
                Ok(Op::Write(write)) => vec![write],
                Ok(Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::InsertSlice { writes, .. }) => writes,
                _ => {
                    others += 1;
                    continue;
                }
            };
            for write in writes {
                let document = write.action.document().map(|json| &json[..]);
                let id = for_report(write.action.id().as_str(), document);
                documents.insert(format!("{}/{}/{id}", write.db, write.col), *index);
            }
        }
        (documents, others)
    }
}

/// Reads the directory's identity. Unlike a starting node, it fails instead of creating a missing one.
fn existing_identity(dir: &DataDir) -> Result<Identity, String> {
    if !path(dir.path()).exists() {
        return Err(format!(
            "{} is missing, so the directory's node and cluster are unknown",
            path(dir.path()).display()
        ));
    }
    let read = Identity::load_or_create(dir.path(), None, &Environment::system());
    read.map_err(|e| FatalError::new(Kind::of(&e), e.to_string()).with_hint(dir.path()))
}

fn applied_position(state: &State) -> Option<Position> {
    let applied = state.applied();
    let word = |at: usize| Some(u64::from_be_bytes(applied.position.get(at..at + 8)?.try_into().ok()?));
    Some(Position { term: word(0)?, index: word(8)? })
}

/// Inspects all directories, which must be distinct and belong to the same cluster.
pub(super) fn read_all(dirs: &[PathBuf], quarantine: Override) -> Result<Vec<Candidate>, String> {
    let mut seen = Vec::new();
    for dir in dirs {
        let real = dir.canonicalize().unwrap_or_else(|_| dir.clone());
        if seen.contains(&real) {
            return Err(format!("{} is given twice: pass each directory once", dir.display()));
        }
        seen.push(real);
    }
    let mut candidates: Vec<Candidate> = dirs.iter().map(|dir| Candidate::read(dir)).collect::<Result<_, _>>()?;
    if let Some((first, other)) = candidates.first().and_then(|first| {
        Some((first, candidates.iter().find(|c| c.membership.cluster_id != first.membership.cluster_id)?))
    }) {
        return Err(format!(
            "{} belongs to cluster {} and {} to cluster {}: pass directories of one cluster",
            first.dir.path().display(),
            first.membership.cluster_id,
            other.dir.path().display(),
            other.membership.cluster_id
        ));
    }
    if !quarantine.accept_quarantined {
        mark_quarantined(&mut candidates)?;
    }
    Ok(candidates)
}

/// Sets [`Candidate::quarantine`] by the newest state and the newest log, because a member may not know of its own.
fn mark_quarantined(candidates: &mut [Candidate]) -> Result<(), String> {
    let states = candidates.iter().filter_map(|candidate| Some(candidate.state.as_ref().ok()?.state()));
    let Some(state) = states.max_by_key(|state| state.applied().index) else { return Ok(()) };

    let mut commands = BTreeMap::new();
    if let Some(newest) = candidates.iter().filter(|c| !c.survey.is_pristine).max_by_key(|c| c.last()) {
        let first = state.applied().index.map_or(0, |index| index + 1);
        offline::read_commands_from(&newest.dir.join("log"), first, &mut commands)?;
    }
    let members = quarantine::members_after(state.members(), commands.values());

    // A state that cannot be opened is not used in any case.
    for candidate in candidates.iter_mut().filter(|candidate| candidate.state.is_ok()) {
        let checked = check_source(&members, candidate.membership.raft_id);
        candidate.quarantine = checked.err().map(|error| error.message().to_owned());
    }
    Ok(())
}

/// The intact candidate with the most up-to-date log: the highest last term, and then the highest last index. Among
/// equals, one that is not in quarantine, and then one that has applied the entries on which others die.
pub(super) fn best(candidates: &[Candidate]) -> Option<&Candidate> {
    let fatal = candidates.iter().filter_map(Candidate::suspect).map(|suspect| suspect.index).max();
    candidates.iter().filter(|c| c.damage().is_none()).max_by_key(|c| {
        (c.last(), c.quarantine.is_none(), c.applied() >= fatal, std::cmp::Reverse(c.membership.raft_id))
    })
}

/// Fails if `chosen` is in quarantine. Its log is as good as any other, and `salvage` can apply it to a sound state.
pub(super) fn check_quarantine(chosen: &Candidate, candidates: &[Candidate]) -> Result<(), String> {
    let Some(why) = &chosen.quarantine else { return Ok(()) };
    let word = |candidate: &Candidate| crate::sys::fatal::shell_word(&candidate.dir.path().display().to_string());

    let sound = candidates.iter().filter(|c| c.damage().is_none() && c.quarantine.is_none()).max_by_key(|c| c.last());
    Err(match sound {
        None => format!("{why}: {}", quarantine::ADVICE),
        Some(sound) if sound.last() >= chosen.last() => format!("{why}: use {}", word(sound)),
        Some(sound) => format!(
            "{why}, but its log has the newest entries: to combine them with sound data, run\n  jettra-server salvage \
             {} {} --into <new directory>",
            word(sound),
            word(chosen)
        ),
    })
}

/// Prints a summary of each directory, and recommends one.
pub(super) fn show(dirs: &[PathBuf], quarantine: Override) -> Result<(), String> {
    let candidates = read_all(dirs, quarantine)?;
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::UTF8_FULL_CONDENSED);
    table.set_header(["directory", "node", "raft id", "log ends at", "known committed", "in doubt", "intact"]);
    let or_nothing = |at: Option<Position>| at.map_or_else(|| "nothing".to_owned(), |at| at.to_string());
    for candidate in &candidates {
        let (documents, others) = candidate.writes_in_doubt();
        let defect = candidate.damage().or_else(|| candidate.quarantine.clone());
        table.add_row([
            candidate.dir.path().display().to_string(),
            candidate.identity.name.clone(),
            candidate.membership.raft_id.to_string(),
            or_nothing(candidate.last()),
            or_nothing(candidate.committed),
            format!("{}, {}", count_of(documents.len(), "document"), count_of(others, "other command")),
            defect.map_or_else(|| "yes".to_owned(), |why| format!("NO: {why}")),
        ]);
    }
    if let Some(first) = candidates.first() {
        crate::sys::stdio::say!("cluster {}", first.membership.cluster_id);
    }
    crate::sys::stdio::say!("{table}");
    for candidate in &candidates {
        let (documents, _) = candidate.writes_in_doubt();
        if documents.is_empty() {
            continue;
        }
        crate::sys::stdio::say!(
            "{}: {} with writes in doubt, which --apply keeps:",
            candidate.identity.name,
            count_of(documents.len(), "document")
        );
        documents
            .iter()
            .take(MAX_LISTED_DOCUMENTS)
            .for_each(|(document, index)| crate::sys::stdio::say!("  {document} (index {index})"));
        if documents.len() > MAX_LISTED_DOCUMENTS {
            crate::sys::stdio::say!("  and {} more", documents.len() - MAX_LISTED_DOCUMENTS);
        }
    }
    witnesses::report(&candidates.iter().map(Witness::of).collect::<Vec<_>>());

    let Some(best) = best(&candidates) else {
        return Err(
            "none of these directories is intact: jettra-server repair --data-dir <DIR> corrects single flipped \
             bits; --apply <DIR> --accept-loss continues with a corrupt log; a corrupt state needs a backup \
             (jettra-server restore) or jettra-server salvage"
                .to_owned(),
        );
    };
    check_quarantine(best, &candidates)?;

    let others: String = candidates
        .iter()
        .filter(|c| c.membership.raft_id != best.membership.raft_id)
        .map(|c| format!(" {}", crate::sys::fatal::shell_word(&c.dir.path().display().to_string())))
        .collect();
    let dir = crate::sys::fatal::shell_word(&best.dir.path().display().to_string());
    let flag = if quarantine.accept_quarantined { " --accept-quarantined" } else { "" };
    crate::sys::stdio::say!(
        "the best candidate is {dir}: its log ends at the highest term and index, so it contains every acknowledged \
         write found in any of these directories. Writes that only the lost nodes had cannot be recovered.\nNothing \
         was changed. To recover from it, run:\n  jettra-server recover --apply {dir}{others}{flag}"
    );
    Ok(())
}
