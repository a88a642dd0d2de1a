//! Tests for the index and `ALTER TABLE` rules. The rules for new tables are tested in the `sql`
//! crate.

use super::*;
use crate::catalog::store::Stored;
use crate::catalog::timeline::Timeline;
use crate::catalog::{Catalog, Column, Definition, Interleave, KeyColumn, OnDelete, Phase, Record};
use crate::encoding::Prefix;
use crate::error::Result;
use crate::value::{Element, Type};
use truetime::Timestamp;

/// A table keyed by a single INT64 column.
pub(crate) fn table(id: u32, name: &str) -> Definition {
    let key = vec![KeyColumn { column: 1, desc: false }];
    Definition::new(id, name, vec![Column::new(1, "k", Type::Int64, true)], key)
}

/// A catalog whose rows are encoded and decoded as in a real database.
struct Schema {
    stored: Stored,
    timeline: Timeline,
    at: u64,
}

impl Schema {
    fn new() -> Schema {
        let timeline = Timeline::new(Prefix::MAIN, Timestamp::MIN, &[]).unwrap();
        Schema { stored: Stored::default(), timeline, at: 100 }
    }

    fn catalog(&self) -> &Catalog {
        self.timeline.last()
    }

    /// Applies statements as one change. Returns whether it takes effect immediately, and the level
    /// it needs.
    fn change(&mut self, statements: &[Change]) -> Result<bool> {
        self.with(|draft| statements.iter().try_for_each(|statement| draft.apply(statement)))
    }

