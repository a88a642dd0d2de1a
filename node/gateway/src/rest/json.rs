//! Converts messages to and from JSON using the Protocol Buffers mapping: 64-bit integers are
//! strings, and bytes are base64.

use crate::convert::failure;
use prost::Message;
use prost_reflect::{
    DescriptorPool, DeserializeOptions, DynamicMessage, Kind, MessageDescriptor, SerializeOptions,
    Value,
};
use serde::Deserializer;
use std::sync::LazyLock;
use tonic::Status;

/// The message descriptors, compiled from `proto/`.
static MESSAGES: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let bytes = include_bytes!(concat!(env!("OUT_DIR"), "/messages.bin"));
    DescriptorPool::decode(&bytes[..]).expect("the build has written it")
});

/// The type URL of the `Empty` message.
const EMPTY: &str = "type.googleapis.com/google.protobuf.Empty";

/// Parses a request message of the fully qualified type `kind`. `field` names the field that the
/// body contains, or is `None` if the body contains the whole request. An empty body is an empty
/// message. `params` holds further fields, which override those in the body.
///
/// # Errors
/// `INVALID_ARGUMENT` if the body is not JSON or a field has the wrong type.
pub(crate) fn request<M: Message + Default>(
    kind: &str,
    field: Option<&str>,
    body: &[u8],
    mut params: serde_json::Value,
) -> Result<M, Status> {
    let description = MESSAGES.get_message_by_name(kind).ok_or_else(|| unknown(kind))?;
    read_enums(&description, &mut params);
    check_enums(&description, &params)?;
    let mut request = match field {
        None => parse_body(description.clone(), body)?,
        Some(name) => {
            let field = description.get_field_by_name(name).ok_or_else(|| unknown(name))?;
            let Kind::Message(inner) = field.kind() else { return Err(unknown(name)) };
            let mut request = DynamicMessage::new(description.clone());
            request.set_field(&field, Value::Message(parse_body(inner, body)?));
            request
        }
    }
    .encode_to_vec();
    // If a field occurs twice, `decode` takes the last value, so `params` override the body.
    request.extend(parse(description, params)?.encode_to_vec());
    M::decode(&request[..])
        .map_err(|error| Status::internal(format!("A message is damaged: {error}")))
}

/// Converts strings such as `"3"` in enum fields to numbers. Google's clients put enums in URLs as
/// numbers, which arrive here as strings.
fn read_enums(description: &MessageDescriptor, params: &mut serde_json::Value) {
    for (name, value) in params.as_object_mut().into_iter().flatten() {
        match description.get_field_by_json_name(name).map(|field| field.kind()) {
            Some(Kind::Enum(_)) => {
                if let Some(Ok(number)) = value.as_str().map(str::parse::<i32>) {
                    *value = number.into();
                }
            }
            Some(Kind::Message(inner)) => read_enums(&inner, value),
            _ => {}
        }
    }
}

/// Refuses an unknown name in an enum field. The library would read it as the default, so that
/// `"queryMode": "plan"` would run a change.
fn check_enums(description: &MessageDescriptor, json: &serde_json::Value) -> Result<(), Status> {
    // These types have JSON forms of their own, in which the members are the user's data.
    if description.package_name() == "google.protobuf" {
        return Ok(());
    }
    for (name, value) in json.as_object().into_iter().flatten() {
        let field = description.get_field_by_json_name(name);
        let Some(field) = field.or_else(|| description.get_field_by_name(name)) else { continue };
        let (kind, values) = match (field.kind(), value) {
            (Kind::Message(entry), serde_json::Value::Object(map)) if field.is_map() => {
                (entry.map_entry_value_field().kind(), Vec::from_iter(map.values()))
            }
            (kind, serde_json::Value::Array(list)) => (kind, Vec::from_iter(list)),
            (kind, value) => (kind, vec![value]),
        };
        for value in values {
            match (&kind, value.as_str()) {
                (Kind::Message(inner), _) => check_enums(inner, value)?,
                (Kind::Enum(known), Some(text)) if known.get_value_by_name(text).is_none() => {
                    return Err(failure::invalid(format!("Field {name} has no value {text}")));
                }
                _ => {}
            }
        }
    }
    Ok(())
}

fn parse_body(description: MessageDescriptor, json: &[u8]) -> Result<DynamicMessage, Status> {
    if json.iter().all(u8::is_ascii_whitespace) {
        return Ok(DynamicMessage::new(description));
    }
    let message = parse(description.clone(), &mut serde_json::Deserializer::from_slice(json))?;
    let whole = serde_json::from_slice(json)
        .map_err(|error| failure::invalid(format!("The body is not one JSON object: {error}")))?;
    check_enums(&description, &whole).map(|()| message)
}

fn parse<'d>(
    description: MessageDescriptor,
    json: impl Deserializer<'d, Error = serde_json::Error>,
) -> Result<DynamicMessage, Status> {
    let kind = description.full_name().to_owned();
    // Clients may send fields that are newer than this program.
    let options = DeserializeOptions::new().deny_unknown_fields(false);
    DynamicMessage::deserialize_with_options(description, json, &options)
        .map_err(|error| failure::invalid(format!("The request is not a valid {kind}: {error}")))
}

