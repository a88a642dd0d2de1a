//! Binds the frame of a window: `ROWS`, `GROUPS` or `RANGE`.

use super::query::Key;
use super::{Binder, Operand};
use crate::googlesql::conversions::{convert, cost, unify};
use engine::tree::{Col, Distance, Expr, ExprKind, Frame, FrameBound};
use scalar::Type;
use sqlparser::ast::{self, BinaryOperator, Ident, WindowFrameBound, WindowFrameUnits};
use tables::Error;
use tables::Result;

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
            return Err(Error::syntax(message));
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
            return Err(Error::syntax("RANGE with an offset needs ORDER BY with one key"));
        };
        let key = match key.data_type {
            Type::Float32 => convert(key.clone().into(), &Type::Float64, None)?,
            _ => key.clone(),
        };
        let distance = self.range_distance(&key.data_type, distance)?;
        let is_lower = is_preceding != (options.asc == Some(false));
        let value = self.moved(&key, &distance, is_lower)?;
        let mut both = unify(vec![key.into(), value.into()], self.zone())?;
        let mut column = |expr, name| self.column_for(expr, name, &locals, computed);
        Ok(FrameBound::Value {
            key: column(both.remove(0), "key"),
            value: column(both.remove(0), "bound"),
            distance: Distance { column: column(distance, "distance"), is_preceding },
        })
    }

    fn range_distance(&mut self, key: &Type, distance: &ast::Expr) -> Result<Expr> {
        let distance = self.constant("RANGE", distance)?;
        let to = match (key, &distance.expr.data_type) {
            (Type::Date, Type::Int64) => &Type::Int64,
            (Type::Date | Type::Timestamp | Type::Interval, _) => &Type::Interval,
            _ if key.is_number() => key,
            _ => {
                let message = format!("RANGE with an offset does not accept {key}");
                return Err(Error::type_error(message).with_hint("use ROWS"));
            }
        };
        if cost(&distance, to).is_none() {
            let message = format!("RANGE over {key} needs an {to}, not {}", distance.type_name());
            return Err(Error::type_error(message));
        }
        convert(distance, to, self.zone())
    }

    /// `key - distance` or `key + distance`. It is NULL if it overflows.
    fn moved(&mut self, key: &Expr, distance: &Expr, is_lower: bool) -> Result<Expr> {
        let name = |name: &str| Box::new(ast::Expr::Identifier(Ident::new(name)));
        let op = if is_lower { BinaryOperator::Minus } else { BinaryOperator::Plus };
        let sum = ast::Expr::BinaryOp { left: name("key"), op, right: name("distance") };
        let Operand { mut expr, .. } = self.with_name("key", key.clone().into(), |binder| {
            binder.with_name("distance", distance.clone().into(), |binder| binder.expr(&sum))
        })?;
        if let ExprKind::Call(function, operands) = expr.kind {
            expr.kind = ExprKind::SafeCall(function, operands);
        }
        Ok(expr)
    }
}
