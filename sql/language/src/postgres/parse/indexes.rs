//! `CREATE INDEX` and `ALTER INDEX`.

use super::{Ddl, Parser};
use crate::syntax::dml::Name;
use crate::syntax::no_effect;
use sqlparser::ast::{BinaryOperator, Expr};
use std::num::NonZeroU16;
use tables::Result;
use tables::catalog::clauses::{IndexPart, Shape};
use tables::catalog::{METRICS, Method, Vectors};
use tables::change::NewOptions;
use tables::change::{AlterIndex, Change, CreateIndex, Element};
use tables::postgres::SqlState;

fn bare(expr: &Expr) -> &Expr {
    if let Expr::Nested(inner) = expr { bare(inner) } else { expr }
}

/// The columns of a condition that only asks them to have values.
pub(super) fn not_null(condition: &Expr) -> Option<Vec<String>> {
    match bare(condition) {
        Expr::IsNotNull(value) if let Expr::Identifier(name) = bare(value) => {
            Some(vec![name.value.clone()])
        }
        Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
            Some([not_null(left)?, not_null(right)?].concat())
        }
        _ => None,
    }
}

impl Parser<'_> {
    pub(super) fn create_index(&mut self, unique: bool) -> Result<Ddl> {
        self.facts.is_concurrent = self.eat("concurrently");
        // NULLs are distinct, so a unique index has no entries for them (G11).
        let mut index = CreateIndex {
            if_not_exists: self.eat("if not exists"),
            unique,
            null_filtered: unique,
            ..CreateIndex::default()
        };
        if index.if_not_exists || !self.is("on") {
            index.name = self.word()?;
        }
        self.expect("on")?;
        self.eat("only");
        index.table = self.name()?.text;
        if self.eat("using scann") {
            return self.create_vector_index(index);
        }
        let mut shape = Shape::default();
        let options = match self.clause("using", Self::word)?.as_deref() {
            None | Some("btree") => self.btree(&mut index, &mut shape)?,
            Some("hnsw") => self.clustered(Method::Hnsw, &mut index, &mut shape)?,
            Some("ivfflat") => self.clustered(Method::Ivfflat, &mut index, &mut shape)?,
            Some(_) => return Err(self.refusal("an index other than btree, hnsw or ivfflat")),
        };
        index.clauses.options.extend((!options.is_empty()).then_some((None, options)));
        if let Some((condition, text)) =
            self.clause("where", |parser| parser.with_text(Self::expr))?
        {
            let is_plain = shape.parts.iter().all(|part| part.expression.is_none());
            let has = |name: &String| {
                index.columns.iter().any(|(own, _)| own == name) || index.storing.contains(name)
            };
            index.not_null = not_null(&condition)
                .filter(|names| is_plain && names.iter().all(has))
                .unwrap_or_default();
            shape.predicate = Some(text);
        }
        let has_clauses = shape.predicate.is_some()
            || shape.parts.iter().any(|part| *part != IndexPart::default());
        index.clauses.shape = has_clauses.then(|| shape.into());
        Ok(Ddl::CreateIndex(index))
    }

    /// Parses the clauses of an ordinary index before `WHERE`, and returns its options.
    fn btree(&mut self, index: &mut CreateIndex, shape: &mut Shape) -> Result<NewOptions> {
        (index.columns, shape.parts) =
            self.enclosed(|parser| parser.list(Self::index_part))?.into_iter().unzip();
        index.storing = self.clause("include", Self::words)?.unwrap_or_default();
        self.eat("nulls distinct");
        index.null_filtered &= !self.eat("nulls not distinct");
        self.storage_parameters()?;
        let options = self.tuning()?;
        index.interleave_in = self.clause("interleave in", Self::name)?.map(|name| name.text);
        Ok(options)
    }

    /// The same for an index of pgvector.
    fn clustered(
        &mut self,
        method: Method,
        index: &mut CreateIndex,
        shape: &mut Shape,
    ) -> Result<NewOptions> {
        self.note_foreign(true, "an index of pgvector", "write USING scann");
        self.expect("(")?;
        let (name, expression) = self.indexed_value()?;
        self.eat("public .");
        // Only `ivfflat` has a default class.
        let class = if self.is_any(") ,") { None } else { Some(self.word()?) };
        let class = class.as_deref().or((method == Method::Ivfflat).then_some("vector_l2_ops"));
        let Some((metric, ..)) = METRICS.iter().find(|(.., own)| Some(*own) == class) else {
            let hint = format!("Name one of {}.", METRICS.map(|(.., class)| class).join(", "));
            return Err(match class {
                Some(class) => self.refusal(&format!("the operator class {class}")),
                None => SqlState::UndefinedObject.error(
                    "data type vector has no default operator class for access method \"hnsw\"",
                ),
            }
            .with_hint(hint));
        };
        if index.unique || !self.eat(")") || self.is("include") {
            return Err(self.refusal("a vector index that is unique or has several columns"));
        }
        (index.columns, shape.parts) =
            (vec![(name, false)], vec![IndexPart { expression, ..IndexPart::default() }]);
        index.clauses.vectors =
            Some(Vectors { metric: *metric, method, further: Vec::new(), storing: Vec::new() });
        let options = self.options_among(if method == Method::Hnsw {
            "ef_construction, m"
        } else {
            "lists"
        })?;
        match options
            .iter()
            .find(|(_, value)| value.as_ref().is_none_or(|of| of.parse::<NonZeroU16>().is_err()))
        {
            Some((name, _)) => Err(SqlState::InvalidParameterValue
                .error(format!("invalid value for option \"{name}\""))),
            None => Ok(options),
        }
    }

    /// `REINDEX INDEX name`. Other indexes never need it.
    pub(super) fn reindex(&mut self) -> Result<Ddl> {
        if !self.eat("index") {
            return Err(self.refusal("this form of REINDEX"));
        }
        self.facts.is_concurrent = self.eat("concurrently");
        Ok(Ddl::Spanner(Change::RebuildIndex(self.name()?.text)))
    }

    /// A column, or an expression with the name of its function.
    fn indexed_value(&mut self) -> Result<(String, Option<String>)> {
        let (expr, text) = match () {
            _ if self.is("(") => self.enclosed(|parser| parser.with_text(Self::expr))?,
            _ if matches!(self.word_at(1), "(" | ".") => {
                self.with_text(|parser| parser.above(super::expr::Power::Cast))?
            }
            _ => (Expr::Identifier(self.ident()?), String::new()),
        };
        let (name, expression) = match bare(&expr) {
            Expr::Identifier(name) => (&name.value[..], None),
            Expr::Function(call)
                if let Some(name) = call.name.0.last().and_then(|part| part.as_ident()) =>
            {
                (&name.value[..], Some(text))
            }
            _ => ("expr", Some(text)),
        };
        Ok((name.to_owned(), expression))
    }

    /// A column and whether it descends. An expression has the name of its function instead.
    pub(super) fn index_part(&mut self) -> Result<((String, bool), IndexPart)> {
        let (name, expression) = self.indexed_value()?;
        self.collation()?;
        let class = self.operator_class()?.filter(|class| class.ends_with("_pattern_ops"));
        let descends = !self.eat("asc") && self.eat("desc");
        let has_nulls_first = self.eat("nulls first") || !self.eat("nulls last") && descends;
        Ok((
            (name, descends),
            IndexPart { expression, class, has_nulls_swapped: has_nulls_first != descends },
        ))
    }

    fn operator_class(&mut self) -> Result<Option<String>> {
        if !self.token().text.ends_with("_ops") {
            return Ok(None);
        }
        let class = self.take().text;
        if !no_effect::lists(no_effect::OPERATOR_CLASSES, &class) {
            return Err(SqlState::UndefinedObject.error(format!(
                "operator class \"{class}\" does not exist for access method \"btree\""
            )));
        }
        Ok(Some(class))
    }

    pub(super) fn alter_index(&mut self, name: Name, if_exists: bool) -> Result<Ddl> {
        if !if_exists && self.sets_tuning() {
            return Ok(Ddl::Spanner(Change::SetOptions(Element::Index(name.text), self.tuning()?)));
        }
        if !if_exists && self.is("set (") && self.eat("set") {
            let options = self.stream_options()?;
            if options.iter().any(|(name, _)| name != "disable_search") {
                return Err(self.refusal("this form of ALTER INDEX"));
            }
            return Ok(Ddl::Spanner(Change::SetOptions(Element::Index(name.text), options)));
        }
        let is_added = self.is("add");
        if if_exists || !self.eat("add include column") && !self.eat("drop include column") {
            return Err(self.refusal("this form of ALTER INDEX"));
        }
        Ok(Ddl::AlterIndex(AlterIndex { name: name.text, column: self.word()?, is_added }))
    }
}
