//! Lists and reads the files in a JettraDBVM data directory or backup.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};

use serde::Deserialize;
use zip::ZipArchive;

use super::decode;
use crate::document::{Document, DocumentId, IdentifiedDocument, ValueModel};

/// The maximum number of bytes that are read from a document file.
const MAX_FILE_BYTES: u64 = 64 << 20;
/// The extension of document files.
const EXTENSION: &str = "jdb";
/// The message for a file that is not recognized, which follows the file's name.
pub const UNKNOWN: &str = "is not a document file and was skipped";

/// An index definition of JettraDBVM.
#[derive(Debug, Clone, Deserialize)]
pub struct OldIndex {
    /// The indexed paths.
    pub fields: Vec<String>,
    /// Whether the index rejects duplicate keys.
    #[serde(default)]
    pub unique: bool,
    /// Preserved on import, but without effect.
    #[serde(default)]
    pub sequential: bool,
}

impl OldIndex {
    /// The definition as a request body for `POST /api/index`.
    pub fn definition(&self) -> serde_json::Value {
        serde_json::json!({ "field": self.fields.join(","), "unique": self.unique, "sequential": self.sequential })
    }
}

/// The files of one JettraDBVM collection.
#[derive(Debug, Default)]
pub struct OldCollection {
    /// The file of each document, by id.
    pub documents: BTreeMap<String, PathBuf>,
    /// The files of each document's previous versions, oldest first, by id.
    pub versions: BTreeMap<String, Vec<PathBuf>>,
    /// The file with the index definitions.
    pub indexes: Option<PathBuf>,
    /// The files that are not recognized.
    pub unknown: Vec<PathBuf>,
}

/// Lists the databases in `dir` and their collections, by name.
pub fn databases(dir: &Path) -> std::io::Result<BTreeMap<String, BTreeMap<String, OldCollection>>> {
    let mut databases = BTreeMap::new();
    for (db, path) in folders(dir)? {
        let mut collections = BTreeMap::new();
        for (col, path) in folders(&path)? {
            collections.insert(col, collection(&path)?);
        }
        // A folder without any documents or indexes is not a database.
        if collections.values().any(|collection| !collection.documents.is_empty() || collection.indexes.is_some()) {
            databases.insert(db, collections);
        }
    }
    Ok(databases)
}

fn folders(dir: &Path) -> std::io::Result<Vec<(String, PathBuf)>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            found.push((entry.file_name().to_string_lossy().into_owned(), entry.path()));
        }
    }
    found.sort();
    Ok(found)
}

fn collection(dir: &Path) -> std::io::Result<OldCollection> {
    let mut collection = OldCollection::default();
    let mut left = vec![dir.to_owned()];
    while let Some(folder) = left.pop() {
        for entry in std::fs::read_dir(&folder)? {
            let (entry, is_top) = (entry?, folder == *dir);
            let (path, name) = (entry.path(), entry.file_name());
            if entry.file_type()?.is_dir() {
                if is_top && name == "_versions" {
                    versions(&path, &mut collection)?;
                } else {
                    // JettraDBVM stores a document whose id contains a slash in a subfolder.
                    left.push(path);
                }
            } else if is_top && name == "_indexes.jdb" {
                collection.indexes = Some(path);
            } else if let Some(id) = id_of(dir, &path) {
                collection.documents.insert(id, path);
            } else {
                collection.unknown.push(path);
            }
        }
    }
    Ok(collection)
}

