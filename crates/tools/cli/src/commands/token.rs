//! `gofka token`: creates, lists, renews and expires delegation tokens (KIP-48).
//!
//! The protocol identifies a token by its HMAC, which is also its password. The commands take the
//! token ID instead and look the HMAC up, so that no password appears in a command line.

use std::time::Duration;

use bytes::Bytes;
use clap::{Args, Subcommand};
use gofka_admin::delegation_tokens::{self, check};
use gofka_admin::{List, Result, list};
use gofka_auth::principal::Principal;
use gofka_client::blocking::Client;
use gofka_client::text;
use gofka_core::config::units;
use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;
use kafka_protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, RenewDelegationTokenRequest,
    RenewDelegationTokenResponse,
};
use kafka_protocol::protocol::StrBytes;
use openssl::base64;
use serde_json::Value;

use crate::{Stop, Subcommands, confirm};

/// As a period, stands for the broker's default.
const DEFAULT_PERIOD: i64 = -1;

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Create a delegation token, and print its ID and password
    ///
    /// Example: gofka token create --renewer scheduler --max-lifetime 2d --command-config ann
    Create(Create),
    /// List the delegation tokens that you may describe
    ///
    /// Example: gofka token list --command-config ann
    List {
        /// List only the tokens that this user owns, has requested or may renew
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        /// Also print the password (HMAC) of each token
        #[arg(long)]
        show_passwords: bool,
    },
    /// Extend the validity of a delegation token, up to its maximum lifetime
    ///
    /// Example: gofka token renew 4Dq0mJ1eQfS8kXb2Zr7aYw --period 12h --command-config ann
    Renew {
        /// The token ID
        #[arg(allow_hyphen_values = true)]
        id: String,
        /// How long the token stays valid from now [default: delegation.token.expiry.time.ms]
        #[arg(long, value_name = "DURATION", value_parser = period_ms)]
        period: Option<i64>,
    },
    /// Expire a delegation token immediately
    ///
    /// Example: gofka token expire 4Dq0mJ1eQfS8kXb2Zr7aYw --command-config ann
    Expire {
        /// The token ID
        #[arg(allow_hyphen_values = true)]
        id: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Args, Debug)]
pub(crate) struct Create {
    /// The user whose permissions the token has [default: the current user]
    #[arg(long, value_name = "NAME")]
    owner: Option<String>,
    /// Another user who may renew and expire the token; can be repeated
    #[arg(long = "renewer", value_name = "NAME")]
    renewers: Vec<String>,
    /// How long the token can be renewed [default: delegation.token.max.lifetime.ms]
    #[arg(long, value_name = "DURATION", value_parser = period_ms)]
    max_lifetime: Option<i64>,
}

impl Subcommands<Action> {
    pub(crate) fn run(self) -> Result<(), Stop> {
        let mut client = self.cluster.access()?.connect()?;
        let list = match self.action {
            Action::Create(create) => create.run(&mut client)?,
            Action::List { user, show_passwords } => {
                list(&mut client, user.as_deref(), show_passwords)?
            }
            Action::Renew { id, period } => renew(&mut client, &id, period)?,
            Action::Expire { id, yes } => {
                let hmac = hmac_of(&mut client, &id)?;
                confirm::risk(
                    yes,
                    &format!("programs that use token {id} will lose their access"),
                )?;
                return Ok(delegation_tokens::expire(&mut client, &id, hmac)?);
            }
        };
        self.output.print_found(&list)
    }
}

impl Create {
    fn run(self, client: &mut Client) -> Result<List> {
        let renewers = self.renewers.iter().map(|name| {
            CreatableRenewers::default()
                .with_principal_type(text(Principal::KIND))
                .with_principal_name(text(user_name(name)))
        });
        let mut request = CreateDelegationTokenRequest::default()
            .with_renewers(renewers.collect())
            .with_max_lifetime_ms(self.max_lifetime.unwrap_or(DEFAULT_PERIOD));
        // Earlier versions cannot encode an owner, not even a null one.
        if self.owner.is_some() || client.any().supports::<CreateDelegationTokenRequest>(3) {
            request.owner_principal_type = self.owner.as_ref().map(|_| text(Principal::KIND));
            request.owner_principal_name = self.owner.as_deref().map(user_name).map(text);
        }
        let codes = |response: &CreateDelegationTokenResponse| vec![response.error_code];
        let token = client.send_to_controller(3, &request, codes)?;
        check("cannot create a delegation token", token.error_code)?;
        let mut list = List::new(&["token", "owner", "expires", "max_expires", "password"]);
        list.push([
            token.token_id.as_str().into(),
            principal(&token.principal_type, &token.principal_name),
            list::time(token.expiry_timestamp_ms),
            list::time(token.max_timestamp_ms),
            base64::encode_block(&token.hmac).into(),
        ]);
        Ok(list)
    }
}

fn list(client: &mut Client, user: Option<&str>, show_passwords: bool) -> Result<List> {
    let mut response = delegation_tokens::describe(client, user.map(user_name))?;
    check("delegation tokens", response.error_code)?;
    response.tokens.sort_by_key(|token| (token.issue_timestamp, token.token_id.clone()));
    let columns = ["token", "owner", "requester", "renewers", "expires", "max_expires", "password"];
    let mut list = List::new(&columns);
    for token in response.tokens {
        let renewers = token.renewers.iter();
        list.push([
            token.token_id.as_str().into(),
            principal(&token.principal_type, &token.principal_name),
            principal(&token.token_requester_principal_type, &token.token_requester_principal_name),
            renewers.map(|it| principal(&it.principal_type, &it.principal_name)).collect(),
            list::time(token.expiry_timestamp),
            list::time(token.max_timestamp),
            base64::encode_block(&token.hmac).into(),
        ]);
    }
    if !show_passwords {
        list.leave_out(&["password"]);
    }
    Ok(list)
}

fn renew(client: &mut Client, id: &str, period_ms: Option<i64>) -> Result<List> {
    let request = RenewDelegationTokenRequest::default()
        .with_hmac(hmac_of(client, id)?)
        .with_renew_period_ms(period_ms.unwrap_or(DEFAULT_PERIOD));
    let codes = |response: &RenewDelegationTokenResponse| vec![response.error_code];
    let response = client.send_to_controller(2, &request, codes)?;
    check(&format!("delegation token {id}"), response.error_code)?;
    let mut list = List::new(&["token", "expires"]);
    list.push([id.into(), list::time(response.expiry_timestamp_ms)]);
    Ok(list)
}

fn hmac_of(client: &mut Client, id: &str) -> Result<Bytes> {
    let response = delegation_tokens::describe(client, None)?;
    check("delegation tokens", response.error_code)?;
    let token = response.tokens.into_iter().find(|token| token.token_id.as_str() == id);
    // The message omits the ID, because the user may have given the password by mistake.
    let why = "the current user can see no token with this ID; gofka token list shows the tokens";
    Ok(token.ok_or(why)?.hmac)
}

/// Accepts both `NAME` and `User:NAME`.
fn user_name(text: &str) -> &str {
    text.strip_prefix("User:").unwrap_or(text)
}

fn principal(kind: &StrBytes, name: &StrBytes) -> Value {
    (!name.is_empty()).then(|| format!("{kind}:{name}")).into()
}

/// Brokers would replace a period of 0 with their default.
fn period_ms(text: &str) -> Result<i64> {
    let period = Some(units::duration(text)?).filter(|it| *it >= Duration::from_millis(1));
    let period = period.ok_or("the duration must be at least 1ms")?;
    Ok(i64::try_from(period.as_millis()).map_err(|_| "the duration is out of range".to_owned())?)
}
