//! References from the manual to pages and tests, and from the source to the manual.

use std::path::{Path, PathBuf};

use regex::Regex;

use crate::common::{read_file, repository};

/// The folders with the project's own files. The fixtures are frozen, so they are not checked.
const FOLDERS: [&str; 10] = [
    ".ci",
    "bench",
    "docs",
    "examples",
    "jettra-client",
    "jettra-server",
    "jettra-shell",
    "packaging",
    "patches",
    "tests",
];
const SKIPPED: [&str; 4] = ["target", "node_modules", "__pycache__", "tests/fixtures"];

fn collect_files(dir: &Path, files: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let name = entry.file_name().to_string_lossy().into_owned();
        if !entry.path().is_dir() {
            files.push(entry.path());
        } else if !name.starts_with('.') && !SKIPPED.iter().any(|skipped| entry.path().ends_with(skipped)) {
            collect_files(&entry.path(), files);
        }
    }
}

/// Every text file of the project, with its content.
fn text_files() -> Vec<(PathBuf, String)> {
    let root = repository();
    let mut files = ["README.md", "CONTRIBUTING.md", "CHANGELOG.md", "Cargo.toml"].map(|name| root.join(name)).to_vec();
    for folder in FOLDERS {
        collect_files(&root.join(folder), &mut files);
    }
    files.into_iter().filter_map(|path| std::fs::read_to_string(&path).ok().map(|text| (path, text))).collect()
}

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// A page without its fenced code blocks.
fn prose(page: &str) -> String {
    page.split("```").step_by(2).collect()
}

/// The anchors that GitHub gives to the headings of a page.
fn anchors(page: &str) -> Vec<String> {
    let anchor = |heading: &str| {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
    };
    prose(page).lines().filter(|line| line.starts_with('#')).map(anchor).collect()
}

/// The targets of a page's relative links.
fn relative_links(page: &str) -> Vec<String> {
    let text = Regex::new("`[^`\n]*`").unwrap().replace_all(&prose(page), "").into_owned();
    let link = Regex::new(r"\]\(([^)\s]+)\)").unwrap();
    link.captures_iter(&text).map(|link| link[1].to_owned()).filter(|target| !target.contains("://")).collect()
}

#[test]
fn links_and_anchors_are_read_outside_code_only() {
    let page = "# `_id` and TTL, too\n[a](a.md#b) `[c](d)` [e](https://example.com)\n```\n# no\n[f](g)\n```\n";
    assert_eq!(anchors(page), ["_id-and-ttl-too"]);
    assert_eq!(relative_links(page), ["a.md#b"]);
}

#[test]
fn every_relative_link_resolves() {
    let (mut checked, mut broken) = (0, Vec::new());
    // Markdown under `src` is a template, whose links are checked in the generated page.
    let is_page = |path: &Path| is_markdown(path) && !path.to_string_lossy().contains("jettra-server/src/");
    for (path, page) in text_files().iter().filter(|(path, _)| is_page(path)) {
        for link in relative_links(page) {
            let (file, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let target = if file.is_empty() { path.clone() } else { path.with_file_name(file) };
            if !target.exists()
                || !(anchor.is_empty() || anchors(&read_file(&target)).iter().any(|known| known == anchor))
            {
                broken.push(format!("{}: {link}", path.display()));
            }
            checked += 1;
        }
    }
    assert!(broken.is_empty(), "broken links: {broken:#?}");
    assert!(checked > 100, "only {checked} links were found");
}

#[test]
fn the_readme_links_to_every_page() {
    let links = relative_links(&read_file("README.md"));
    for (path, _) in text_files() {
        let path = path.strip_prefix(repository()).unwrap();
        let is_page = path.starts_with("docs") && is_markdown(path);
        assert!(!is_page || links.iter().any(|link| Path::new(link) == path), "README.md lacks {}", path.display());
    }
}

#[test]
fn every_page_that_a_file_mentions_exists() {
    let mention = Regex::new(r"\bdocs/[\w/-]+\.md\b").unwrap();
    let (mut checked, mut missing) = (0, Vec::new());
    for (path, text) in text_files() {
        for page in mention.find_iter(&text).map(|found| found.as_str()) {
            if !repository().join(page).is_file() {
                missing.push(format!("{}: {page}", path.display()));
            }
            checked += 1;
        }
    }
    assert!(missing.is_empty(), "missing pages: {missing:#?}");
    assert!(checked > 20, "only {checked} mentions were found");
}

#[test]
fn every_guarantee_names_tests_that_exist() {
    let test = Regex::new(r"#\[(?:tokio::)?test\b.*\s+(?:#\[.*\s+)*(?:async )?fn (\w+)").unwrap();
    let files = text_files();
    let tests: Vec<_> = files.iter().flat_map(|(_, text)| test.captures_iter(text)).collect();
    let page = read_file("docs/guarantees.md");
    let (promises, _) = page.split_once("\n## What is not guaranteed").unwrap();
    let guarantees: Vec<_> = promises.split("\n- ").skip(1).collect();
    assert!(guarantees.len() > 25, "only {} guarantees were found", guarantees.len());

    let compatibility = read_file("docs/operate/compatibility.md");
    let of_upgrades = compatibility.match_indices("<sub>").map(|(at, _)| &compatibility[at..]);
    for guarantee in guarantees.into_iter().chain(of_upgrades) {
        let (_, named) = guarantee.split_once("<sub>").unwrap_or_else(|| panic!("no test is named for {guarantee}"));
        for name in named.split_once("</sub>").unwrap().0.split(',').map(|name| name.trim().trim_matches('`')) {
            assert!(tests.iter().any(|test| &test[1] == name), "there is no test {name}");
        }
    }
}

#[test]
fn the_source_files_that_the_developer_pages_name_exist() {
    let path = Regex::new(r"`((?:[\w-]+/)+(?:\w+\.rs)?)`").unwrap();
    let (root, mut checked) = (repository(), 0);
    let mut missing = Vec::new();
    for page in ["CONTRIBUTING.md", "docs/internals/architecture.md"] {
        for found in path.captures_iter(&read_file(page)) {
            if !root.join(&found[1]).exists() && !root.join("jettra-server/src").join(&found[1]).exists() {
                missing.push(format!("{page}: {}", &found[1]));
            }
            checked += 1;
        }
    }
    assert!(missing.is_empty(), "missing files: {missing:#?}");
    assert!(checked > 40, "only {checked} paths were found");
}

#[test]
fn the_runbook_covers_every_alert() {
    let runbook = read_file("docs/operate/runbook.md");
    let rules = read_file("packaging/monitoring/alerts.yaml");
    let alerts: Vec<_> = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();

    assert!(alerts.len() > 10, "only {} alerts were found", alerts.len());
    for alert in alerts {
        assert!(runbook.contains(&format!("`{alert}`")), "the runbook lacks {alert}");
    }
}
