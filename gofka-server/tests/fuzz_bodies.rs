//! The body of every fuzz target on the stable toolchain: its seeds as they are, and each of them
//! with a few changes. It keeps the targets compiling, and finds what needs no luck.
//! `gofka-cli` runs the body of `commands`.

#[path = "../../fuzz/bodies/acls.rs"]
mod acls;
#[path = "../../fuzz/bodies/certificates.rs"]
mod certificates;
#[path = "../../fuzz/bodies/client_metrics.rs"]
mod client_metrics;
#[path = "../../fuzz/bodies/codecs.rs"]
mod codecs;
#[path = "../../fuzz/feed.rs"]
mod feed;
#[path = "../../fuzz/bodies/group_records.rs"]
mod group_records;
#[path = "../../fuzz/bodies/handler.rs"]
mod handler;
#[path = "../../fuzz/bodies/invitations.rs"]
mod invitations;
#[path = "../../fuzz/bodies/kerberos_names.rs"]
mod kerberos_names;
#[path = "../../fuzz/bodies/key_stores.rs"]
mod key_stores;
#[path = "../../fuzz/bodies/log_directory.rs"]
mod log_directory;
#[path = "../../fuzz/bodies/log_files.rs"]
mod log_files;
#[path = "../../fuzz/bodies/login_modules.rs"]
mod login_modules;
#[path = "../../fuzz/bodies/logins.rs"]
mod logins;
#[path = "../../fuzz/bodies/name_rules.rs"]
mod name_rules;
#[path = "../../fuzz/bodies/old_messages.rs"]
mod old_messages;
#[path = "../../fuzz/bodies/records.rs"]
mod records;
#[path = "../../fuzz/bodies/recovery.rs"]
mod recovery;
#[path = "../../fuzz/bodies/registry_records.rs"]
mod registry_records;
#[path = "../../fuzz/bodies/registry_requests.rs"]
mod registry_requests;
#[path = "../../fuzz/bodies/request.rs"]
mod request;
#[path = "../../fuzz/bodies/responses.rs"]
mod responses;
#[path = "../../fuzz/bodies/rest.rs"]
mod rest;
#[path = "../../fuzz/bodies/schemas.rs"]
mod schemas;
#[path = "../../fuzz/bodies/settings.rs"]
mod settings;
#[path = "../../fuzz/bodies/stored_objects.rs"]
mod stored_objects;
#[path = "../../fuzz/bodies/tokens.rs"]
mod tokens;
#[path = "../../fuzz/bodies/topic_patterns.rs"]
mod topic_patterns;

use feed::feed;
use std::panic;
use std::sync::atomic::{AtomicUsize, Ordering};

#[test]
fn codecs_take_any_bytes() {
    feed(codecs::seeds(), 50, codecs::run);
}

#[test]
fn records_of_groups_take_any_bytes() {
    feed(group_records::seeds(), 500, group_records::run);
}

#[test]
fn expressions_of_members_take_any_bytes() {
    feed(topic_patterns::seeds(), 500, topic_patterns::run);
}

#[test]
fn the_files_of_a_log_take_any_bytes() {
    let dir = tempfile::tempdir().unwrap();
    feed(log_files::seeds(), 300, |input| log_files::run(dir.path(), input));
}

#[test]
fn a_log_directory_takes_any_bytes() {
    let dir = tempfile::tempdir().unwrap();
    feed(log_directory::seeds(), 300, |input| log_directory::run(dir.path(), input));
}

#[test]
fn no_journal_or_summary_costs_a_synced_record() {
    let dir = tempfile::tempdir().unwrap();
    feed(recovery::seeds(), 50, |input| recovery::run(dir.path(), input));
}

#[test]
fn records_of_a_produce_take_any_bytes() {
    feed(records::seeds(), 50, records::run);
}

#[test]
fn conversions_of_old_messages_take_any_bytes() {
    feed(old_messages::seeds(), 200, old_messages::run);
}

#[test]
fn bodies_of_requests_take_any_bytes() {
    feed(request::seeds(), 5, request::run);
}

#[test]
fn responses_take_any_bytes() {
    feed(responses::seeds(), 5, responses::run);
}

#[test]
fn files_of_settings_take_any_bytes() {
    let dir = tempfile::tempdir().unwrap();
    feed(settings::seeds(), 20, |input| settings::run(dir.path(), input));
}

#[test]
fn certificates_take_any_bytes() {
    feed(certificates::seeds(), 500, certificates::run);
}

#[test]
fn metrics_of_clients_take_any_bytes() {
    feed(client_metrics::seeds(), 2000, client_metrics::run);
}

#[test]
fn key_stores_take_any_bytes() {
    let dir = tempfile::tempdir().unwrap();
    feed(key_stores::seeds(), 60, |input| key_stores::run(dir.path(), input));
}

#[test]
fn only_who_knows_a_password_logs_in() {
    feed(logins::seeds(), 1000, logins::run);
}

#[test]
fn only_a_signed_token_logs_in() {
    feed(tokens::seeds(), 500, tokens::run);
}

#[test]
fn a_token_for_a_node_is_read_as_it_is_written() {
    feed(invitations::seeds(), 500, invitations::run);
}

#[test]
fn login_modules_are_read_as_they_are_written() {
    feed(login_modules::seeds(), 1000, login_modules::run);
}

#[test]
fn rules_for_names_take_any_text() {
    feed(name_rules::seeds(), 200, name_rules::run);
}

#[test]
fn rules_for_names_of_kerberos_take_any_text() {
    feed(kerberos_names::seeds(), 200, kerberos_names::run);
}

#[test]
fn acls_decide_as_their_rules_are_told() {
    feed(acls::seeds(), 5, acls::run);
}

#[test]
fn the_registry_takes_any_request() {
    feed(registry_requests::seeds(), 50, registry_requests::run);
}

#[test]
fn the_rest_api_takes_any_request() {
    feed(rest::seeds(), 500, rest::run);
}

#[test]
fn the_registry_loads_any_records() {
    feed(registry_records::seeds(), 200, registry_records::run);
}

#[test]
fn schemas_and_their_data_take_any_bytes() {
    feed(schemas::seeds(), 50, schemas::run);
}

#[test]
fn objects_in_the_store_take_any_bytes() {
    feed(stored_objects::seeds(), 300, stored_objects::run);
}

#[test]
fn a_broker_takes_any_bytes() {
    static PANICS: AtomicUsize = AtomicUsize::new(0);
    let usual = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        PANICS.fetch_add(1, Ordering::AcqRel);
        usual(panic);
    }));
    let dir = tempfile::tempdir().unwrap();
    handler::start(dir.path());
    // Many requests may rightly wait, and each takes its time.
    feed(handler::seeds().step_by(3), 1, handler::run);
    assert_eq!(PANICS.load(Ordering::Acquire), 0, "a thread of the broker, or a test, panicked");
}
