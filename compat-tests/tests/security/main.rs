//! Tests of TLS, authentication and authorization with real clients.

mod acl_enforcement;
mod anonymous_tls;
mod certificate_files;
mod certificate_kinds;
mod certificates_by_name;
mod config_providers;
mod delegation_tokens;
mod encrypted_cluster;
mod first_user;
mod logins;
mod node_identity;
mod oauth_logins;
mod proxies;
mod registry_access;
mod renewed_logins;
mod revoked_logins;
mod secured_listener;
mod secured_pages;
mod secured_scenarios;
mod security_tools;
mod sidecar;
mod user_removal;