fn versions(dir: &Path, collection: &mut OldCollection) -> std::io::Result<()> {
    let mut left = vec![dir.to_owned()];
    while let Some(folder) = left.pop() {
        let mut own = Vec::new();
        for entry in std::fs::read_dir(&folder)? {
            let path = entry?.path();
            match path.is_dir() {
                true => left.push(path),
                false if path.extension().is_some_and(|ending| ending == EXTENSION) => own.push(path),
                false => collection.unknown.push(path),
            }
        }
        own.sort_by_key(|path| {
            let name = path.file_stem().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
            let mut numbers = name.split('_').map(|number| number.parse::<u128>().unwrap_or(0));
            (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
        });
        if let Ok(id) = folder.strip_prefix(dir)
            && !own.is_empty()
        {
            collection.versions.insert(slashed(id), own);
        }
    }
    Ok(())
}

fn slashed(path: &Path) -> String {
    path.iter().map(|part| part.to_string_lossy()).collect::<Vec<_>>().join("/")
}

/// Derives a document's id from the path of its file, relative to the collection's folder.
fn id_of(dir: &Path, path: &Path) -> Option<String> {
    let inside = slashed(path.strip_prefix(dir).ok()?);
    inside.strip_suffix(&format!(".{EXTENSION}")).map(str::to_owned)
}

/// Reads a file and decodes it to JSON.
pub fn read(path: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let file = File::open(path).map_err(|e| e.to_string())?;
    file.take(MAX_FILE_BYTES).read_to_end(&mut bytes).map_err(|e| e.to_string())?;
    decode::json(&bytes)
}

/// Validates the decoded JSON of a file as the document `id`, which comes from the file's name.
///
/// # Errors
/// `bad_request` if the JSON is not an object, or has a different `_id`.
pub fn document(id: &str, json: Vec<u8>) -> crate::error::Result<IdentifiedDocument> {
    Document::parse_stored(&json.into(), ValueModel::Json)?.with_id(DocumentId::of_string(id)?)
}

/// Parses the decoded JSON of an `_indexes.jdb` file.
pub fn indexes(json: &[u8]) -> Result<Vec<OldIndex>, String> {
    serde_json::from_slice(json).map_err(|e| e.to_string())
}

/// An entry in the ZIP file of a JettraDBVM backup.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OldFile {
    /// The name of its collection.
    pub col: String,
    pub holds: Holds,
    /// Its path in the ZIP file.
    pub name: String,
}

/// The kind of content that a backup entry has.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holds {
    /// The index definitions of the collection.
    Indexes,
    /// The document with this id.
    Document(String),
    /// A file that JettraDBVM did not write.
    Unknown,
}

/// A JettraDBVM backup of one database: a ZIP file with entries named `<collection>/<id>.jdb`.
pub struct OldBackup(ZipArchive<BufReader<File>>);

impl OldBackup {
    /// Opens the file at `path`; `None` if it holds files, but none of JettraDBVM. The backup of an empty database is
    /// a ZIP without files.
    ///
    /// # Errors
    /// Fails if the file cannot be opened or is not a complete ZIP file.
    pub fn open(path: &Path) -> Result<Option<OldBackup>, String> {
        let file = File::open(path).map_err(|e| format!("{}: {e}", path.display()))?;
        let zip = ZipArchive::new(BufReader::new(file))
            .map_err(|e| format!("{} is not a complete ZIP file: {e}", path.display()))?;
        let backup = OldBackup(zip);
        let files = backup.files();
        let is_old = files.is_empty() || files.iter().any(|file| file.holds != Holds::Unknown);
        Ok(is_old.then_some(backup))
    }

    /// Lists the entries, sorted by collection. Folders and previous versions of documents are omitted.
    pub fn files(&self) -> Vec<OldFile> {
        let names = self.0.file_names().filter_map(|name| name.ok().map(std::borrow::Cow::into_owned));
        let mut files: Vec<_> = names
            .filter_map(|name| {
                let (col, rest) = name.trim_start_matches('/').split_once('/').unwrap_or_default();
                let holds = match rest.strip_suffix(&format!(".{EXTENSION}")) {
                    _ if name.ends_with('/') || rest.starts_with("_versions/") => return None,
                    Some("_indexes") => Holds::Indexes,
                    Some(id) => Holds::Document(id.to_owned()),
                    None => Holds::Unknown,
                };
                Some(OldFile { col: col.to_owned(), holds, name })
            })
            .collect();
        files.sort();
        files
    }

    /// Reads an entry and decodes it to JSON.
    pub fn read(&mut self, name: &str) -> Result<Vec<u8>, String> {
        let mut bytes = Vec::new();
        let file = self.0.by_name(name).map_err(|e| e.to_string())?;
        file.take(MAX_FILE_BYTES).read_to_end(&mut bytes).map_err(|e| e.to_string())?;
        decode::json(&bytes)
    }
}
