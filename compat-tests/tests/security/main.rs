//! Tests of TLS, authentication and authorization with real clients.

mod certificate_files;
mod certificates_by_name;
mod delegation_tokens;
mod encrypted_cluster;
mod first_user;
mod logins;
mod oauth_logins;
mod renewed_logins;
mod revoked_logins;
mod secured_listener;
mod secured_pages;
mod secured_scenarios;
mod security_tools;
