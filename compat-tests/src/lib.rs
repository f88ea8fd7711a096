//! Black-box tests: starts the real `gofka` binary and Apache Kafka 4.4.0, drives both with real
//! clients ("drivers"), and compares what the clients observed. Depends on no other crate of the
//! workspace.
//!
//! In a test, `setup` installs the tools, `broker` starts a server, `driver` runs a client program
//! against it, `scenario` defines the steps and expectations, and `compare` checks the result.

pub mod answers;
pub mod batch;
pub mod broker;
pub mod cluster;
pub mod compare;
pub mod damage_report;
pub mod doc_test;
pub mod document;
pub mod driver;
pub mod expected;
pub mod faults;
pub mod first_user;
pub mod fixture;
pub mod hostile_client;
pub mod judge;
pub mod jvm;
pub mod kafka_baseline;
pub mod known_differences;
pub mod lan;
pub mod logins;
pub mod object_store;
pub mod partition_files;
pub mod paths;
pub mod phases;
pub mod ports;
pub mod process;
pub mod program;
pub mod queue_worker;
pub mod raw;
pub mod recovery;
pub mod registry;
pub mod scenario;
pub mod secured;
pub mod setup;
pub mod shell;
pub mod skip;
pub mod suites;
pub mod time_limits;
pub mod user;
pub mod wire;
pub mod wrong_clock;
