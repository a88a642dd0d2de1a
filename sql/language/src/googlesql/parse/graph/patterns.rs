//! Path patterns, such as `ANY SHORTEST (a:Town)-[r WHERE r.km < 9]->{1,3}(b)`.

use super::ast::{
    ANONYMOUS, Chain, Condition, Direction, Filler, Labels, Link, Mode, Path, Repeat, Selector,
};
use super::reader::Reader;
use crate::googlesql::parse::hints::INDEX_OF_ELEMENT;
use crate::googlesql::parse::spelling::is;
use crate::googlesql::parse::{expected, position};
use scalar::graph::Kind;
use sqlparser::ast::{BinaryOperator, Expr, Ident, Value};
use sqlparser::tokenizer::Token;
use tables::{Error, Result};

const MODES: [(&str, Option<Mode>); 4] = [
    ("WALK", None),
    ("TRAIL", Some(Mode::Trail)),
    ("ACYCLIC", Some(Mode::Acyclic)),
    ("SIMPLE", Some(Mode::Simple)),
];

impl Chain {
    fn empty() -> Chain {
        Chain {
            stops: vec![Vec::new()],
            links: Vec::new(),
            conditions: Vec::new(),
            modes: Vec::new(),
        }
    }

    fn add_link(&mut self, link: Link) {
        self.links.push(link);
        self.stops.push(Vec::new());
    }

    /// Under `CHEAPEST`, each repetition must cost something. Elsewhere a cost has no meaning.
    fn check_costs(&self, is_cheapest: bool) -> Result<()> {
        let fillers = self.fillers();
        let with_cost = || fillers.iter().filter(|(filler, ..)| filler.cost.is_some());
        let is_free = |(at, link): (usize, &Link)| {
            matches!(link, Link::Repeat(_)) && with_cost().all(|(.., own)| *own != Some(at))
        };
        let fault = match (is_cheapest, with_cost().next()) {
            _ if with_cost().any(|(_, kind, _)| *kind == Kind::Node) => "only an edge has a COST",
            (false, Some(_)) => "COST needs CHEAPEST before the path",
            (true, None) => "CHEAPEST needs an edge with a COST",
            (true, _) if self.links.iter().enumerate().any(is_free) => {
                "under CHEAPEST, each quantified pattern needs an edge with a COST"
            }
            _ => return Ok(()),
        };
        Err(Error::syntax(fault).with_hint("write ANY CHEAPEST (a)-[e COST e.price]->{1,5}(b)"))
    }

    /// Appends a chain. Its first stop merges with the last stop of this chain.
    fn append(&mut self, Chain { stops, links, conditions, modes }: Chain) {
        let (before, mut stops) = (self.links.len(), stops.into_iter());
        self.stops[before].extend(stops.next().unwrap_or_default());
        self.stops.extend(stops);
        self.links.extend(links);
        self.conditions.extend(conditions);
        let modes = modes.into_iter();
        self.modes.extend(modes.map(|(mode, of)| (mode, before + of.start..before + of.end)));
    }
}

