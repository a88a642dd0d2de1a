//! The statements of a graph query, such as `MATCH`, `FILTER` and `RETURN`.

use super::ast::{Columns, Page, Projection, Query, Stage, Statement};
use super::reader::Reader;
use crate::googlesql::parse::{expected, position, unsupported};
use sqlparser::ast::{
    Expr, Ident, OrderByExpr, OrderByOptions, OrderBySort, SelectItem,
    SelectItemQualifiedWildcardKind, SetOperator,
};
use sqlparser::tokenizer::Token;
use tables::{Error, Result};

impl Reader<'_> {
    /// Reads `graph statements`, or a subquery with its braces.
    pub(super) fn query(&mut self, needs_return: bool) -> Result<Query> {
        let is_subquery = self.eat_sign(&Token::LBrace);
        let has_name = !is_subquery || self.eat("GRAPH");
        let graph = if has_name { self.separated(&Token::Period, Self::name)? } else { Vec::new() };
        let mut stages = Vec::new();
        if is_subquery && !needs_return && self.is_at_pattern() {
            stages.push(Stage { branches: vec![vec![self.matching(false)?]], operator: None });
        } else {
            while stages.is_empty() || self.eat("NEXT") {
                stages.push(self.stage(needs_return || !stages.is_empty())?);
            }
        }
        if is_subquery {
            self.expect_sign(&Token::RBrace)?;
        }
        Ok(Query { graph, is_subquery, stages })
    }

    fn stage(&mut self, needs_return: bool) -> Result<Stage> {
        let mut stage = Stage { branches: vec![self.statements(needs_return)?], operator: None };
        let operators = [SetOperator::Union, SetOperator::Intersect, SetOperator::Except];
        loop {
            let at = position(self.parser.peek_token().span);
            let columns = self.columns();
            let Some(operator) = operators.into_iter().find(|of| self.eat(&of.to_string())) else {
                let error = || expected(&self.parser, "UNION, INTERSECT or EXCEPT");
                return if columns == Columns::Same { Ok(stage) } else { Err(error()) };
            };
            let is_all = self.eat("ALL");
            if !is_all && !self.eat("DISTINCT") {
                return Err(expected(&self.parser, "ALL or DISTINCT"));
            }
            let own = (operator, is_all, columns);
            if *stage.operator.get_or_insert(own) != own {
                let error =
                    Error::syntax("a graph query cannot have different set operations in a row");
                return Err(error.at(at).with_hint("write NEXT between them"));
            }
            stage.branches.push(self.statements(true)?);
        }
    }

    /// Reads the words before the operator of a set operation.
    fn columns(&mut self) -> Columns {
        let spellings = [
            ("FULL OUTER", Columns::Full),
            ("FULL", Columns::Full),
            ("OUTER", Columns::Full),
            ("LEFT OUTER", Columns::Left),
            ("LEFT", Columns::Left),
            ("INNER", Columns::Inner),
        ];
        spellings.into_iter().find(|(words, _)| self.eat(words)).map_or(Columns::Same, |own| own.1)
    }

    /// Reads statements up to a `RETURN`. Without one, they return all variables.
    fn statements(&mut self, needs_return: bool) -> Result<Vec<Statement>> {
        let mut all = Vec::new();
        while let Some(statement) = self.statement()? {
            all.push(statement);
        }
        let is_open = !needs_return && !all.is_empty();
        let projection = if self.eat("RETURN") {
            let projection = self.projection()?;
            Projection { order: self.order()?, page: self.page()?, ..projection }
        } else if is_open && self.eat("COLUMNS") {
            self.expect_sign(&Token::LParen)?;
            let items = self.separated(&Token::Comma, Self::item)?;
            self.expect_sign(&Token::RParen)?;
            Projection { items, ..Projection::default() }
        } else if is_open && matches!(self.peek(0), Token::RParen | Token::RBrace | Token::EOF) {
            return Ok(all);
        } else {
            return Err(expected(&self.parser, "RETURN or another statement of a graph query"));
        };
        all.push(Statement::Return(Box::new(projection)));
        Ok(all)
    }

    fn statement(&mut self) -> Result<Option<Statement>> {
        Ok(Some(if self.eat("MATCH") {
            self.matching(false)?
        } else if self.eat("OPTIONAL MATCH") {
            self.matching(true)?
        } else if self.eat("CALL") {
            self.call(false)?
        } else if self.eat("OPTIONAL CALL") {
            self.call(true)?
        } else if self.eat("FILTER") {
            self.eat("WHERE");
            Statement::Filter(self.expr()?)
        } else if self.eat("LET") {
            Statement::Let(self.separated(&Token::Comma, |reader| {
                let name = reader.name()?;
                reader.expect_sign(&Token::Eq)?;
                Ok((name, reader.expr()?))
            })?)
        } else if self.eat("FOR") {
            self.each()?
        } else if self.eat("WITH") {
            Statement::Return(Box::new(self.projection()?))
        } else if self.is_at(&["ORDER"]) {
            Statement::Order(self.order()?)
        } else if self.is_at(&["OFFSET", "SKIP", "LIMIT"]) {
            Statement::Page(Box::new(self.page()?))
        } else {
            return Ok(None);
        }))
    }

    fn matching(&mut self, is_optional: bool) -> Result<Statement> {
        let paths = self.separated(&Token::Comma, Self::path)?;
        let filter = self.eat("WHERE").then(|| self.expr()).transpose()?;
        Ok(Statement::Match { is_optional, paths, filter })
    }

    /// Reads what follows `CALL`.
    fn call(&mut self, is_optional: bool) -> Result<Statement> {
        if matches!(self.peek(0), Token::Word(_)) {
            return Err(unsupported(&self.parser, "CALL of a function")
                .with_hint("write CALL (variable, …) { query }"));
        }
        self.expect_sign(&Token::LParen)?;
        let has_variables = *self.peek(0) != Token::RParen;
        let variables = has_variables.then(|| self.separated(&Token::Comma, Self::name));
        let variables = variables.transpose()?.unwrap_or_default();
        self.expect_sign(&Token::RParen)?;
        if *self.peek(0) != Token::LBrace {
            return Err(expected(&self.parser, "`{`"));
        }
        let query = Box::new(self.nested(|reader| reader.query(true))?);
        Ok(Statement::Call { is_optional, variables, query })
    }

    /// Reads what follows `FOR`.
    fn each(&mut self) -> Result<Statement> {
        let name = self.name()?;
        self.expect("IN")?;
        let array = self.expr()?;
        let offset = match self.eat("WITH OFFSET") {
            true if self.eat("AS") => Some(self.name()?),
            has_offset => has_offset.then(|| Ident::new("offset")),
        };
        Ok(Statement::For { name, array, offset })
    }

    /// Reads the clauses that `RETURN` and `WITH` have in common.
    fn projection(&mut self) -> Result<Projection> {
        let is_distinct = !self.eat("ALL") && self.eat("DISTINCT");
        let items = self.separated(&Token::Comma, Self::item)?;
        let group_by = if self.eat("GROUP BY ALL") {
            Some(Vec::new())
        } else {
            self.eat("GROUP BY").then(|| self.separated(&Token::Comma, Self::expr)).transpose()?
        };
        Ok(Projection { is_distinct, items, group_by, ..Projection::default() })
    }

    fn item(&mut self) -> Result<SelectItem> {
        if self.eat_sign(&Token::Mul) {
            return Ok(SelectItem::Wildcard(Default::default()));
        }
        if [self.peek(1), self.peek(2)] == [&Token::Period, &Token::Mul] {
            let owner = SelectItemQualifiedWildcardKind::Expr(Expr::Identifier(self.name()?));
            self.expect_sign(&Token::Period)?;
            self.expect_sign(&Token::Mul)?;
            return Ok(SelectItem::QualifiedWildcard(owner, Default::default()));
        }
        let expr = self.expr()?;
        if self.eat("AS") {
            return Ok(SelectItem::ExprWithAlias { expr, alias: self.name()? });
        }
        Ok(SelectItem::UnnamedExpr(expr))
    }

    fn order(&mut self) -> Result<Vec<OrderByExpr>> {
        if !self.eat("ORDER") {
            return Ok(Vec::new());
        }
        self.expect("BY")?;
        self.separated(&Token::Comma, |reader| {
            let expr = reader.expr()?;
            let mut choice = |all: &[(&str, bool)]| {
                all.iter().find(|(words, _)| reader.eat(words)).map(|(_, value)| *value)
            };
            let asc = choice(&[
                ("ASC", true),
                ("ASCENDING", true),
                ("DESC", false),
                ("DESCENDING", false),
            ]);
            let sort = asc.map(|asc| if asc { OrderBySort::Asc } else { OrderBySort::Desc });
            let nulls_first = choice(&[("NULLS FIRST", true), ("NULLS LAST", false)]);
            Ok(OrderByExpr { expr, options: OrderByOptions { sort, nulls_first }, with_fill: None })
        })
    }

    fn page(&mut self) -> Result<Page> {
        let offset = (self.eat("OFFSET") || self.eat("SKIP")).then(|| self.expr()).transpose()?;
        Ok(Page { offset, limit: self.eat("LIMIT").then(|| self.expr()).transpose()? })
    }
}