    fn with(&mut self, work: impl Fn(&mut Draft<'_>) -> Result<()>) -> Result<bool> {
        self.at += 100;
        let at = Timestamp::from_micros(self.at);
        let catalog = self.timeline.last().clone();
        let mut draft = Draft::new(&catalog, self.stored.head.next_id);
        work(&mut draft)?;
        let at_once = draft.counts_at_once();
        let from = if at_once { Timestamp::MIN } else { at.plus_micros(50) };
        let changes = draft.finish(from);
        self.stored.head.next_id = changes.next_id;
        for (id, record) in changes.records {
            match record {
                Some(record) => {
                    let bytes = record.encode();
                    self.stored.set(id, Some(Record::decode(&bytes).expect("own bytes")));
                }
                None => drop(self.stored.records.remove(&id)),
            }
        }
        let records: Vec<Record> = self.stored.all_records();
        self.timeline = Timeline::new(Prefix::MAIN, at, &records)?;
        Ok(at_once)
    }

    fn refusal(&mut self, statement: Change) -> String {
        self.change(&[statement]).expect_err("it is refused").message().to_owned()
    }
}

fn column(name: &str, data_type: Type, not_null: bool) -> ColumnDefinition {
    ColumnDefinition::new(name, data_type, not_null)
}

fn create(name: &str, parent: Option<&str>) -> Change {
    let key = ["a", "b"][..if parent.is_some() { 2 } else { 1 }].iter();
    Change::CreateTable(CreateTable {
        name: name.to_owned(),
        columns: vec![
            column("a", Type::Int64, true),
            column("b", Type::Int64, false),
            column("c", Type::String(Some(10)), false),
            column("d", Type::Float64, false),
        ],
        primary_key: Some(key.map(|name| ((*name).to_owned(), false)).collect()),
        interleave: parent.map(|name| (name.to_owned(), crate::catalog::OnDelete::Cascade)),
        ..CreateTable::default()
    })
}

fn index(name: &str, table: &str, columns: &[&str]) -> CreateIndex {
    CreateIndex {
        name: name.to_owned(),
        table: table.to_owned(),
        columns: columns.iter().map(|name| ((*name).to_owned(), false)).collect(),
        ..CreateIndex::default()
    }
}

fn alter(name: &str, change: TableChange) -> Change {
    Change::AlterTable { name: name.to_owned(), change, clauses: Clauses::default() }
}

#[test]
fn an_index_lives_through_its_phases() {
    let mut schema = Schema::new();
    assert_eq!(schema.change(&[create("t", None)]), Ok(true), "readable by the first release");
    let by_c = Change::CreateIndex(index("ByC", "t", &["c"]));
    assert_eq!(schema.change(&[by_c]), Ok(false));
    let phase = |schema: &Schema| {
        schema.catalog().table("t").unwrap().indexes().first().map(|i| i.definition().phase)
    };
    assert_eq!(phase(&schema), Some(Phase::Building));
    let id = schema.catalog().table_of_index("byc").unwrap().indexes()[0].definition().id;
    let advance = |schema: &mut Schema, from, to| {
        schema.with(|draft| {
            assert!(draft.advance_index(id, from, to));
            assert!(!draft.advance_index(id, from, to), "it is in the next phase already");
            Ok(())
        })
    };
    assert_eq!(advance(&mut schema, Phase::Building, Some(Phase::Public)), Ok(true));
    assert_eq!(phase(&schema), Some(Phase::Public));
    let drop = Change::DropIndex { name: "BYC".into(), if_exists: false, kind: None };
    assert_eq!(schema.change(std::slice::from_ref(&drop)), Ok(false));
    assert_eq!(phase(&schema), Some(Phase::Leaving));
    assert_eq!(schema.refusal(drop), "index `BYC` does not exist");
    assert_eq!(advance(&mut schema, Phase::Leaving, None), Ok(true));
    assert_eq!(phase(&schema), None);
    assert_eq!(schema.stored.head.next_id, 3, "ids are not used again");
}

#[test]
fn indexes_of_new_tables_are_public_at_once() {
    let mut schema = Schema::new();
    let by_c = Change::CreateIndex(index("ByC", "t", &["c"]));
    assert_eq!(schema.change(&[create("t", None), by_c]), Ok(true));
    assert!(schema.catalog().table("t").unwrap().indexes()[0].is_public());
}

#[test]
fn each_rule_for_indexes_has_its_refusal() {
    let mut schema = Schema::new();
    let by_c = Change::CreateIndex(index("ByC", "t", &["c"]));
    schema.change(&[create("t", None), create("u", Some("t")), by_c]).unwrap();
    let refused = |index: CreateIndex| Change::CreateIndex(index);
    for (statement, message) in [
        (index("x", "v", &["c"]), "table `v` does not exist"),
        (index("T", "t", &["c"]), "table `T` already exists"),
        (index("byc", "t", &["c"]), "index `byc` already exists"),
        (index("x", "t", &["z"]), "column `z` of index `x` does not exist"),
        (index("x", "t", &["c", "C"]), "column `C` appears twice in index `x`"),
        (index("x", "t", &[]), "index `x` has no columns"),
        (
            CreateIndex { storing: vec!["A".into()], ..index("x", "t", &["c"]) },
            "index `x` contains column `A` anyway",
        ),
        (
            CreateIndex { interleave_in: Some("u".into()), ..index("x", "t", &["a"]) },
            "index `x` cannot be interleaved in `u`, which is not `t` or one of its ancestors",
        ),
        (
            CreateIndex { interleave_in: Some("t".into()), ..index("x", "u", &["c"]) },
            "index `x` must begin with the primary key of `t` to be interleaved in it",
        ),
    ] {
        assert_eq!(schema.refusal(refused(statement)), message);
    }
    let drop = |name: &str| Change::DropTable { name: name.into(), if_exists: false };
    schema.change(&[drop("u")]).unwrap();
    assert_eq!(schema.refusal(drop("t")), "cannot drop table `t` while it has indexes: ByC");
}

#[test]
fn columns_change() {
    let mut schema = Schema::new();
    let by_c = Change::CreateIndex(index("ByC", "t", &["c"]));
    schema.change(&[create("t", None), by_c]).unwrap();
    let add = |added| TableChange::AddColumn { column: added, if_not_exists: false };
    let change = |schema: &mut Schema, change| schema.change(&[alter("t", change)]);
    let names = |schema: &Schema| {
        let table = schema.catalog().table("t").unwrap().clone();
        let names = table.columns().iter().map(|column| format!("{}{}", column.id, column.name));
        names.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(change(&mut schema, add(column("e", Type::Bool, false))), Ok(false));
    change(&mut schema, TableChange::DropColumn { name: "E".into() }).unwrap();
    change(&mut schema, add(column("e", Type::Date, false))).unwrap();
    let rename =
        |name: &str, to: &str| TableChange::RenameColumn { name: name.into(), to: to.into() };
    change(&mut schema, rename("d", "f")).unwrap();
    assert_eq!(names(&schema), "1a 2b 3c 4f 6e", "the id of a dropped column is not used again");

    let shorter = TableChange::AlterColumn(column("c", Type::String(Some(5)), true));
    change(&mut schema, shorter).unwrap();
    let checked = |schema: &Schema| {
        let table = schema.catalog().table("t").unwrap().clone();
        (
            table.columns()[2].data_type,
            table.columns()[2].not_null,
            table.columns()[2].has_no_null(),
        )
    };
    assert_eq!(checked(&schema), (Type::String(Some(10)), false, false), "until the job succeeds");
    let altered = schema.catalog().table("t").unwrap().definition().columns[2].clone();
    assert_eq!(altered.data_type, Type::String(Some(5)));
    assert!(altered.not_null && !altered.has_no_null());
    let before = schema.with(|draft| {
        assert!(draft.end_check(1, 3, false));
        Ok(())
    });
    assert_eq!((before, checked(&schema)), (Ok(false), (Type::String(Some(10)), false, false)));

    for (change, message) in [
        (add(column("B", Type::Bool, false)), "table `t` already has a column `B`"),
        (
            add(column("g", Type::Bool, true)),
            "a new column cannot be NOT NULL: the rows of `t` lack it",
        ),
        (rename("c", "B"), "table `t` already has a column `B`"),
        (rename("z", "y"), "table `t` has no column `z`"),
        (
            TableChange::DropColumn { name: "a".into() },
            "cannot drop column `a`: it is part of the primary key",
        ),
        (
            TableChange::DropColumn { name: "c".into() },
            "cannot drop column `c`: index `ByC` contains it",
        ),
        (
            TableChange::AlterColumn(column("b", Type::Bool, false)),
            "cannot change column `b` from INT64 to BOOL",
        ),
        (
            TableChange::AlterColumn(column("a", Type::Int64, false)),
            "cannot change column `a`: it is part of the primary key",
        ),
        (
            TableChange::SetOnDelete(crate::catalog::OnDelete::Cascade),
            "table `t` is not interleaved in another one",
        ),
        (TableChange::Rename { to: "ByC".into(), synonym: None }, "index `ByC` already exists"),
    ] {
        assert_eq!(schema.refusal(alter("t", change)), message);
    }
}

#[test]
fn a_record_stores_every_type() {
    let mut schema = Schema::new();
    let table = |name: &str, data_type, key: &str| {
        Change::CreateTable(CreateTable {
            name: name.into(),
            columns: vec![column("a", Type::Int64, true), column("v", data_type, false)],
            primary_key: Some(vec![(key.into(), false)]),
            ..CreateTable::default()
        })
    };
    let tags = Type::Array(Element::String(Some(10)));
    for (name, data_type, key) in [
        ("n", Type::Numeric, "v"),
        ("u", Type::Uuid, "v"),
        ("j", Type::Json, "a"),
        ("t", tags, "a"),
    ] {
        assert_eq!(schema.change(&[table(name, data_type, key)]), Ok(true), "{name}");
    }
    for (refused, message) in [
        (
            table("x", Type::Json, "v"),
            "column `v` cannot be part of the primary key: its type is JSON",
        ),
        (
            Change::CreateIndex(index("x", "t", &["v"])),
            "column `v` cannot be part of index `x`: its type is ARRAY<STRING>",
        ),
        (
            table("x", Type::Array(Element::Bytes(Some(0))), "a"),
            "the length of column `v` must be from 1 to 10485760, not 0",
        ),
    ] {
        assert_eq!(schema.refusal(refused), message);
    }
    let storing = CreateIndex { storing: vec!["v".into()], ..index("x", "j", &["a"]) };
    assert_eq!(schema.change(&[Change::CreateIndex(storing)]), Ok(false));
    let shorter =
        TableChange::AlterColumn(column("v", Type::Array(Element::String(Some(5))), false));
    schema.change(&[alter("t", shorter)]).unwrap();
    let table = schema.catalog().table("t").unwrap();
    assert!(table.columns()[1].unchecked.is_some(), "stored rows are checked");
}

#[test]
fn fields_of_newer_programs_are_kept() {
    let record = Record::new(None, Timestamp::MIN, Some(table(1, "t")));
    let mut json = serde_json::to_value(&record).unwrap();
    json["after"]["columns"][0]["colour"] = "7".into();
    json["after"]["triggers"] = serde_json::json!([{ "id": 9 }]);
    json["since"] = 5.into();
    let bytes = serde_json::to_vec(&json).unwrap();
    let read = Record::decode(&bytes).unwrap();
    assert_eq!(serde_json::from_slice::<serde_json::Value>(&read.encode()).unwrap(), json);
    json["needs"]["read"] = 99.into();
    let newer = Record::decode(&serde_json::to_vec(&json).unwrap()).unwrap_err();
    assert_eq!(
        newer.message(),
        "a row of the catalog was written by a newer program: it needs level 99"
    );
}

/// A dropped parent's record is kept until its children's records are deleted, because child keys
/// cannot be decoded without the parent's definition.
#[test]
fn a_dropped_parent_is_forgotten_after_its_children() {
    let above = Interleave { parent: 1, on_delete: OnDelete::NoAction };
    let dropped = |table: Definition| Record::new(Some(table), Timestamp::MIN, None);
    let child = Definition { parent: Some(above), ..table(2, "child") };
    let mut stored = Stored::default();
    stored.records.insert(1, dropped(table(1, "parent")).into());
    stored.records.insert(2, dropped(child).into());
    assert!(stored.forget(1).is_none() && stored.forget(2).is_some());
    stored.records.remove(&2);
    assert!(stored.forget(1).is_some());
}

#[test]
fn a_failed_check_undoes_the_default_of_its_own_statement_only() {
    let mut schema = Schema::new();
    let text = |text: &str| Some(Expression::new(text.into()));
    let set =
        |to: &str| alter("t", TableChange::SetDefault { name: "c".into(), default: text(to) });
    let tighten = |data_type: Type| {
        let expected = ColumnDefinition { default: text("NULL"), ..column("c", data_type, true) };
        alter("t", TableChange::AlterColumn(expected))
    };
    let fail = |schema: &mut Schema| {
        let ended = schema.with(|draft| {
            assert!(draft.end_check(1, 3, false));
            Ok(())
        });
        ended.unwrap();
        schema.catalog().table("t").unwrap().columns()[2].default.clone().unwrap().text
    };
    schema.change(&[create("t", None), set("'old'")]).unwrap();
    schema.change(&[tighten(Type::Bytes(None))]).unwrap();
    assert!(schema.refusal(set("b'x'")).contains("still being checked"));
    assert_eq!(fail(&mut schema), "'old'");
    schema.change(&[tighten(Type::String(Some(5))), set("'later'")]).unwrap();
    assert_eq!(fail(&mut schema), "'later'");
}

#[test]
fn a_vector_length_is_stored() {
    let mut schema = Schema::new();
    let plain = column("v", Type::Array(Element::Float32), false);
    let vector = ColumnDefinition { vector_length: Some(3), ..plain };
    let add = alter("t", TableChange::AddColumn { column: vector, if_not_exists: false });
    schema.change(&[create("t", None), add]).unwrap();
    assert_eq!(schema.catalog().table("t").unwrap().columns()[4].vector_length, Some(3));
}