impl Reader<'_> {
    /// Whether a pattern follows, where a statement could too.
    pub(super) fn is_at_pattern(&self) -> bool {
        self.is_at_part(0)
            || *self.peek(1) == Token::Eq
            || self.is_at(&["ALL", "ANY", "SHORTEST", "CHEAPEST"])
            || MODES.iter().any(|(word, _)| self.is_at(&[word]))
    }

    /// Whether a node, an edge or a subpath begins after some tokens.
    fn is_at_part(&self, skipped: usize) -> bool {
        matches!(self.peek(skipped), Token::LParen | Token::Minus | Token::Lt)
            || is_arrow(self.peek(skipped))
    }

    pub(super) fn path(&mut self) -> Result<Path> {
        let variable = (*self.peek(1) == Token::Eq).then(|| self.name()).transpose()?;
        self.eat_sign(&Token::Eq);
        let at = position(self.parser.peek_token().span);
        let (selector, chain) = (self.selector()?, self.chain()?);
        let is_cheapest = selector.as_ref().is_some_and(|of| of.is_cheapest);
        chain.check_costs(is_cheapest).map_err(|error| error.at(at))?;
        Ok(Path { variable, selector, chain })
    }

    fn selector(&mut self) -> Result<Option<Selector>> {
        let (is_all, is_any) = (self.eat("ALL"), self.eat("ANY"));
        let is_cheapest = self.eat("CHEAPEST");
        let is_ranked = is_cheapest || self.eat("SHORTEST");
        let has_count = matches!(self.peek(0), Token::Number(..) | Token::Placeholder(_));
        let count = match (is_all, is_any, is_ranked) {
            (true, true, _) => return Err(expected(&self.parser, "only one of ALL and ANY")),
            (true, _, true) => None,
            (_, false, false) => return Ok(None),
            (_, true, _) if is_ranked || !has_count => Some(number(1).into()),
            _ if has_count => Some(self.operand()?.into()),
            _ => return Err(expected(&self.parser, "the number of paths")),
        };
        Ok(Some(Selector { count, is_cheapest }))
    }

    /// Reads a mode, if there is one, and the parts of a path.
    fn chain(&mut self) -> Result<Chain> {
        let mode = MODES.into_iter().find(|(word, _)| self.eat(word)).and_then(|(_, mode)| mode);
        _ = self.eat("PATH") || self.eat("PATHS");
        if !self.is_at_part(0) {
            return Err(expected(&self.parser, "a pattern, such as (a)-[e]->(b)"));
        }
        let mut chain = Chain::empty();
        while self.is_at_part(0) {
            let at = position(self.parser.peek_token().span);
            let part = self.part()?;
            match self.quantifier()? {
                None => chain.append(part),
                Some(_) if part.links.is_empty() => {
                    return Err(Error::syntax("a quantified pattern needs an edge").at(at));
                }
                Some(_) if part.links.iter().any(|link| matches!(link, Link::Repeat(_))) => {
                    return Err(Error::syntax("a quantified pattern cannot contain another").at(at));
                }
                Some((lower, upper)) => {
                    chain.add_link(Link::Repeat(Box::new(Repeat { body: part, lower, upper })));
                }
            }
        }
        chain.modes.extend(mode.map(|mode| (mode, 0..chain.links.len())));
        Ok(chain)
    }

    /// Reads a node, an edge or a subpath.
    fn part(&mut self) -> Result<Chain> {
        let mut chain = Chain::empty();
        if !self.eat_sign(&Token::LParen) {
            let edge = self.edge(&mut chain.conditions)?;
            chain.add_link(edge);
            return Ok(chain);
        }
        let has_mode = MODES.iter().any(|(word, _)| self.is_at(&[word]))
            && (self.is_at_part(1) || is(self.peek(1), "PATH") || is(self.peek(1), "PATHS"));
        if has_mode || self.is_at_part(0) {
            chain = self.nested(Self::chain)?;
            if self.eat("WHERE") {
                let home = chain.variables().cloned().collect();
                chain.conditions.push(Condition { expr: self.expr()?, home });
            }
        } else {
            let node = self.filler(&mut chain.conditions)?;
            chain.stops[0].push(node);
        }
        self.expect_sign(&Token::RParen)?;
        Ok(chain)
    }

    fn edge(&mut self, conditions: &mut Vec<Condition>) -> Result<Link> {
        let points_left = self.eat_sign(&Token::Lt);
        let (mut filler, mut points_right) = (Filler::default(), self.line()?);
        if !points_right && self.eat_sign(&Token::LBracket) {
            filler = self.filler(conditions)?;
            self.expect_sign(&Token::RBracket)?;
            points_right = self.line()?;
        }
        let direction = match (points_left, points_right) {
            (false, true) => Direction::Right,
            (true, false) => Direction::Left,
            _ => Direction::Any,
        };
        Ok(Link::Edge(filler, direction))
    }

    /// Reads `-` or `->`, and returns whether it is the second.
    fn line(&mut self) -> Result<bool> {
        if is_arrow(self.peek(0)) {
            self.parser.advance_token();
            return Ok(true);
        }
        self.expect_sign(&Token::Minus).map(|()| false)
    }

    fn quantifier(&mut self) -> Result<Option<(Expr, Option<Expr>)>> {
        for (sign, lower) in [(Token::Mul, 0), (Token::Plus, 1)] {
            if self.eat_sign(&sign) {
                return Ok(Some((number(lower), None)));
            }
        }
        if !self.eat_sign(&Token::LBrace) {
            return Ok(None);
        }
        let lower = if *self.peek(0) == Token::Comma { number(0) } else { self.expr()? };
        let upper = if self.eat_sign(&Token::Comma) {
            (*self.peek(0) != Token::RBrace).then(|| self.expr()).transpose()?
        } else {
            Some(lower.clone())
        };
        self.expect_sign(&Token::RBrace)?;
        Ok(Some((lower, upper)))
    }

    /// Reads the contents of a node or an edge. `{name: value}` becomes the condition `x.name = value`.
    fn filler(&mut self, all: &mut Vec<Condition>) -> Result<Filler> {
        let index = self.eat_sign(&INDEX_OF_ELEMENT).then(|| self.name()).transpose()?;
        // A variable can be called `cost`.
        let follows_name =
            matches!(self.peek(1), Token::RBracket | Token::RParen | Token::Colon | Token::LBrace)
                || ["IS", "WHERE", "COST"].iter().any(|word| is(self.peek(1), word));
        let is_named = matches!(self.peek(0), Token::Word(_))
            && !self.is_at(&["IS", "WHERE"])
            && (follows_name || !self.is_at(&["COST"]));
        let mut variable = is_named.then(|| self.name()).transpose()?;
        let has_labels = self.eat_sign(&Token::Colon) || self.eat("IS");
        let labels = has_labels.then(|| self.labels()).transpose()?;
        let mut conditions = Vec::new();
        if self.eat_sign(&Token::LBrace) {
            self.anonymous += 1;
            let own = Ident::with_quote('`', format!("{ANONYMOUS}{}", self.anonymous));
            let owner = variable.get_or_insert(own).clone();
            conditions.extend(self.separated(&Token::Comma, |reader| {
                let left = Box::new(Expr::CompoundIdentifier(vec![owner.clone(), reader.name()?]));
                reader.expect_sign(&Token::Colon)?;
                Ok(Expr::BinaryOp { left, op: BinaryOperator::Eq, right: Box::new(reader.expr()?) })
            })?);
            self.expect_sign(&Token::RBrace)?;
        }
        conditions.extend(self.eat("WHERE").then(|| self.expr()).transpose()?);
        let cost = self.eat("COST").then(|| self.expr().map(Box::new)).transpose()?;
        let home = Vec::from_iter(variable.clone());
        all.extend(conditions.into_iter().map(|expr| Condition { expr, home: home.clone() }));
        Ok(Filler { variable, labels, index: index.map(|name| name.value), cost })
    }

    pub(super) fn labels(&mut self) -> Result<Labels> {
        let all =
            |reader: &mut Self| reader.separated(&Token::Ampersand, Self::label).map(Labels::And);
        self.separated(&Token::Pipe, all).map(Labels::Or)
    }

    fn label(&mut self) -> Result<Labels> {
        if self.eat_sign(&Token::ExclamationMark) {
            return Ok(Labels::Not(Box::new(self.nested(Self::label)?)));
        }
        if self.eat_sign(&Token::LParen) {
            let labels = self.nested(Self::labels)?;
            return self.expect_sign(&Token::RParen).map(|()| labels);
        }
        if self.eat_sign(&Token::Mod) { Ok(Labels::Any) } else { self.name().map(Labels::Name) }
    }
}

/// Outside of a lambda, the arrow is marked as an operator of JSON.
fn is_arrow(token: &Token) -> bool {
    *token == Token::Arrow || matches!(token, Token::CustomBinaryOperator(sign) if sign == "->")
}

fn number(value: u8) -> Expr {
    Expr::value(Value::Number(value.to_string(), false))
}
