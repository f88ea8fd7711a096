//! Tests in which each client family does its ordinary work: scenarios, groups, queues, Kafka
//! Streams, schemas, the examples and the Python package.

mod connect;
mod consumer_groups;
mod cut_over;
mod dev;
mod end_to_end;
mod examples;
mod frameworks;
mod group_migration;
mod http;
mod mirror;
mod old_clients;
mod pytest;
mod python_package;
mod queues;
mod rest;
mod restarts;
mod scenarios;
mod schema_validation;
mod schemas;
mod soak;
mod stops;
mod streams;
mod streams_smoke;
mod suites;
