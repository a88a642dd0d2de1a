//! The console's headers, cookies and passwords (U9, U15, U16).

use crate::listeners::Headers;
use crate::universe::{PASSWORD, Universe};
use serde_json::{Value, json};

/// The headers with one of them replaced, or removed.
fn changed(headers: &Headers, name: &'static str, value: Option<&str>) -> Headers {
    let others = headers.iter().filter(|(own, _)| *own != name).cloned();
    others.chain(value.map(|value| (name, value.to_owned()))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_wrong_or_missing_header_is_refused() {
    let universe = Universe::founded().await;
    let caller = universe.caller("admin");
    let (session, other) = (caller.sign_in().await, caller.sign_in().await);
    let status = async |headers: &Headers, call: &str| {
        let body = json!({ "user": "admin", "password": PASSWORD });
        caller.console(headers, &format!("POST /api/{call}"), body).await.status
    };
    for (name, value) in [
        ("origin", Some("http://evil.example")),
        ("origin", Some("http://127.0.0.1:1")),
        ("origin", Some("null")),
        ("origin", None),
        ("host", Some("evil.example")),
        ("host", None),
    ] {
        for call in ["me", "sign-in"] {
            let status = status(&changed(&session, name, value), call).await;
            assert_eq!(status, 403, "{call} with {name}: {value:?}");
        }
    }
    for (name, of_another) in &other[2..] {
        for value in [None, Some("0"), Some(&of_another[..])] {
            assert_eq!(status(&changed(&session, name, value), "me").await, 401, "{name}");
        }
    }
    // After DNS rebinding, both headers name the foreign page.
    for (host, expected) in [("evil.example", 403), ("console.example", 200), ("localhost", 200)] {
        let headers = changed(&session, "origin", Some(&format!("http://{host}")));
        assert_eq!(status(&changed(&headers, "host", Some(host)), "me").await, expected, "{host}");
    }
    assert_eq!(status(&session, "sign-out").await, 200);
    assert_eq!((status(&session, "me").await, status(&other, "me").await), (401, 200));
    let refused = |line: &&Value| line["result"] != "allowed";
    assert_eq!(universe.access_log().iter().filter(refused).count(), 12 + 6 + 1 + 1);

    let head = caller.try_password(PASSWORD).await.head;
    assert!(head.contains("max-age=43200; httponly; samesite=strict"), "{head}");
    let page = caller.console(&caller.page_headers(), "GET /", Value::Null).await;
    for rule in ["frame-ancestors 'none'", "script-src 'self'", "nosniff"] {
        assert!(page.status == 200 && page.head.contains(rule), "{page:?}");
    }
    universe.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_passwords_in_a_row_are_slowed_down_and_others_go_on() {
    let universe = Universe::founded().await;
    let (admin, stranger) = (universe.caller("admin"), universe.caller("stranger"));
    let (wrong, unknown) = (admin.try_password("a guess").await, stranger.try_password("x").await);
    assert_eq!((wrong.status, &wrong.body), (401, &unknown.body));
    // The pause doubles, so it soon outlasts an attempt on any machine.
    let mut attempts = 1;
    while stranger.try_password("another guess").await.status == 401 {
        attempts += 1;
        assert!(attempts < 12, "no attempt was slowed down");
    }
    assert!(attempts >= 5, "slowed down after {attempts} attempts");
    assert_eq!(admin.try_password(PASSWORD).await.status, 200);
    let log = format!("{:?}", universe.access_log());
    assert!(log.contains("too many wrong passwords") && !log.contains("guess"), "{log}");
    universe.close().await;
}
