//! Finds the tables that a query asks about by name, so that a system table omits the rows of all
//! others (Z15). The query still checks its conditions.

use engine::tree::{Col, Expr, ExprKind, JoinKind, Rel};
use scalar::Datum;
use scalar::order::Comparison;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The system tables that have the name of a row's table, with the position of that column.
const NAMED: [(&str, usize); 6] = [
    ("INFORMATION_SCHEMA.COLUMNS", 2),
    ("INFORMATION_SCHEMA.COLUMN_OPTIONS", 2),
    ("INFORMATION_SCHEMA.INDEXES", 2),
    ("INFORMATION_SCHEMA.INDEX_COLUMNS", 2),
    ("INFORMATION_SCHEMA.TABLES", 2),
    (CLASSES, 1),
];
/// Its first column is the OID.
const CLASSES: &str = "PG_CATALOG.PG_CLASS";
/// The system tables that have this OID instead.
const NUMBERED: [(&str, usize); 3] =
    [("PG_CATALOG.PG_ATTRIBUTE", 0), ("PG_CATALOG.PG_CONSTRAINT", 7), ("PG_CATALOG.PG_INDEX", 1)];

/// For each system table of a statement, the literal or the parameter of each of its uses.
#[derive(Debug, Default)]
pub(crate) struct Wanted(BTreeMap<usize, Vec<Option<ExprKind>>>);

/// Sources of rows, and the equalities that hold for each row that they make together.
#[derive(Default)]
struct Block<'r> {
    sources: Vec<&'r Rel>,
    equal: Vec<(Col, &'r Expr)>,
}

impl Wanted {
    pub(crate) fn of(rel: &Rel) -> Wanted {
        let (mut wanted, mut seen) = (Wanted::default(), BTreeSet::new());
        wanted.add(rel);
        rel.each_expr(&mut |expr| wanted.add_subqueries(expr, &mut seen));
        wanted
    }

    /// The names for one system table, or `None` if all its rows are needed.
    pub(super) fn names(&self, index: usize, parameters: &[Datum]) -> Option<Vec<String>> {
        let name = |of: &Option<ExprKind>| match of.as_ref()? {
            ExprKind::Literal(Datum::String(name)) => Some(name.to_string()),
            ExprKind::Parameter(at) if let Datum::String(name) = parameters.get(*at)? => {
                Some(name.to_string())
            }
            _ => None,
        };
        self.0.get(&index)?.iter().map(name).collect()
    }

    /// The uses of a `WITH` query may share one subquery. `seen` has the addresses of all so far.
    fn add_subqueries(&mut self, expr: &Expr, seen: &mut BTreeSet<usize>) {
        if let ExprKind::Subquery(subquery) = &expr.kind
            && seen.insert(Arc::as_ptr(subquery).addr())
        {
            self.add(&subquery.rel);
            subquery.rel.each_expr(&mut |expr| self.add_subqueries(expr, seen));
        }
        expr.operands().iter().for_each(|operand| self.add_subqueries(operand, seen));
    }

    fn add(&mut self, rel: &Rel) {
        let mut block = Block::default();
        self.gather(rel, &mut block);
        for source in &block.sources {
            if let Rel::System { index, .. } = source {
                self.0.entry(*index).or_default().push(block.name_of(source).cloned());
            }
            source.inputs().into_iter().for_each(|input| self.add(input));
        }
    }

    fn gather<'r>(&mut self, rel: &'r Rel, block: &mut Block<'r>) {
        match rel {
            Rel::Filter { conditions, .. } => block.require(conditions),
            Rel::Map { columns, .. } => {
                block.equal.extend(columns.iter().map(|(to, of)| (*to, of)))
            }
            Rel::Join(join) if join.kind == JoinKind::Inner => block.require(&join.on),
            Rel::Join(join) if join.kind == JoinKind::Left => {
                self.add(&join.right);
                return self.gather(&join.left, block);
            }
            _ => return block.sources.push(rel),
        }
        rel.inputs().into_iter().for_each(|input| self.gather(input, block));
    }
}

impl<'r> Block<'r> {
    fn require(&mut self, conditions: &'r [Expr]) {
        for condition in conditions {
            match &condition.kind {
                ExprKind::And(all) => self.require(all),
                ExprKind::Compare(Comparison::Equal, pair) => {
                    self.equal.extend(pair[0].as_column().map(|column| (column, &pair[1])));
                    self.equal.extend(pair[1].as_column().map(|column| (column, &pair[0])));
                }
                _ => {}
            }
        }
    }

    /// All columns that have the value of this one.
    fn equal_to(&self, column: Col) -> BTreeSet<Col> {
        let pairs = self.equal.iter().filter_map(|(one, other)| Some([*one, other.as_column()?]));
        let mut all = BTreeSet::from([column]);
        while let Some(pair) =
            pairs.clone().find(|[one, other]| all.contains(one) != all.contains(other))
        {
            all.extend(pair);
        }
        all
    }

    fn name_of(&self, source: &Rel) -> Option<&'r ExprKind> {
        if let Some(oid) = column_of(source, &NUMBERED) {
            let same = self.equal_to(oid);
            let is_joined = |other: &&&Rel| {
                column_of(other, &[(CLASSES, 0)]).is_some_and(|oid| same.contains(&oid))
            };
            return self.sources.iter().filter(is_joined).find_map(|classes| self.name_of(classes));
        }
        let same = self.equal_to(column_of(source, &NAMED)?);
        let mut values =
            self.equal.iter().filter(|(column, _)| same.contains(column)).map(|(_, of)| &of.kind);
        values.find(|value| matches!(value, ExprKind::Literal(_) | ExprKind::Parameter(_)))
    }
}

fn column_of(source: &Rel, positions: &[(&str, usize)]) -> Option<Col> {
    let Rel::System { name, columns, .. } = source else { return None };
    positions.iter().find(|(of, _)| of == name).map(|(_, position)| columns[*position])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_position_is_that_of_the_table() {
        let column = |(name, position): &(&str, usize)| {
            let name = name.to_lowercase();
            let (schema, name) = name.split_once('.').unwrap();
            &crate::system::columns(schema, name).unwrap()[*position].name[..]
        };
        let mut names = Vec::from_iter(NAMED.iter().chain(&NUMBERED).map(column));
        names.dedup();
        assert_eq!(names, ["TABLE_NAME", "relname", "attrelid", "conrelid", "indrelid"]);
    }
}
