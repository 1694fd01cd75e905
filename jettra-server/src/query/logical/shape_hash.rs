//! A hash that queries share if they differ only in their values. Other queries may share it too.

use std::hash::{Hash, Hasher};
use std::mem::discriminant;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::order::SortKey;
use super::plan::{Operator, Pipeline, Scan};
use crate::document::filter::Test;
use crate::document::{Filter, Sort};

/// Expressions whose lengths differ by less may be the same one with other values.
const EXPRESSION_CLASS_BYTES: usize = 16;

/// The hash of the parts that have been added.
#[derive(Debug, Clone, Copy, Default)]
pub struct ShapeHash(u64);

impl Hasher for ShapeHash {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

impl ShapeHash {
    pub fn add_name(&mut self, name: &str) {
        self.write(name.as_bytes());
    }

    pub fn add_scan(&mut self, scan: &Scan) {
        self.add_name(&scan.collection);
        self.add_filter(&scan.filter);
        self.add_sort(&scan.sort);
        self.add_magnitude(scan.end().unwrap_or(usize::MAX));
    }

    pub fn add_pipeline(&mut self, pipeline: &Pipeline) {
        for stage in &pipeline.stages {
            discriminant(&stage.operator).hash(self);
            match &stage.operator {
                Operator::Match(filter) => self.add_filter(filter),
                Operator::Sort { key: SortKey::Paths(sort), .. } => self.add_sort(sort),
                Operator::Limit(rows) => self.add_magnitude(*rows),
                _ => {}
            }
        }
    }

    pub fn add_filter(&mut self, filter: &Filter) {
        self.add_test(&filter.test);
    }

    fn add_test(&mut self, test: &Test) {
        discriminant(test).hash(self);
        match test {
            Test::All(tests) | Test::Any(tests) => tests.iter().for_each(|test| self.add_test(test)),
            Test::Not(test) => self.add_test(test),
            Test::At(path, condition) => {
                self.add_name(path.text());
                discriminant(condition).hash(self);
            }
            Test::Expression(expression) => self.write_usize(expression.json().len() / EXPRESSION_CLASS_BYTES),
            Test::Search(_) | Test::Schema(_) => {}
        }
    }

    fn add_sort(&mut self, sort: &Sort) {
        sort.parts.iter().for_each(|part| self.add_name(part.path.text()));
    }

    fn add_magnitude(&mut self, rows: usize) {
        self.write_u32(rows.leading_zeros());
    }
}
