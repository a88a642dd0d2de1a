//! The judge accepts a right run, and notices each falsified record.

use super::Judge;
use super::model::{Key, Part, Parts, Refusal, Row, Statement, Table, Verb};
use super::records::{
    Answer, Attempt, Audit, Ending, Mode, Records, RowChange, SchemaChange, StreamBatch,
};

const KEY: Key = Key(Table::Orders, 1, 0);
const FIRST: Row = Row { a: None, n: Some(5) };
const SECOND: Row = Row { a: Some(9), ..FIRST };

fn attempt(mode: Mode, statement: Statement, answer: Answer, ending: Ending) -> Attempt {
    let (statements, answers) = (vec![statement], vec![answer]);
    Attempt {
        description: String::new(),
        mode,
        statements,
        answers,
        window: 100..=300,
        asked: None,
        ending,
        logged: Vec::new(),
    }
}

/// At 200, an order begins to refer to an owner that does not exist.
fn right_run() -> Records {
    let [first, second] = [FIRST, SECOND].map(|row| Ok(vec![KEY.with(row)]));
    let set = attempt(
        Mode::Single,
        Statement::Set(KEY, SECOND.a),
        Ok(vec![vec![Some(1)]]),
        Ending::At(200),
    );
    let change = RowChange {
        verb: Verb::Update,
        key: KEY,
        old: [Some(None), None],
        new: [Some(SECOND.a), None],
    };
    Records {
        attempts: vec![
            Attempt { logged: vec![200], ..set },
            attempt(Mode::RepeatableRead, Statement::Get(KEY), first.clone(), Ending::At(250)),
            attempt(Mode::StrongSnapshot, Statement::Get(KEY), first, Ending::At(150)),
            attempt(
                Mode::Single,
                Statement::Insert(vec![(KEY, FIRST)]),
                Err(&[Refusal::Duplicate]),
                Ending::Undone,
            ),
        ],
        changes: vec![SchemaChange {
            part: Part::Cascade,
            adds: true,
            window: 400..=500,
            at: None,
            refusal: Some(&[Refusal::Reference]),
        }],
        batches: vec![StreamBatch {
            after: 50,
            has_new_rows: false,
            at: 200,
            changes: vec![change],
        }],
        audits: vec![Audit {
            checker: "dump",
            bad_entry: None,
            at: 600,
            parts: Parts::new(),
            answers: vec![(Statement::Scan(Table::Orders), second)],
        }],
    }
}

fn objector(falsify: fn(&mut Records)) -> Option<&'static str> {
    let mut records = right_run();
    falsify(&mut records);
    let verdict = Judge::new(&records, [(KEY, FIRST)].into(), Parts::new(), 1).check();
    verdict.err().map(|violation| violation.checker)
}

#[test]
fn a_right_run_passes_even_if_an_answer_is_lost() {
    assert_eq!(objector(|_| {}), None);
    assert_eq!(objector(|run| run.attempts[0].ending = Ending::Unknown), None);
}

#[test]
fn wrong_outcomes_and_answers_are_noticed() {
    assert_eq!(objector(|run| run.attempts[0].ending = Ending::Undone), Some("outcomes"));
    assert_eq!(objector(|run| run.attempts[0].logged.push(210)), Some("outcomes"));
    assert_eq!(objector(|run| run.attempts[0].window = 100..=199), Some("outcomes"));
    assert_eq!(objector(|run| run.attempts[1].mode = Mode::Serializable), Some("model"));
    assert_eq!(
        objector(|run| run.attempts[1].statements.push(Statement::Delete(KEY))),
        Some("model")
    );
    assert_eq!(
        objector(|run| run.attempts[1].statements[0] = Statement::GetForUpdate(KEY)),
        Some("model")
    );
    assert_eq!(objector(|run| run.attempts[2].window = 210..=300), Some("model"));
    assert_eq!(objector(|run| run.attempts[3].answers[0] = Err(&[Refusal::Null])), Some("errors"));
}