/// Serializes a message to JSON.
///
/// # Errors
/// `INTERNAL` if a nested message's type has no descriptor.
pub(crate) fn write(kind: &str, message: &impl Message) -> Result<serde_json::Value, Status> {
    write_with(kind, message, &SerializeOptions::new())
}

/// Serializes a message to JSON, including fields with default values, such as `"done": false`.
///
/// # Errors
/// The same as for [`write`].
pub(crate) fn write_all(kind: &str, message: &impl Message) -> Result<serde_json::Value, Status> {
    write_with(kind, message, &SerializeOptions::new().skip_default_fields(false))
}

fn write_with(
    kind: &str,
    message: &impl Message,
    options: &SerializeOptions,
) -> Result<serde_json::Value, Status> {
    let description = MESSAGES.get_message_by_name(kind).ok_or_else(|| unknown(kind))?;
    let internal = |error: String| Status::internal(format!("A message has no JSON form: {error}"));
    let dynamic = DynamicMessage::decode(description, &message.encode_to_vec()[..])
        .map_err(|error| internal(error.to_string()))?;
    let mut written = dynamic
        .serialize_with_options(serde_json::value::Serializer, options)
        .map_err(|error| internal(error.to_string()))?;
    shorten_empty(&mut written);
    Ok(written)
}

/// Removes the `value` field from each `Empty` in an `Any`. Some clients reject this field, and no
/// client needs it.
fn shorten_empty(json: &mut serde_json::Value) {
    match json {
        serde_json::Value::Object(fields) => {
            if fields.get("@type").is_some_and(|kind| kind == EMPTY) {
                fields.remove("value");
            }
            fields.values_mut().for_each(shorten_empty);
        }
        serde_json::Value::Array(items) => items.iter_mut().for_each(shorten_empty),
        _ => {}
    }
}

fn unknown(kind: &str) -> Status {
    Status::internal(format!("{kind} has no JSON form"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use googleapis_tonic_google_longrunning::google::longrunning::Operation;
    use googleapis_tonic_google_longrunning::google::longrunning::operation::Result as Outcome;
    use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::{
        CreateBackupRequest, UpdateBackupRequest,
    };
    use googleapis_tonic_google_spanner_v1::google::spanner::v1::{ExecuteSqlRequest, Session};
    use serde_json::json;

    const EXECUTE: &str = "google.spanner.v1.ExecuteSqlRequest";

    #[test]
    fn messages_have_a_json_form() {
        let body = br#"{"sql": "SELECT 1", "seqno": "7", "queryMode": "PLAN", "newer": 1,
                        "params": {"p": "x"}, "transaction": {"id": "AAE="}, "session": "s"}"#;
        let params = json!({"session": "t", "$alt": "json"});
        let request: ExecuteSqlRequest = request(EXECUTE, None, body, params).expect("valid");
        assert_eq!((&request.sql[..], request.seqno, request.query_mode), ("SELECT 1", 7, 1));
        assert!(request.transaction.is_some() && request.params.is_some());
        assert_eq!(request.session, "t");
        let session = Session { name: "s".into(), multiplexed: true, ..Session::default() };
        let written = write("google.spanner.v1.Session", &session).expect("known");
        assert_eq!(written.to_string(), r#"{"multiplexed":true,"name":"s"}"#);
        let written = write("google.protobuf.Empty", &()).expect("known");
        assert_eq!(written, json!({}));
        let any = prost_types::Any { type_url: EMPTY.into(), value: Vec::new() };
        let operation = Operation { result: Some(Outcome::Response(any)), ..Operation::default() };
        let written = write("google.longrunning.Operation", &operation).expect("known");
        assert_eq!(written, json!({"response": {"@type": EMPTY}}));
    }

    #[test]
    fn a_body_can_be_a_field() {
        let kind = "google.spanner.admin.database.v1.UpdateBackupRequest";
        let params = json!({"backup": {"name": "b"}, "updateMask": "expireTime"});
        let body = br#"{"expireTime": "2030-01-01T00:00:00Z", "name": "other"}"#;
        let request: UpdateBackupRequest =
            request(kind, Some("backup"), body, params).expect("valid");
        let backup = request.backup.expect("a backup");
        assert_eq!((&backup.name[..], backup.expire_time.is_some()), ("b", true));
        assert_eq!(request.update_mask.expect("a mask").paths, ["expire_time"]);
    }

    #[test]
    fn an_enum_can_be_a_number_in_text() {
        let kind = "google.spanner.admin.database.v1.CreateBackupRequest";
        let params = json!({"encryptionConfig": {"encryptionType": "3"}});
        let request: CreateBackupRequest =
            request(kind, Some("backup"), b"", params).expect("valid");
        assert_eq!(request.encryption_config.expect("a configuration").encryption_type, 3);
    }

    #[test]
    fn other_bodies_are_refused() {
        for wrong in ["[]", "{\"sql\": 1}", "{} {}", "sql"] {
            let request: Result<ExecuteSqlRequest, Status> =
                request(EXECUTE, None, wrong.as_bytes(), json!({}));
            assert_eq!(request.expect_err(wrong).code(), tonic::Code::InvalidArgument);
        }
    }
}
