//! The result of a salvage, on the terminal and in `salvage/` of the new data directory.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::offline::recover::backup::SALVAGE_REPORT;
use crate::state::{CollectionId, Halt, Loss, State};
use crate::storage::StorageError;
use crate::sys::fatal::shell_word;
use crate::sys::plural::count_of;
use crate::sys::stdio::say;

const FILE: &str = "report.json";
/// Ids per collection that are shown on the terminal.
const SHOWN_IDS: usize = 3;

/// The content of [`FILE`].
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    #[serde(skip)]
    folder: PathBuf,
    documents: u64,
    pub replayed_entries: u64,
    pub log_problems: Vec<String>,
    /// The number of documents in each file of a collection whose name is lost.
    orphans: BTreeMap<String, u64>,
    /// The file with the unconfirmed versions of each collection.
    unconfirmed: BTreeMap<String, String>,
    pub collections: Vec<Loss>,
    /// The quarantined stores that were used on request, each with the reason.
    #[serde(skip)]
    pub quarantined: Vec<String>,
}

/// A document as one line. In JSON, a line break can only be white space.
fn line(body: &[u8]) -> Vec<u8> {
    body.iter().copied().filter(|byte| !b"\r\n".contains(byte)).chain(*b"\n").collect()
}

impl Report {
    pub fn new(data_dir: &Path) -> io::Result<Report> {
        let folder = data_dir.join(SALVAGE_REPORT);
        std::fs::create_dir(&folder)?;
        Ok(Report { folder, ..Report::default() })
    }

    /// Appends a document to the file of its collection.
    pub fn add_orphan(&mut self, collection: CollectionId, body: &[u8]) -> Result<(), Halt> {
        let name = format!("collection-{collection}.ndjson");
        let path = self.folder.join(&name);
        *self.orphans.entry(name).or_default() += 1;
        let file = File::options().create(true).append(true).open(&path);
        file.and_then(|mut file| file.write_all(&line(body))).map_err(|e| StorageError::io(&path, &e).into())
    }

    /// Counts the documents and writes the report.
    pub fn finish(&mut self, state: &State) -> io::Result<()> {
        self.documents = state.held(&state.pin(), None).iter().map(|held| held.stats.count).sum();
        for (n, loss) in self.collections.iter().filter(|loss| !loss.unconfirmed.is_empty()).enumerate() {
            let name = format!("unconfirmed-{}.ndjson", n + 1);
            std::fs::write(
                self.folder.join(&name),
                loss.unconfirmed.iter().flat_map(|body| line(body)).collect::<Vec<u8>>(),
            )?;
            self.unconfirmed.insert(loss.collection.clone(), name);
        }
        std::fs::write(self.folder.join(FILE), serde_json::to_vec_pretty(self)?)
    }

    pub fn has_losses(&self) -> bool {
        !(self.collections.is_empty() && self.log_problems.is_empty())
    }

    pub fn print(&self, data_dir: &Path) {
        let folder = data_dir.join(SALVAGE_REPORT);
        if !self.collections.is_empty() {
            say!("{}", self.table());
            say!(
                "log entries applied afterwards: {}; those that read a lost document may have had another result",
                self.replayed_entries
            );
        }
        for (name, count) in &self.orphans {
            say!(
                "{} has {} of a collection whose name is lost: import the file",
                folder.join(name).display(),
                count_of(*count, "document")
            );
        }
        for (collection, name) in &self.unconfirmed {
            let file = folder.join(name);
            say!("{} has unconfirmed documents of {collection} from the log: review and import them", file.display());
        }
        for problem in &self.log_problems {
            say!("recent writes may be lost: {problem}");
        }
        match self.has_losses() {
            true => say!("the losses are listed in {}", folder.join(FILE).display()),
            false => say!("no document is lost"),
        }
        for store in &self.quarantined {
            say!(
                "warning: the result may contain wrong documents, because it uses data that is known to be wrong: {store}"
            );
        }
        let dir = shell_word(&data_dir.display().to_string());
        say!(
            "{dir} now contains a new cluster with one member and {}\nnext: start the node with --data-dir {dir}, and add the \
             other nodes with empty data directories",
            count_of(self.documents, "document")
        );
    }

    fn table(&self) -> comfy_table::Table {
        let mut table = comfy_table::Table::new();
        table.load_style(comfy_table::presets::UTF8_FULL_CONDENSED);
        table.set_header(["collection", "expected", "salvaged", "missing or outdated ids"]);
        for loss in &self.collections {
            let mut ids: Vec<String> = loss.documents.keys().take(SHOWN_IDS).map(|id| format!("{id:?}")).collect();
            ids.extend(
                (loss.documents.len() > SHOWN_IDS).then(|| format!("and {} more", loss.documents.len() - SHOWN_IDS)),
            );
            let expected = loss.expected.map_or_else(|| "unknown".to_owned(), |count| count.to_string());
            table.add_row([loss.collection.clone(), expected, loss.salvaged.to_string(), ids.join(", ")]);
        }
        table
    }
}
