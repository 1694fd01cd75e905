//! The server's modules import only lower layers, and libraries stay in the modules that adapt them.

use std::path::{Path, PathBuf};

/// From the lowest layer to the highest, as in the crate's documentation.
const LAYERS: &[&str] = &[
    "limits",
    "error",
    "feature",
    "replay",
    "planted",
    "probes",
    "sys",
    "storage",
    "config",
    "document",
    "state",
    "query",
    "dialect",
    "transaction",
    "formats",
    "legacy",
    "backup",
    "tls",
    "peers",
    "raft",
    "cluster",
    "auth",
    "service",
    "net",
    "mongo",
    "http",
    "offline",
    "node",
    "cli",
    "fuzzing",
];

/// Files and folders that only tests compile.
const TEST_ONLY: &[&str] =
    &["testing.rs", "tests.rs", "tests", "suite.rs", "exec/model.rs", "reference", "openapi/generate"];

struct Source {
    /// Relative to `src`.
    path: PathBuf,
    /// The code without comments and without its test module.
    code: String,
}

impl Source {
    fn module(&self) -> &str {
        self.path.iter().next().unwrap().to_str().unwrap().trim_end_matches(".rs")
    }

    /// The top-level modules in paths that begin with `crate::`.
    fn imports(&self) -> Vec<&str> {
        let mut modules = Vec::new();
        for path in self.code.split("crate::").skip(1) {
            let Some(group) = path.strip_prefix('{') else {
                modules.push(identifier(path));
                continue;
            };
            let mut depth = 0;
            let items = group.split(';').next().unwrap().split(|c| {
                depth += i32::from(c == '{') - i32::from(c == '}');
                c == ',' && depth == 0
            });
            modules.extend(items.map(identifier).filter(|name| !name.is_empty()));
        }
        modules
    }

    /// Whether a path begins with the name of an external crate.
    fn names_crate(&self, name: &str) -> bool {
        // A comma without a space precedes a target in a log filter.
        let continues_path = |c: char| c == ':' || c == '_' || c == ',' || c.is_alphanumeric();
        self.code.match_indices(&format!("{name}::")).any(|(at, _)| !self.code[..at].ends_with(continues_path))
    }
}

fn identifier(text: &str) -> &str {
    text.trim_start().split(|c: char| c != '_' && !c.is_alphanumeric()).next().unwrap()
}

fn sources() -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let (mut pending, mut sources) = (vec![root.clone()], Vec::new());
    while let Some(path) = pending.pop() {
        if TEST_ONLY.iter().any(|name| path.ends_with(name)) || path.to_string_lossy().ends_with("_tests.rs") {
            continue;
        }
        if path.is_dir() {
            pending.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
            let code = lines.filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n");
            sources.push(Source { path: path.strip_prefix(&root).unwrap().to_owned(), code });
        }
    }
    sources.retain(|source| !["lib", "main"].contains(&source.module()));
    assert!(sources.len() > 200, "found only {} source files", sources.len());
    sources
}

#[test]
fn modules_import_only_lower_layers() {
    let rank = |module: &str| {
        LAYERS.iter().position(|layer| *layer == module).unwrap_or_else(|| panic!("add the module {module} to LAYERS"))
    };
    let mut upward = Vec::new();
    for source in sources() {
        let higher = source.imports().into_iter().filter(|import| rank(import) > rank(source.module()));
        upward.extend(higher.map(|import| format!("{} imports {import}", source.path.display())));
    }
    assert_eq!(upward, [""; 0]);
}

#[test]
fn the_service_names_no_http_crate() {
    let crates = ["axum", "http", "http_body_util", "hyper", "hyper_util", "reqwest", "tower"];
    for source in sources().iter().filter(|source| source.module() == "service") {
        assert_eq!(crates.iter().find(|name| source.names_crate(name)), None, "in {}", source.path.display());
    }
}

#[test]
fn consensus_and_storage_libraries_stay_in_their_adapters() {
    let sources = sources();
    for (library, home) in [("openraft", "raft"), ("lsm_tree", "storage/fjall")] {
        let users: Vec<_> = sources.iter().filter(|source| source.names_crate(library)).map(|s| &s.path).collect();
        assert!(!users.is_empty() && users.iter().all(|path| path.starts_with(home)), "{library} is used in {users:?}");
    }
}