#[test]
fn undone_statements_may_each_have_met_another_state() {
    fn race(run: &mut Records, found: Row) {
        let other = Key(Table::Orders, 2, 0);
        let insert = Statement::Insert(vec![(other, FIRST)]);
        let inserted = Ok(vec![vec![Some(1)]]);
        let rival = attempt(Mode::Single, insert.clone(), inserted.clone(), Ending::At(220));
        run.attempts[1].statements = vec![
            Statement::Savepoint,
            insert.clone(),
            Statement::RollBackToSavepoint,
            insert,
            Statement::Get(KEY),
        ];
        let (nothing, refused) = (Ok(Vec::new()), Err(&[Refusal::Duplicate][..]));
        run.attempts[1].answers =
            vec![nothing.clone(), inserted, nothing, refused, Ok(vec![KEY.with(found)])];
        run.attempts.push(Attempt { logged: vec![220], ..rival });
        (run.audits, run.batches) = Default::default();
    }
    assert_eq!(objector(|run| race(run, FIRST)), None);
    assert_eq!(objector(|run| race(run, Row { n: None, ..FIRST })), Some("model"));
}

#[test]
fn a_past_snapshot_must_read_the_timestamp_that_it_has_asked_for() {
    fn ask(run: &mut Records, at: u64) {
        (run.attempts[2].mode, run.attempts[2].asked) = (Mode::PastSnapshot, Some(at));
    }
    assert_eq!(objector(|run| ask(run, 150)), None);
    assert_eq!(objector(|run| ask(run, 140)), Some("model"));
}

#[test]
fn attempts_without_a_commit_are_checked_too() {
    fn end(run: &mut Records, ending: Ending, statement: Statement, rows: Vec<Vec<Option<i64>>>) {
        run.attempts.push(attempt(Mode::RepeatableRead, statement, Ok(rows), ending));
    }
    let found =
        |run: &mut Records| end(run, Ending::Undone, Statement::Get(KEY), vec![KEY.with(FIRST)]);
    assert_eq!(objector(found), None);
    let missed = |run: &mut Records| end(run, Ending::Undone, Statement::Get(KEY), Vec::new());
    assert_eq!(objector(missed), Some("errors"));
    let lost =
        |run: &mut Records| end(run, Ending::Done, Statement::Delete(KEY), vec![vec![Some(1)]]);
    assert_eq!(objector(lost), Some("model"));
}

#[test]
fn a_record_needs_a_write() {
    let invent = |run: &mut Records| {
        let change = RowChange { verb: Verb::Update, key: KEY, old: [None; 2], new: [None; 2] };
        let changes = vec![change];
        run.batches.push(StreamBatch { after: 200, at: 220, has_new_rows: false, changes });
    };
    assert_eq!(objector(invent), Some("stream"));
}

#[test]
fn wrong_schemas_streams_and_copies_are_noticed() {
    assert_eq!(objector(|run| run.changes[0].at = Some(450)), Some("schema"));
    assert_eq!(objector(|run| run.changes[0].window = 10..=20), Some("schema"));
    assert_eq!(objector(|run| run.batches[0].changes.clear()), Some("stream"));
    assert_eq!(objector(|run| run.batches[0].at = 201), Some("stream"));
    assert_eq!(objector(|run| run.batches[0].changes[0].old[1] = Some(None)), Some("stream"));
    assert_eq!(objector(|run| run.batches[0].changes[0].old[0] = None), Some("stream"));
    assert_eq!(objector(|run| run.batches[0].has_new_rows = true), Some("stream"));
    assert_eq!(objector(|run| run.batches[0].changes.extend_from_within(..)), Some("stream"));
    assert_eq!(objector(|run| run.audits[0].at = 199), Some("dump"));
    assert_eq!(objector(|run| run.audits[0].parts.extend([Part::Check])), Some("dump"));
}
