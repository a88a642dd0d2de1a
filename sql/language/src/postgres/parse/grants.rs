//! `GRANT` and `REVOKE` for roles.

use super::{Command, Ddl, Parser, command};
use crate::syntax::Ast;
use tables::Result;
use tables::catalog::function_of_stream;
use tables::catalog::{ElementKind, Privilege};
use tables::change::{GrantOrRevoke, Granted};
use tables::postgres::STREAM_FUNCTION;

const PRIVILEGES: [(&str, Privilege); 6] = [
    ("select", Privilege::Select),
    ("insert", Privilege::Insert),
    ("update", Privilege::Update),
    ("delete", Privilege::Delete),
    ("usage", Privilege::Usage),
    ("execute", Privilege::Execute),
];
const KINDS: [(&str, ElementKind); 5] = [
    ("table", ElementKind::Table),
    ("sequence", ElementKind::Sequence),
    ("schema", ElementKind::Schema),
    ("change stream", ElementKind::ChangeStream),
    ("function", ElementKind::TableFunction),
];

impl Parser<'_> {
    pub(super) fn grant(&mut self) -> Result<Ast> {
        let is_revoked = self.take().text == "revoke";
        if self.is_any("all truncate references trigger create connect temporary temp grant admin")
        {
            let error = self.refusal(&format!("the privilege {}", self.next_word().to_uppercase()));
            return Err(error.with_hint("Name SELECT, INSERT, UPDATE, DELETE or USAGE."));
        }
        let what = if PRIVILEGES.iter().any(|(word, _)| self.is(word)) {
            self.privileges()?
        } else {
            Granted::Membership(self.list(Self::word)?)
        };
        self.expect(if is_revoked { "from" } else { "to" })?;
        let roles = self.list(Self::word)?;
        self.refuse_any("with granted cascade")?;
        self.facts.tag = match (is_revoked, &what) {
            (false, Granted::Membership(_)) => "GRANT ROLE",
            (true, Granted::Membership(_)) => "REVOKE ROLE",
            (false, _) => "GRANT",
            (true, _) => "REVOKE",
        };
        Ok(command(Command::Ddl(Ddl::Grant(GrantOrRevoke { is_revoked, what, roles }))))
    }

    fn privileges(&mut self) -> Result<Granted> {
        let privileges = self.list(|parser| {
            let found = PRIVILEGES.iter().find(|(word, _)| parser.eat(word));
            let (_, privilege) = found.ok_or_else(|| parser.refusal("this privilege"))?;
            Ok((
                *privilege,
                parser.is("(").then(|| parser.words()).transpose()?.unwrap_or_default(),
            ))
        })?;
        self.expect("on").and_then(|()| self.refuse("all"))?;
        let kind = KINDS.iter().find(|(words, _)| self.eat(words));
        let kind = kind.map_or(ElementKind::Table, |(_, kind)| *kind);
        let names = self.list(|parser| {
            if kind != ElementKind::TableFunction {
                return Ok(parser.name()?.text);
            }
            let name = parser.expect("spanner .").and_then(|()| parser.word())?;
            let stream = name.strip_prefix(STREAM_FUNCTION);
            stream
                .map(function_of_stream)
                .ok_or_else(|| parser.refusal("a privilege on this function"))
        })?;
        Ok(Granted::Privileges { privileges, kind, names })
    }
}
