//! Tests requests with the headers that a browser adds for a web page.

use crate::plain::{SHOP, connect};
use crate::support::node::http;
use crate::support::ports::free_port;
use crate::support::{Process, meridian, run};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::CreateSessionRequest;
use tonic::{Code, Request};

const GET: &str = "GET /v1/projects/p/instanceConfigs";
const POST: &str = "POST /v1/projects/p/instances/default/databases/main/sessions";
const OPTIONS: &str = "OPTIONS /v1/projects/p/instanceConfigs";
const LOCAL: &str = "Host: localhost:9010";
const APP: &str = "Origin: https://app.example.com";

/// Checks a port on loopback that allows only the origin in [`APP`].
pub fn assert_only_app_is_served(port: u16) {
    let cases: &[(&str, &[&str], u16)] = &[
        (POST, &[LOCAL], 200),
        (POST, &[LOCAL, APP, "Sec-Fetch-Site: cross-site"], 200),
        (POST, &[LOCAL, "Origin: https://page.example.com", "Content-Type: text/plain"], 403),
        (POST, &[LOCAL, "Origin: http://app.example.com"], 403),
        (POST, &[LOCAL, "Origin: https://app.example.com:8443"], 403),
        (POST, &[LOCAL, "Origin: https://app.example.com.example.net"], 403),
        (POST, &[LOCAL, "Origin: http://localhost:9010"], 403),
        (POST, &[LOCAL, "Origin: null"], 403),
        (OPTIONS, &[LOCAL, "Origin: https://page.example.com"], 403),
        (OPTIONS, &[LOCAL, APP], 204),
        (GET, &[LOCAL, "Sec-Fetch-Site: cross-site"], 403),
        (GET, &[LOCAL, "Sec-Fetch-Site: none"], 200),
        (GET, &["Host: page.example.com:9010"], 403),
        (GET, &["Host: localhost.example.com"], 403),
        (GET, &["Host: app.example.com:9010"], 200),
        (GET, &["Host: 127.0.0.1:9010"], 200),
        (GET, &["Host: [::1]:9010"], 200),
        (GET, &["Host: spanner:9010"], 200),
        (GET, &["Host: host.docker.internal:9010"], 200),
    ];
    for (target, headers, status) in cases {
        let answer = http(port, target, headers);
        assert!(answer.starts_with(&format!("http/1.1 {status} ")), "{headers:?}: {answer}");
        let is_readable = answer.contains("access-control-allow-origin: https://app.example.com");
        assert_eq!(is_readable, headers.contains(&APP), "{headers:?}: {answer}");
    }
}

#[tokio::test]
async fn only_allowed_web_pages_reach_the_emulator() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (port, rest_port) = (free_port(), free_port());
    let mut command = meridian();
    command.args(["emulator", "--host-port", &format!("127.0.0.1:{port}")]);
    command.args(["--rest-port", &rest_port.to_string(), "--create", SHOP]);
    command.args(["--allow-origin", "https://app.example.com", "--data"]).arg(folder.path());
    let mut emulator = Process::start(&mut command);
    assert_eq!(emulator.line().as_deref(), Some("Cloud Spanner emulator running."));
    assert_only_app_is_served(port);
    assert_only_app_is_served(rest_port);

    let mut request = Request::new(CreateSessionRequest { database: SHOP.into(), session: None });
    request.metadata_mut().insert("origin", "https://page.example.com".parse().expect("ASCII"));
    let refused = connect(port).await.create_session(request).await.expect_err("it is foreign");
    assert_eq!(refused.code(), Code::PermissionDenied);
    assert!(refused.message().contains("--allow-origin"), "{refused}");
}

#[test]
fn an_invalid_origin_is_a_usage_error() {
    for origin in
        ["*", "null", "app.example.com", "http://a/b", "http://*.example.com", "http://a:b"]
    {
        let ended = run(meridian().args(["server", "--print-config", "--allow-origin", origin]));
        assert_eq!(ended.code, Some(2), "{ended:?}");
        assert!(ended.stderr.contains(&format!("invalid origin {origin}")), "{ended:?}");
    }
}
