//! Script tests: each case in `cases/` runs through every entry point that can express it, in both value models.
//! `docs/internals/testing.md` describes the format.
//!
//! - `script`: parses a script
//! - `call`: parses a mongosh call, from which the HTTP request and the MongoDB command are derived
//! - `http`, `driver`, `text`: the entry points
//! - `outcome`: the results of the entry points in one form
//! - `values`: converts and prints typed values
//! - `runner`: runs a script and compares its results

mod call;
mod driver;
mod http;
mod outcome;
mod runner;
mod script;
mod text;
mod values;

const CASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/system/scripts/cases");

macro_rules! scripts {
    ($($name:ident),* $(,)?) => {
        const SCRIPTS: &[&str] = &[$(stringify!($name)),*];
        $(
            #[tokio::test]
            async fn $name() {
                runner::run(&format!("{CASES}/{}.txt", stringify!($name))).await;
            }
        )*
    };
}

scripts!(
    changed_collection,
    collations,
    collection_options,
    computed_projections,
    counts,
    deletes,
    finds,
    functions,
    geospatial,
    graphs,
    groups,
    index_names,
    inserts,
    joins,
    positions,
    projections,
    shapes,
    sorts,
    stage_options,
    text_search,
    typed_sql,
    types,
    updates,
);

#[test]
fn every_script_has_a_test() {
    for file in std::fs::read_dir(CASES).unwrap() {
        let path = file.unwrap().path();
        assert!(SCRIPTS.contains(&path.file_stem().unwrap().to_str().unwrap()), "{} has no test", path.display());
    }
}
