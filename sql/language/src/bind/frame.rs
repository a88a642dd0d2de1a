//! Binds the frame of a window: `ROWS`, `GROUPS` or `RANGE`.

use super::Binder;
use super::dialect::RangeBound;
use super::query::Key;
use engine::tree::{Col, Distance, Expr, Frame, FrameBound};
use sqlparser::ast::{self, WindowFrameBound, WindowFrameUnits};
use tables::Error;
use tables::Result;
use tables::postgres::SqlState;

impl Binder<'_> {
    /// `keys` are those of the window's `ORDER BY`. Without a frame, a row sees all rows up to its
    /// last peer.
    pub(super) fn frame(
        &mut self,
        written: Option<&ast::WindowFrame>,
        keys: &[Key<'_>],
        computed: &mut Vec<(Col, Expr)>,
    ) -> Result<Frame> {
        use WindowFrameBound::{CurrentRow, Following, Preceding};
        let Some(ast::WindowFrame { units, start_bound, end_bound }) = written else {
            return Ok(Frame { end: FrameBound::Groups(None), ..Frame::WHOLE });
        };
        let end_bound = end_bound.as_ref().unwrap_or(&CurrentRow);
        if matches!(
            (start_bound, end_bound),
            (Following(None), _)
                | (_, Preceding(None))
                | (Following(_), CurrentRow | Preceding(_))
                | (CurrentRow, Preceding(_))
        ) {
            let message = format!("a frame cannot begin at {start_bound} and end at {end_bound}");
            return Err(Error::syntax(message).with_state(SqlState::WindowingError));
        }
        let mut bound = |bound: &WindowFrameBound| match bound {
            Preceding(None) | Following(None) => Ok(FrameBound::Unbounded),
            CurrentRow if *units == WindowFrameUnits::Rows => Ok(FrameBound::Rows(None)),
            CurrentRow => Ok(FrameBound::Groups(None)),
            Preceding(Some(distance)) => self.away(*units, distance, true, keys, computed),
            Following(Some(distance)) => self.away(*units, distance, false, keys, computed),
        };
        Ok(Frame { start: bound(start_bound)?, end: bound(end_bound)? })
    }

    fn away(
        &mut self,
        units: WindowFrameUnits,
        distance: &ast::Expr,
        is_preceding: bool,
        keys: &[Key<'_>],
        computed: &mut Vec<(Col, Expr)>,
    ) -> Result<FrameBound> {
        let locals = self.level().locals.clone();
        if units != WindowFrameUnits::Range {
            let count = self.count(&units.to_string(), distance)?;
            let column = self.column_for(count, "distance", &locals, computed);
            let distance = Some(Distance { column, is_preceding });
            let is_rows = units == WindowFrameUnits::Rows;
            return Ok(if is_rows { FrameBound::Rows } else { FrameBound::Groups }(distance));
        }
        let [(key, options)] = keys else {
            return Err(Error::syntax("RANGE with an offset needs ORDER BY with one key")
                .with_state(SqlState::WindowingError));
        };
        let is_lower = is_preceding != (options.sort == Some(ast::OrderBySort::Desc));
        let RangeBound { key, value, distance } =
            self.dialect.range_bound(self, key, distance, is_lower)?;
        let mut column = |expr, name| self.column_for(expr, name, &locals, computed);
        Ok(FrameBound::Value {
            key: column(key, "key"),
            value: column(value, "bound"),
            distance: Distance { column: column(distance, "distance"), is_preceding },
        })
    }
}
