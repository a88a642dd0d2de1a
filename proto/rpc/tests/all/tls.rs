//! TLS: which peers are admitted, and how refusals are logged.

use crate::support::certificates::{Authority, Valid};
use crate::support::{Node, Plan, linked, log, numbered, request, until};
use proto::control::{ControlReply, ControlRequest, Heartbeat};
use proto::{Error, GroupId, NodeId};
use rpc::security::{SecurityError, Tls, TlsFiles, node_name};
use rpc::{CallError, Connections, Faults, Security, Target};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tracing::Level;
use truetime::Timestamp;

const LONG: Duration = Duration::from_secs(30);

fn connections(security: Security) -> Connections {
    Connections::new(security, Arc::new(Faults::new(1)), 1)
}

/// Sends a request with the given certificates, and returns why it failed.
async fn refused(security: Security, to: &Target) -> String {
    match connections(security).call_group(to, request(GroupId(1)), LONG).await {
        Err(CallError::Unreachable { reason, .. }) => reason,
        other => panic!("expected a refusal: {other:?}"),
    }
}

/// Waits until the server has logged a refused connection with the given reason.
async fn refusal_is_logged(reason: &str) {
    until(&format!("{reason:?} in the log"), || {
        log::has(Level::WARN, &["connection refused", "127.0.0.1:", reason])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_and_clients_of_one_authority_work_together() {
    let authority = Authority::new("good");
    let plans = (1..=2).map(|node| Plan::new(node).security(authority.node(node))).collect();
    let nodes = linked(plans).await;
    assert!(nodes[0].links.send(NodeId(2), numbered(1)));
    assert!(nodes[1].links.send(NodeId(1), numbered(2)));
    until("messages", || nodes[0].seen.count(2) == 1 && nodes[1].seen.count(1) == 1).await;
    let client = connections(authority.client());
    for to in [Target::address(nodes[0].address()), Target::node(NodeId(1), nodes[0].address())] {
        assert!(client.call_group(&to, request(GroupId(1)), LONG).await.is_ok(), "{to}");
    }
    for node in nodes {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn plaintext_and_tls_do_not_mix() {
    log::keep();
    let authority = Authority::new("mixed");
    let node = Node::start(Plan::new(1).security(authority.node(1))).await;
    let to = Target::address(node.address());
    let reason = refused(Security::Plaintext, &to).await;
    assert!(reason.contains("the server requires TLS: pass --tls-cert"), "{reason}");
    refusal_is_logged("the peer speaks plaintext on a TLS port").await;
    let plain = Node::start(Plan::new(2)).await;
    let reason = refused(authority.client(), &Target::address(plain.address())).await;
    assert!(reason.contains("does it speak TLS?"), "{reason}");
    refusal_is_logged("the peer speaks TLS, but this server was started without certificates")
        .await;
    let mut browser = TcpStream::connect(plain.address()).await.expect("a server listens");
    browser.write_all(b"GET /metrics HTTP/1.1\r\n\r\n").await.expect("sent");
    refusal_is_logged("the peer does not speak gRPC").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_authority_is_refused_by_either_side() {
    log::keep();
    let ours = Authority::new("ours");
    let theirs = Authority::new("theirs");
    let node = Node::start(Plan::new(1).security(ours.node(1))).await;
    let to = Target::address(node.address());
    theirs.sign("mallory", &["mallory.example".into()], Valid::Now);
    // The client trusts the server's certificate authority, but the server does not trust the
    // client's authority.
    let reason = refused(theirs.security_trusting("mallory", &ours), &to).await;
    assert!(reason.contains("the peer refused our certificate"), "{reason}");
    refusal_is_logged("not signed by our certificate authority").await;
    // The client does not trust the server.
    let reason = refused(theirs.security("mallory"), &to).await;
    assert!(reason.contains("not signed by our certificate authority"), "{reason}");
    refusal_is_logged("the peer refused our certificate").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_are_valid_for_their_period_only() {
    log::keep();
    let authority = Authority::new("time");
    let node = Node::start(Plan::new(1).security(authority.node(1))).await;
    let to = Target::address(node.address());
    authority.sign("old", &["old.example".into()], Valid::Before);
    let reason = refused(authority.security("old"), &to).await;
    assert!(reason.contains("the peer refused our certificate: expired"), "{reason}");
    refusal_is_logged("the peer's certificate has expired").await;
    authority.sign("early", &["early.example".into()], Valid::Later);
    refused(authority.security("early"), &to).await;
    refusal_is_logged("the peer's certificate is not valid yet").await;
    // The server has an expired certificate.
    authority.sign("stale", &[node_name(NodeId(2)), "127.0.0.1".into()], Valid::Before);
    let stale = Node::start(Plan::new(2).security(authority.security("stale"))).await;
    let reason = refused(authority.client(), &Target::address(stale.address())).await;
    assert!(reason.contains("the peer's certificate has expired"), "{reason}");
}

#[tokio::test(flavor = "multi_thread")]
async fn callers_without_a_certificate_are_refused() {
    log::keep();
    let authority = Authority::new("mutual");
    let node = Node::start(Plan::new(1).security(authority.node(1))).await;
    let mut roots = RootCertStore::empty();
    let ca = CertificateDer::from_pem_file(authority.path("ca.crt")).expect("a certificate");
    roots.add(ca).expect("an authority");
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let tcp = TcpStream::connect(node.address()).await.expect("a server listens");
    let name = ServerName::try_from("127.0.0.1").expect("an address");
    // In TLS 1.3 the client finishes its handshake before the server refuses the certificate.
    let mut stream = TlsConnector::from(Arc::new(config)).connect(name, tcp).await.expect("so far");
    assert!(stream.read_u8().await.is_err());
    refusal_is_logged("the peer sent no certificate, which this server requires").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_valid_for_its_node_only() {
    log::keep();
    let authority = Authority::new("identity");
    let one = Node::start(Plan::new(1).security(authority.node(1))).await;
    // Neither n2 nor n3 can open a link: n2 has a client's certificate, and n3 has n9's
    // certificate.
    authority.sign("n9", &[node_name(NodeId(9))], Valid::Now);
    for (node, security) in [(2, authority.client()), (3, authority.security("n9"))] {
        let impostor = Node::start(Plan::new(node).security(security)).await;
        impostor.knows(&[&one]);
        let reason = format!("does not make it n{node}: it lacks the name n{node}.node.meridian");
        until("the refusal", || impostor.report(1).error.contains(&reason)).await;
        assert!(log::has(Level::WARN, &["link refused", &reason]));
        assert!(!one.is_linked(node));
        impostor.stop().await;
    }
    // A client cannot send a node's heartbeat, and a node cannot send another node's heartbeat.
    let heartbeat = |node| {
        ControlRequest::Heartbeat(Heartbeat {
            cluster: String::new(),
            node: NodeId(node),
            instance: "i".into(),
            address: "a".into(),
            version: Timestamp::default(),
            changed: vec![],
            changing: Vec::new(),
            leads: vec![],
            usage: Vec::new(),
            has_time: true,
            stopping: false,
        })
    };
    let to = Target::address(one.address());
    let answer = connections(authority.client()).control(&to, &heartbeat(2), LONG).await;
    assert!(
        matches!(&answer, Err(CallError::Refused(Error::FailedPrecondition(reason)))
            if reason.contains("does not make it n2")),
        "{answer:?}"
    );
    assert!(log::has(Level::WARN, &["order refused", "does not make it n2"]));
    let two = connections(authority.node(2));
    assert!(two.control(&to, &heartbeat(3), LONG).await.is_err());
    assert_eq!(two.control(&to, &heartbeat(2), LONG).await, Ok(ControlReply::Done));
    // The client expects n4, but n1 is at this address.
    let elsewhere = Target::node(NodeId(4), one.address());
    let reason = refused(authority.client(), &elsewhere).await;
    assert!(reason.contains("the peer's certificate is for another name"), "{reason}");
    let five = Node::start(Plan::new(5).security(authority.node(5))).await;
    five.links.set_peers(BTreeMap::from([(NodeId(4), one.address())]));
    until("the refusal", || five.report(4).error.contains("for another name")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_the_certificate_of_another_host_is_refused() {
    let authority = Authority::new("hosts");
    authority.sign("n1", &[node_name(NodeId(1))], Valid::Now);
    let node = Node::start(Plan::new(1).security(authority.security("n1"))).await;
    let reason = refused(authority.client(), &Target::address(node.address())).await;
    assert!(reason.contains("the peer's certificate is for another name"), "{reason}");
    let client = connections(authority.client());
    let as_node = Target::node(NodeId(1), node.address());
    assert!(client.call_group(&as_node, request(GroupId(1)), LONG).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn renewed_certificates_are_used_without_a_restart() {
    let authority = Authority::new("renewed");
    authority.sign("n1", &[node_name(NodeId(1)), "127.0.0.1".into()], Valid::Before);
    let security = authority.security("n1");
    let Security::Tls(tls) = security.clone() else { panic!("it is TLS") };
    let node = Node::start(Plan::new(1).security(security)).await;
    let to = Target::address(node.address());
    let reason = refused(authority.client(), &to).await;
    assert!(reason.contains("the peer's certificate has expired"), "{reason}");
    assert!(!tls.refresh().expect("good files"), "nothing has changed");
    fs::write(authority.path("n1.crt"), "no certificate").expect("written");
    assert!(tls.refresh().is_err());
    let reason = refused(authority.client(), &to).await;
    assert!(
        reason.contains("the peer's certificate has expired"),
        "the previous files stay in use: {reason}"
    );
    authority.sign("n1", &[node_name(NodeId(1)), "127.0.0.1".into()], Valid::Now);
    assert!(tls.refresh().expect("good files"));
    assert!(
        connections(authority.client()).call_group(&to, request(GroupId(1)), LONG).await.is_ok()
    );
}

#[test]
fn a_server_takes_only_a_valid_certificate_of_its_node() {
    let authority = Authority::new("own");
    let Security::Tls(tls) = authority.node(1) else { panic!("it is TLS") };
    assert!(tls.serve_as(NodeId(2), None).is_err());
    tls.serve_as(NodeId(1), None).expect("its own");
    let (expires, _) = tls.state();
    let end = expires.and_then(|end| end.duration_since(std::time::UNIX_EPOCH).ok());
    assert_eq!(end, Some(Duration::from_secs(4_733_510_400)), "2120-01-01");
    for (node, valid) in [(1, Valid::Before), (1, Valid::Later), (22, Valid::Now)] {
        fs::remove_file(authority.path("n1.crt")).expect("removed");
        assert!(tls.refresh().is_err());
        authority.sign("n1", &[node_name(NodeId(node))], valid);
        let refusal = tls.refresh().expect_err("it is refused").to_string();
        assert!(refusal.contains("peers would refuse it as n1"), "{refusal}");
        assert_eq!(tls.state(), (expires, Some(refusal)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_in_any_list_is_refused() {
    let authority = Authority::new("revoking");
    let security = authority.node(1);
    let Security::Tls(tls) = security.clone() else { panic!("it is TLS") };
    let lists = |names: [&str; 3]| {
        let lists = names.map(|name| fs::read(authority.revoke(name)).expect("written"));
        fs::write(authority.path("lists"), lists.concat()).expect("written");
        Some(authority.path("lists"))
    };
    tls.serve_as(NodeId(1), lists(["old", "n1", "new"])).expect_err("its own is revoked");
    tls.serve_as(NodeId(1), lists(["old", "client", "new"])).expect("good files");
    let node = Node::start(Plan::new(1).security(security)).await;
    let to = Target::address(node.address());
    let reason = refused(authority.client(), &to).await;
    assert!(reason.to_lowercase().contains("revoked"), "{reason}");
    assert!(
        connections(authority.node(2)).call_group(&to, request(GroupId(1)), LONG).await.is_ok()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revocation_counts_beside_a_refused_renewal() {
    let authority = Authority::new("both");
    let security = authority.node(1);
    let Security::Tls(tls) = security.clone() else { panic!("it is TLS") };
    tls.serve_as(NodeId(1), Some(authority.revoke("other"))).expect("good files");
    let node = Node::start(Plan::new(1).security(security)).await;
    let revoke = |name| {
        authority.revoke(name);
        fs::write(authority.path("n1.crt"), name).expect("written");
        assert!(!matches!(tls.refresh(), Ok(true)));
        tls.state().0.is_some_and(|end| end > std::time::SystemTime::now())
    };
    assert!(revoke("client"));
    let reason = refused(authority.client(), &Target::address(node.address())).await;
    assert!(reason.to_lowercase().contains("revoked"), "{reason}");
    assert!(!revoke("n1"), "its own certificate has ended");
}

#[test]
fn invalid_files_are_named() {
    let authority = Authority::new("files");
    authority.sign("a", &["a.example".into()], Valid::Now);
    authority.sign("b", &["b.example".into()], Valid::Now);
    fs::write(authority.path("empty"), "").expect("written");
    fs::write(
        authority.path("cut"),
        "-----BEGIN CERTIFICATE-----\n!!!\n-----END CERTIFICATE-----\n",
    )
    .expect("written");
    let wrong = |cert: &str, key: &str, ca: &str| {
        let path = |file: &str| -> PathBuf { authority.path(file) };
        let files = TlsFiles { cert: path(cert), key: path(key), ca: path(ca) };
        Tls::read(files).expect_err("a file is invalid").to_string()
    };
    let says = |text: String, words: &[&str]| {
        assert!(words.iter().all(|word| text.contains(word)), "{text:?} lacks one of {words:?}");
    };
    says(wrong("absent", "a.key", "ca.crt"), &["reading", "absent", "No such file"]);
    says(wrong("empty", "a.key", "ca.crt"), &["empty has no certificate", "BEGIN CERTIFICATE"]);
    says(wrong("a.crt", "empty", "ca.crt"), &["empty has no private key"]);
    says(wrong("a.crt", "a.crt", "ca.crt"), &["a.crt has no private key"]);
    says(
        wrong("a.crt", "b.key", "ca.crt"),
        &["b.key is not the key of the certificate in", "a.crt"],
    );
    says(wrong("cut", "a.key", "ca.crt"), &["cut is damaged"]);
    says(wrong("a.crt", "a.key", "empty"), &["empty has no certificate"]);
    let some = Security::from_files(Some(authority.path("a.crt")), None, None);
    assert!(matches!(some, Err(SecurityError::Incomplete { missing: "--tls-key" })));
    assert!(matches!(Security::from_files(None, None, None), Ok(Security::Plaintext)));
}

#[tokio::test]
async fn plaintext_is_for_loopback_or_with_insecure() {
    let loopback = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let loopback = loopback.local_addr().expect("bound");
    let exposed: SocketAddr = ([0, 0, 0, 0], 7000).into();
    let plain = Security::Plaintext;
    assert!(plain.check_listen(loopback, false).is_ok());
    assert!(plain.check_listen(exposed, true).is_ok());
    let error = plain.check_listen(exposed, false).expect_err("exposed").to_string();
    assert!(error.contains("0.0.0.0:7000") && error.contains("--insecure"), "{error}");
    let authority = Authority::new("exposed");
    assert!(authority.client().check_listen(exposed, false).is_ok());
}
