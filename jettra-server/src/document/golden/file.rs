//! The golden file. Each case is a line, followed by its indented records:
//!
//! ```text
//! <kind> <source> on <document>
//!   <model> <level> <digest of the outcomes on all documents> <outcome on this document>
//!   guide <level> <start of the upgrade step in the changelog, if that level changes a result>
//! ```

use std::fmt;

use crate::document::ValueModel;

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/operators.txt");

pub struct Case {
    /// Selects the parser for `source`.
    pub kind: String,
    /// JSON in which `"?"` stands for the field `x` of the document.
    pub source: String,
    pub document: String,
    pub records: Vec<Record>,
    pub guide_rows: Vec<GuideRow>,
}

/// Refers to the row of the compatibility page that describes how a feature level changes a case.
pub struct GuideRow {
    pub level: u64,
    /// The start of the row's first cell.
    pub input: String,
}

/// The outcome of a case from a feature level on.
#[derive(PartialEq, Eq)]
pub struct Record {
    pub model: ValueModel,
    pub level: u64,
    pub outcome: String,
}

pub fn read() -> Vec<Case> {
    let mut cases: Vec<Case> = Vec::new();

    for line in std::fs::read_to_string(PATH).unwrap().lines() {
        if let Some(row) = line.strip_prefix("  guide ") {
            let (level, input) = row.split_once(' ').expect(line);
            let row = GuideRow { level: level.parse().expect(line), input: input.into() };
            cases.last_mut().expect(line).guide_rows.push(row);
        } else if let Some(record) = line.strip_prefix("  ") {
            let (model, rest) = record.split_once(' ').expect(line);
            let (level, outcome) = rest.split_once(' ').expect(line);
            let model = ValueModel::parse(model).expect(line);
            let record = Record { model, level: level.parse().expect(line), outcome: outcome.into() };
            cases.last_mut().expect(line).records.push(record);
        } else {
            let (kind, rest) = line.split_once(' ').expect(line);
            let (source, document) = rest.split_once(" on ").expect(line);
            cases.push(Case {
                kind: kind.into(),
                source: source.into(),
                document: document.into(),
                records: Vec::new(),
                guide_rows: Vec::new(),
            });
        }
    }
    cases
}

/// Replaces the file atomically, because other tests read it.
pub fn write(cases: &[Case]) {
    let temporary = format!("{PATH}.new");
    std::fs::write(&temporary, cases.iter().map(Case::to_string).collect::<String>()).unwrap();
    std::fs::rename(temporary, PATH).unwrap();
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} {} on {}", self.kind, self.source, self.document)?;
        self.records.iter().try_for_each(|record| write!(f, "{record}"))?;
        self.guide_rows.iter().try_for_each(|row| writeln!(f, "  guide {} {}", row.level, row.input))
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  {} {} {}", self.model.as_str(), self.level, self.outcome)
    }
}
