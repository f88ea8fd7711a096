//! ListTransactions (66), versions 0-2: the transactions that this broker coordinates (KIP-664).
//!
//! ACLs: Describe on each listed transactional id.
//!
//! Version notes: 1 adds a filter by duration (KIP-994); 2 a filter by regular expression, which
//! must match the whole transactional id (KIP-1152).

use std::collections::BTreeSet;
use std::sync::Arc;

use gofka_auth::authorizer::{Operation, ResourceType};
use gofka_core::error::ErrorCode;
use gofka_core::ids::ProducerId;
use gofka_core::txn::{Command, ListFilter, Listed, Reply, State};
use gofka_node::wire::wire_transactional_id;
use gofka_requests::txn_wire::unavailable;
use gofka_requests::{Api, Outcome, RequestContext, States};
use kafka_protocol::messages::list_transactions_response::TransactionState;
use kafka_protocol::messages::{ListTransactionsRequest, ListTransactionsResponse};
use kafka_protocol::protocol::StrBytes;
use regex_lite::Regex;

/// This API's entry in the API table.
pub const API: Api = Api::new::<ListTransactionsRequest>(0, 2).sees(States::TRANSACTIONS);

/// Responds with each shard's current state, committed or not.
pub async fn handle(context: &RequestContext, request: ListTransactionsRequest) -> Outcome {
    let pattern = match pattern(request.transactional_id_pattern.as_ref()) {
        Ok(pattern) => pattern,
        Err(error) => {
            let response = ListTransactionsResponse::default().with_error_code(error.code());
            return Outcome::Now(context.reply(&response).with_error(error));
        }
    };
    let (states, unknown) = states(&request.state_filters);
    let nothing_fits = states.is_empty() && !unknown.is_empty();
    let mut producers = BTreeSet::new();
    producers.extend(request.producer_id_filters.iter().map(|id| ProducerId(id.0)));
    let filter = ListFilter {
        states,
        producers: Arc::new(producers),
        open_ms: Some(request.duration_filter).filter(|duration| *duration >= 0),
    };
    let pending = context.broker.transactions.submit_all(context.now, &Command::List(filter));
    let context = context.clone();
    Outcome::later(async move {
        let mut response = ListTransactionsResponse::default().with_unknown_state_filters(unknown);
        let mut code = ErrorCode::None;
        for pending in pending {
            match pending.reply().await {
                Reply::Listed(_) if nothing_fits => {}
                Reply::Listed(listed) => {
                    let fitting = listed.into_iter().filter(|one| fits(pattern.as_ref(), one));
                    let shown = fitting.filter(|one| is_seen(&context, one));
                    response.transaction_states.extend(shown.map(|one| line(&one)));
                }
                // The shard's new coordinator lists its transactions.
                Reply::Unavailable(ErrorCode::NotCoordinator) => {}
                other => code = unavailable(&other),
            }
        }
        response.error_code = code.code();
        context.reply(&response).with_error(code)
    })
}

/// Parses state names; returns the states and the unknown names.
fn states(names: &[StrBytes]) -> (Vec<State>, Vec<StrBytes>) {
    let state = |name: &str| State::ALL.into_iter().find(|state| state.name() == name);
    let unknown = names.iter().filter(|name| state(name.as_str()).is_none()).cloned();
    let is_named = |state: &State| names.iter().any(|name| name.as_str() == state.name());
    (State::ALL.into_iter().filter(is_named).collect(), unknown.collect())
}

fn pattern(text: Option<&StrBytes>) -> Result<Option<Regex>, ErrorCode> {
    let Some(text) = text.filter(|text| !text.is_empty()) else { return Ok(None) };
    let whole = format!("^(?:{})$", text.as_str());
    Regex::new(&whole).map(Some).map_err(|_| ErrorCode::InvalidRegularExpression)
}

fn fits(pattern: Option<&Regex>, listed: &Listed) -> bool {
    pattern.is_none_or(|pattern| pattern.is_match(listed.id.as_str()))
}

fn is_seen(context: &RequestContext, listed: &Listed) -> bool {
    context.is_allowed(Operation::Describe, ResourceType::TransactionalId, listed.id.as_str())
}

fn line(listed: &Listed) -> TransactionState {
    TransactionState::default()
        .with_transactional_id(wire_transactional_id(&listed.id))
        .with_producer_id(listed.producer.0.into())
        .with_transaction_state(StrBytes::from_static_str(listed.state.name()))
}

#[cfg(test)]
mod tests {
    use gofka_core::ids::TransactionalId;

    use super::*;

    #[test]
    fn a_pattern_matches_whole_ids() {
        let listed = |id| Listed {
            id: TransactionalId::new(id),
            producer: ProducerId(1),
            state: State::Ongoing,
        };
        let text = StrBytes::from_static_str("my-.*|b");
        let pattern = pattern(Some(&text)).unwrap();
        let cases = [("my-app", true), ("b", true), ("ab", false), ("not-my-app", false)];
        for (id, expected) in cases {
            assert_eq!(fits(pattern.as_ref(), &listed(id)), expected, "{id}");
        }
        assert!(super::pattern(Some(&StrBytes::from_static_str("("))).is_err());
    }

    #[test]
    fn names_that_no_state_has_are_told() {
        let names = ["Ongoing", "Gone"].map(StrBytes::from_static_str);
        assert_eq!(states(&names), (vec![State::Ongoing], vec![StrBytes::from_static_str("Gone")]));
    }
}
