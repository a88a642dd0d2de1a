//! Protocol buffer types in schemas, mutations, parameters and results.

use crate::plain::{TwoDatabases, rest};
use serde_json::{Value, json};

/// Describes the message `shop.Item` and its nested enum `Size`.
const SHOP: &str = "CikKCnNob3AucHJvdG8SBHNob3AiFQoESXRlbSINCgRTaXplEgUKAVMQAA==";
/// Describes the message `Tag`.
const TAG: &str = "ChIKCXRhZy5wcm90byIFCgNUYWc=";
const DATABASE: &str = "projects/p/instances/i/databases/stock";

/// Makes a call that must succeed. If `body` is `Null`, the request has no body.
fn call(server: &TwoDatabases, method: &str, path: &str, body: Value) -> Value {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let (status, answer) = rest(server.rest_port, method, path, body.as_bytes()).expect("answers");
    assert_eq!(status, 200, "{path}: {answer}");
    answer
}

fn types(result: &Value) -> Value {
    let fields = result["metadata"]["rowType"]["fields"].as_array().expect("columns");
    fields.iter().map(|field| field["type"].clone()).collect()
}

#[test]
fn protocol_buffer_types_keep_their_names() {
    let server = TwoDatabases::start();
    let post = |path: &str, body: Value| call(&server, "POST", path, body);
    let table = "CREATE TABLE t (size shop.Item.Size, items ARRAY<shop.Item>) PRIMARY KEY (size)";
    let create = json!({
        "createStatement": "CREATE DATABASE stock",
        "extraStatements": ["CREATE PROTO BUNDLE (shop.Item, shop.Item.Size); ", table],
        "protoDescriptors": SHOP,
    });
    post("projects/p/instances/i/databases", create);
    let ddl = format!("{DATABASE}/ddl");
    let schema = call(&server, "GET", &ddl, Value::Null);
    assert_eq!(
        schema["statements"][0],
        "CREATE PROTO BUNDLE (\n  shop.Item,\n  shop.Item.Size,\n)"
    );
    assert_eq!(schema["protoDescriptors"], SHOP);

    let session = post(&format!("{DATABASE}/sessions"), json!({}));
    let session = session["name"].as_str().expect("a name");
    let rows = json!([["0", ["CAE=", null]]]);
    let insert = json!({"insert": {"table": "t", "columns": ["size", "items"], "values": rows}});
    let commit = json!({"singleUseTransaction": {"readWrite": {}}, "mutations": [insert]});
    post(&format!("{session}:commit"), commit);

    let size = json!({"code": "ENUM", "protoTypeFqn": "shop.Item.Size"});
    let item = json!({"code": "PROTO", "protoTypeFqn": "shop.Item"});
    let items = json!({"code": "ARRAY", "arrayElementType": item});
    let read = json!({"table": "t", "columns": ["size", "items"], "keySet": {"all": true}});
    let query = json!({
        "sql": "SELECT @s AS size, items FROM t WHERE size = @s",
        "params": {"s": "0"},
        "paramTypes": {"s": size},
    });
    for (verb, request) in [("read", read), ("executeSql", query)] {
        let result = post(&format!("{session}:{verb}"), request);
        assert_eq!((types(&result), &result["rows"]), (json!([size, items]), &rows), "{verb}");
    }

    // The server checks the statements before the call returns, so the call would fail without
    // their proto descriptors.
    let statement = "ALTER PROTO BUNDLE INSERT (Tag) -- a comment";
    let update = json!({"statements": [statement], "protoDescriptors": TAG});
    let operation = call(&server, "PATCH", &ddl, update);
    assert_eq!(operation["metadata"]["statements"][0], statement);
}
