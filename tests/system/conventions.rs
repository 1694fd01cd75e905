//! `.ci/run` selects tests by name, so an ignored test must say which kind it is.

use std::path::Path;

/// Appends each ignored test below `dir` to `found`, as its `#[ignore]` attribute and its name.
fn ignored_tests(dir: &Path, found: &mut Vec<(String, String)>) {
    for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            ignored_tests(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            let mut lines = text.lines().map(str::trim);
            while let Some(attribute) = lines.find(|line| line.starts_with("#[ignore")) {
                let name = lines.find_map(|line| line.split_once("fn ")).unwrap().1;
                found.push((attribute.to_owned(), name.to_owned()));
            }
        }
    }
}

#[test]
fn an_ignored_test_names_its_prerequisite_or_is_a_soak_test_or_a_tool() {
    let (root, mut found) = (Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), Vec::new());
    for dir in ["tests", "jettra-server/src", "jettra-client", "jettra-shell/src"] {
        ignored_tests(&root.join(dir), &mut found);
    }
    assert!(found.len() > 30, "{found:?}");
    for (attribute, name) in found {
        let is_skipped_by_ci = name.starts_with("soak_") || name.starts_with("manual_");
        assert!(is_skipped_by_ci || attribute.starts_with("#[ignore = \"needs "), "{attribute} {name}");
    }
}
