//! The image with a shell, in the place of Kafka's. `compat-tests/image` has the scenarios, and
//! runs the image's scripts in namespaces.

use std::process::Command;

use compat_tests::faults::namespace;
use compat_tests::paths;
use compat_tests::process::passes;
use compat_tests::setup::{self, Tool};

use super::DEPLOYMENT_LIMIT;

fn scenario(name: &str) {
    if !namespace::is_private() {
        let tools = [Tool::Network, Tool::Kcat, Tool::Image];
        return namespace::test_again(&tools, DEPLOYMENT_LIMIT);
    }
    // All containers end with this PID namespace.
    let mut python = Command::new("unshare");
    python.args(["--pid", "--kill-child", "--mount-proc", "python3", "-B"]);
    python.arg(paths::root().join("compat-tests/image/scenarios.py")).arg(paths::gofka()).arg(name);
    passes(python.env("DOCKER_COMPOSE", setup::docker_compose()));
}

#[test]
fn the_arguments_variables_and_volume_of_earlier_releases_work() {
    scenario("gofkas_own_arguments");
}

#[test]
fn a_cluster_for_apaches_image_keeps_its_users_and_records() {
    scenario("apache_cluster");
}

#[test]
fn the_switch_for_kafkas_variables_never_abandons_data() {
    scenario("switch_for_kafkas_variables");
}

#[test]
fn mounted_settings_are_never_ignored_silently() {
    scenario("mounted_settings");
}

#[test]
fn bitnamis_default_password_is_reported_while_it_works() {
    scenario("bitnamis_default_password");
}

#[test]
fn bitnamis_users_are_created_once() {
    scenario("bitnami_users");
}

#[test]
fn confluents_key_stores_and_a_mounted_file_are_used() {
    scenario("confluent_tls");
}

#[test]
fn scripts_like_those_of_testcontainers_start_a_node() {
    scenario("testcontainers");
}

#[test]
fn kafkas_tools_work_or_name_a_command() {
    scenario("kafkas_tools");
}

#[test]
fn any_user_can_write_the_directories_of_kafkas_images() {
    scenario("users_and_directories");
}

#[test]
fn the_health_check_passes_in_a_tools_container() {
    scenario("tools_containers");
}

#[test]
fn each_node_of_a_secured_cluster_applies_the_mounted_file() {
    scenario("applied_in_a_cluster");
}

#[test]
fn a_node_with_a_bad_mounted_file_is_never_healthy() {
    scenario("bad_files_to_apply");
}

#[test]
fn the_health_check_works_with_another_http_address() {
    scenario("other_http_address");
}
