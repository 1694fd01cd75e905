//! The window functions of a `SELECT`, and their translation to the window operator.

use super::terms::{Aggregate, Order};
use crate::dialect::scalar::Scalar;
use crate::document::ValueModel;
use crate::query::logical::{self, Frame, FrameBound, WindowFunction, WindowOutput};

/// The calls that share `PARTITION BY` and `ORDER BY`, and therefore a sort. Each appends a column to the row.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Window {
    pub keys: WindowKeys,
    pub calls: Vec<WindowCall>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::dialect) struct WindowKeys {
    pub partition: Vec<Scalar>,
    pub order: Vec<Order>,
}

impl WindowKeys {
    pub fn iter(&self) -> impl Iterator<Item = &Scalar> {
        self.partition.iter().chain(self.order.iter().map(|term| &term.by))
    }
}

#[derive(Debug, Clone)]
pub(in crate::dialect) struct WindowCall {
    pub name: &'static str,
    pub function: Analytic,
    pub frame: Frame,
}

/// A [`WindowFunction`] before its arguments are lowered.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::dialect) enum Analytic {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    Ntile(u64),
    Shift { value: Scalar, by: i64, default: Option<Scalar> },
    Nth(Scalar, u64),
    Last(Scalar),
    Aggregate(Aggregate),
}

impl PartialEq for WindowCall {
    fn eq(&self, other: &Self) -> bool {
        let is_same = |a: FrameBound, b: FrameBound| match (a, b) {
            (FrameBound::Unbounded, FrameBound::Unbounded) => true,
            (FrameBound::Rows(a), FrameBound::Rows(b)) | (FrameBound::Groups(a), FrameBound::Groups(b)) => a == b,
            (FrameBound::Range(a), FrameBound::Range(b)) => a.to_json() == b.to_json(),
            _ => false,
        };
        self.function == other.function
            && is_same(self.frame.start, other.frame.start)
            && is_same(self.frame.end, other.frame.end)
    }
}

impl Window {
    /// All of its expressions.
    pub fn scalars(&mut self) -> Vec<&mut Scalar> {
        let WindowKeys { partition, order } = &mut self.keys;
        let mut all: Vec<_> = partition.iter_mut().chain(order.iter_mut().map(|term| &mut term.by)).collect();

        for call in &mut self.calls {
            match &mut call.function {
                Analytic::Shift { value, default, .. } => all.extend(std::iter::once(value).chain(default)),
                Analytic::Nth(value, _) | Analytic::Last(value) => all.push(value),
                Analytic::Aggregate(aggregate) => all.push(&mut aggregate.of),
                _ => {}
            }
        }
        all
    }

    pub(super) fn lower(&self, model: ValueModel) -> logical::Window {
        let output = |call: &WindowCall| WindowOutput { function: call.function.lower(model), frame: call.frame };
        logical::Window::sql(
            self.keys.partition.iter().map(|key| key.lower(model)).collect(),
            self.keys.order.iter().map(|term| term.lower(model)).collect(),
            self.calls.iter().map(output).collect(),
        )
    }
}

impl Analytic {
    fn lower(&self, model: ValueModel) -> WindowFunction {
        match self {
            Analytic::RowNumber => WindowFunction::RowNumber,
            Analytic::Rank => WindowFunction::Rank,
            Analytic::DenseRank => WindowFunction::DenseRank,
            Analytic::PercentRank => WindowFunction::PercentRank,
            Analytic::CumeDist => WindowFunction::CumeDist,
            Analytic::Ntile(buckets) => WindowFunction::Ntile(*buckets),
            Analytic::Shift { value, by, default } => WindowFunction::Shift {
                value: value.lower(model),
                by: *by,
                default: default.as_ref().map(|default| default.lower(model)),
            },
            Analytic::Nth(value, position) => WindowFunction::Nth(value.lower(model), *position),
            Analytic::Last(value) => WindowFunction::Last(value.lower(model)),
            Analytic::Aggregate(aggregate) => WindowFunction::Aggregate(aggregate.lower(model)),
        }
    }
}
