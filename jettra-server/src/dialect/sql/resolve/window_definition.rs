//! The definitions of windows and their frames, after `OVER` and in the `WINDOW` clause.

use sqlparser::ast::{
    Expr, Ident, NamedWindowExpr, WindowFrame, WindowFrameBound, WindowFrameUnits, WindowSpec, WindowType,
};

use super::walker::{Walker, WindowDefinition};
use crate::dialect::sql::term::Term;
use crate::document::number::numeric::Numeric;
use crate::document::value::Kind;
use crate::error::Result;
use crate::query::logical::{Frame, FrameBound};

impl Walker<'_, '_> {
    /// A definition in the `WINDOW` clause. It may extend an earlier one.
    pub fn window_definition(&mut self, definition: &NamedWindowExpr) -> Result<WindowDefinition> {
        match definition {
            NamedWindowExpr::NamedWindow(other) => self.named_window(other),
            NamedWindowExpr::WindowSpec(spec) => self.window(spec),
        }
    }

    pub(super) fn over(&mut self, over: &WindowType) -> Result<WindowDefinition> {
        match over {
            WindowType::NamedWindow(name) => self.named_window(name),
            WindowType::WindowSpec(spec) => self.window(spec),
        }
    }

    fn named_window(&mut self, name: &Ident) -> Result<WindowDefinition> {
        self.input.move_to_name(name);
        let Some(definition) = self.windows.get(&name.value.to_ascii_lowercase()) else {
            return Err(self.input.error(format!("unknown window {name}; define it with WINDOW {name} AS (…)")));
        };

        let keys = definition.partition.iter().chain(definition.order.iter().map(|(key, _)| key));
        self.context.counters.add_copy(keys.map(Term::size).sum())?;
        Ok(definition.clone())
    }

    fn window(&mut self, spec: &WindowSpec) -> Result<WindowDefinition> {
        let WindowSpec { window_name, partition_by, order_by, window_frame } = spec;
        self.input.check_length("keys of a window", partition_by.len() + order_by.len())?;

        let mut definition = WindowDefinition::default();
        if let Some(name) = window_name {
            definition = self.named_window(name)?;
            if definition.frame.is_some() {
                return Err(self
                    .input
                    .error(format!("the window {name} has a frame and cannot be extended; use OVER {name}")));
            }
            let replaces_order = !order_by.is_empty() && !definition.order.is_empty();
            if replaces_order || !partition_by.is_empty() {
                return Err(self.input.error(format!("cannot replace PARTITION BY or ORDER BY of the window {name}")));
            }
        }

        for key in partition_by {
            definition.partition.push(self.expression(key)?);
        }
        for term in order_by {
            definition.order.push(self.order_item(term, Self::expression)?);
        }
        if let Some(frame) = window_frame {
            definition.frame = Some(self.frame(frame, definition.order.len())?);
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
            return Err(self.input.error("the frame ends before it starts: write the earlier bound first"));
        }

        let frame = Frame { start: self.frame_bound(*units, start)?, end: self.frame_bound(*units, end)? };
        if order_terms != 1 && [frame.start, frame.end].iter().any(|bound| matches!(bound, FrameBound::Range(_))) {
            return Err(self.input.error("RANGE with an offset requires exactly one term in the window's ORDER BY"));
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
            _ => Err(self.input.error(format!("an offset of {units} must be a non-negative integer"))),
        }
    }

    fn range_offset(&mut self, offset: &Expr) -> Result<Numeric> {
        let is_interval = matches!(offset, Expr::Interval(_));
        self.input.reject(&[(is_interval, "INTERVAL", "order by UNIXEPOCH(time), and give the offset in seconds")])?;

        let offset = self.constant(offset)?;
        if let Some(value) = offset.constant(self.input.model()).filter(|value| value.kind() == Kind::Number) {
            let number = self.input.placed(Numeric::of(value))?;
            if (0.0..f64::INFINITY).contains(&number.to_f64()) {
                return Ok(number);
            }
        }
        Err(self.input.error("an offset of RANGE must be a finite, non-negative number"))
    }
}
