//! The definitions of windows and their frames, after `OVER` and in the `WINDOW` clause.

use sqlparser::ast::{
    Expr, Ident, NamedWindowDefinition, NamedWindowExpr, WindowFrame, WindowFrameBound, WindowFrameUnits, WindowSpec,
    WindowType,
};

use super::binder::{Binder, Clause};
use crate::dialect::ambiguity::Usage;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::WindowDefinition;
use crate::document::numeric::Numeric;
use crate::document::value::Kind;
use crate::error::Result;
use crate::query::logical::{Frame, FrameBound};

impl Binder<'_> {
    /// Binds the `WINDOW` clause. A definition may extend an earlier one.
    pub fn define_windows(&mut self, definitions: &[NamedWindowDefinition]) -> Result<()> {
        self.check_length("named windows", definitions.len())?;

        for NamedWindowDefinition(name, expression) in definitions {
            self.at(name);
            let definition = match expression {
                NamedWindowExpr::NamedWindow(other) => self.named_window(other)?,
                NamedWindowExpr::WindowSpec(spec) => self.within(Clause::Window, |binder| binder.window(spec))?,
            };
            if self.named_windows.insert(name.value.to_ascii_lowercase(), definition).is_some() {
                return Err(self.error(format!("the window {name} is defined twice")));
            }
        }
        Ok(())
    }

    /// Records the keys of windows that may be meant as columns, which a window cannot see.
    pub fn note_window_aliases(&mut self) {
        let keys = self.windows.iter().flat_map(|window| window.keys.iter());
        let paths = keys.filter_map(|key| if let Scalar::Field { path, .. } = key { Some(path.text()) } else { None });
        let aliases: Vec<Ident> = paths.filter(|name| self.is_alias(name)).map(Ident::new).collect();

        aliases.iter().for_each(|name| self.note_name(name, Usage::Alias));
    }

    pub fn over(&mut self, over: &WindowType) -> Result<WindowDefinition> {
        match over {
            WindowType::NamedWindow(name) => self.named_window(name),
            WindowType::WindowSpec(spec) => self.window(spec),
        }
    }

    fn named_window(&mut self, name: &Ident) -> Result<WindowDefinition> {
        self.at(name);
        let Some(definition) = self.named_windows.get(&name.value.to_ascii_lowercase()).cloned() else {
            return Err(self.error(format!("unknown window {name}; define it with WINDOW {name} AS (…)")));
        };

        self.count_copy(definition.keys.iter().map(Scalar::size).sum())?;
        Ok(definition)
    }

    fn window(&mut self, spec: &WindowSpec) -> Result<WindowDefinition> {
        let WindowSpec { window_name, partition_by, order_by, window_frame } = spec;
        self.check_length("keys of a window", partition_by.len() + order_by.len())?;

        let mut definition = WindowDefinition::default();
        if let Some(name) = window_name {
            definition = self.named_window(name)?;
            if definition.frame.is_some() {
                return Err(
                    self.error(format!("the window {name} has a frame and cannot be extended; use OVER {name}"))
                );
            }
            let replaces_order = !order_by.is_empty() && !definition.keys.order.is_empty();
            if replaces_order || !partition_by.is_empty() {
                return Err(self.error(format!("cannot replace PARTITION BY or ORDER BY of the window {name}")));
            }
        }

        for key in partition_by {
            definition.keys.partition.push(self.scalar(key)?);
        }
        for term in order_by {
            definition.keys.order.push(self.order(term, Self::scalar)?);
        }
        if let Some(frame) = window_frame {
            definition.frame = Some(self.frame(frame, definition.keys.order.len())?);
        }
        Ok(definition)
    }

    fn frame(&mut self, frame: &WindowFrame, order_terms: usize) -> Result<Frame> {
        use WindowFrameBound::{CurrentRow, Following, Preceding};

        let WindowFrame { units, start_bound: start, end_bound } = frame;
        let end = end_bound.as_ref().unwrap_or(&CurrentRow);
        if let (Following(None), _)
        | (_, Preceding(None))
        | (CurrentRow, Preceding(_))
        | (Following(_), Preceding(_) | CurrentRow) = (start, end)
        {
            return Err(self.error("the frame ends before it starts: write the earlier bound first"));
        }

        let frame = Frame { start: self.frame_bound(*units, start)?, end: self.frame_bound(*units, end)? };
        if order_terms != 1 && [frame.start, frame.end].iter().any(|bound| matches!(bound, FrameBound::Range(_))) {
            return Err(self.error("RANGE with an offset requires exactly one term in the window's ORDER BY"));
        }
        Ok(frame)
    }

    fn frame_bound(&mut self, units: WindowFrameUnits, bound: &WindowFrameBound) -> Result<FrameBound> {
        let counted = if units == WindowFrameUnits::Rows { FrameBound::Rows } else { FrameBound::Groups };
        let is_preceding = matches!(bound, WindowFrameBound::Preceding(_));
        let offset = match bound {
            WindowFrameBound::CurrentRow => return Ok(counted(0)),
            WindowFrameBound::Preceding(None) | WindowFrameBound::Following(None) => return Ok(FrameBound::Unbounded),
            WindowFrameBound::Preceding(Some(offset)) | WindowFrameBound::Following(Some(offset)) => offset,
        };

        if units == WindowFrameUnits::Range {
            let distance = self.range_offset(offset)?;
            return Ok(FrameBound::Range(if is_preceding { distance.negated() } else { distance }));
        }
        match self.constant_integer(offset)? {
            Some(count @ 0..) => Ok(counted(if is_preceding { -count } else { count })),
            _ => Err(self.error(format!("an offset of {units} must be a non-negative integer"))),
        }
    }

    fn range_offset(&mut self, offset: &Expr) -> Result<Numeric> {
        let is_interval = matches!(offset, Expr::Interval(_));
        self.refuse(&[(is_interval, "INTERVAL", "order by UNIXEPOCH(time), and give the offset in seconds")])?;

        let offset = self.within(Clause::Constant, |binder| binder.folded_scalar(offset))?;
        if let Some(value) = offset.constant(self.model).filter(|value| value.kind() == Kind::Number) {
            let number = self.placed(Numeric::of(value))?;
            if (0.0..f64::INFINITY).contains(&number.to_f64()) {
                return Ok(number);
            }
        }
        Err(self.error("an offset of RANGE must be a finite, non-negative number"))
    }
}
