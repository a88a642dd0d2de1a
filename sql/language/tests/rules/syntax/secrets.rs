//! Passwords stay out of errors.

use language::googlesql::parse::parse;
use language::googlesql::parse::user::holds_secret;

#[test]
fn no_error_shows_a_password() {
    for sql in [
        "CREATE USER ada PASSWORD 'marker' OWNER",
        "CREATE USER ada 'marker'",
        "create user ada password marker",
        "CREATE USER ada PASSWORD = 'marker'",
        "ALTER USER ada PASSWORD 'marker",
        "CRATE USER ada PASSWORD 'marker'",
        "CREATE ROLE ada LOGIN PASSWORD 'marker'",
        "CREATE USER ada PASSWORD 'marker'; SELECT 1",
    ] {
        let Err(error) = parse(sql) else { panic!("{sql} is accepted") };
        assert!(!error.render(sql).contains("marker"), "{}", error.render(sql));
    }
}

#[test]
fn ordinary_statements_hold_no_secret() {
    for sql in [
        "SELECT password FROM user WHERE password = 'x'",
        "CREATE TABLE user (password STRING(9) DEFAULT ('x')) PRIMARY KEY (password)",
        "CREATE USER ada ADMIN; SELECT 'x'",
    ] {
        assert!(!holds_secret(sql), "{sql}");
    }
}
