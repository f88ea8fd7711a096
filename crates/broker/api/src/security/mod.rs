//! SASL, users, delegation tokens, ACLs and quotas.

mod access_report;
pub(crate) mod acl_wire;
pub mod alter_client_quotas;
pub mod alter_user_scram_credentials;
pub mod create_acls;
pub mod create_delegation_token;
pub(crate) mod delegation;
pub mod delete_acls;
pub mod describe_acls;
pub mod describe_client_quotas;
pub mod describe_delegation_token;
pub mod describe_user_scram_credentials;
pub mod expire_delegation_token;
mod password_check;
pub mod renew_delegation_token;
pub mod sasl_authenticate;
pub mod sasl_handshake;
pub(crate) mod security_requests;
