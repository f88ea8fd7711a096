"""ACLs around a cut-over, and sources that respond as hosted services do."""

import re
import threading

import pytest
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
)
from proxy import API_VERSIONS, DESCRIBE_LOG_DIRS, Proxy
from pytest_gofka import Broker
from sources import (
    LIMIT,
    Kafka,
    assert_all_checks_name,
    commit,
    cut_over,
    eventually,
    failures,
    items,
    mirror,
    rows,
    values,
)

pytestmark = pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")

AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


@pytest.fixture
def west():
    with Broker(settings=AUTHORIZER | {"log.level": "info"}) as broker:
        yield broker


@pytest.fixture
def east():
    with Broker(settings=AUTHORIZER) as broker:
        broker.produce("orders", ["a"])
        allow(broker, "ann", "orders")
        yield broker


@pytest.fixture
def kafka(tmp_path):
    settings = "".join(f"{name}={value}\n" for name, value in AUTHORIZER.items())
    with Kafka(tmp_path, settings=settings) as cluster:
        yield cluster


def users(cluster):
    return sorted(row["principal"].removeprefix("User:") for row in rows(cluster, "acl", "list"))


def allow(cluster, user, topic):
    cluster.run("acl", "add", user, "--allow=write", "--topic", topic)
    eventually(lambda: user in users(cluster))


def revoke(cluster, user):
    cluster.run("acl", "remove", "--principal", user, "--yes")
    eventually(lambda: user not in users(cluster))


def test_the_producers_of_a_moved_topic_can_be_locked_out_of_the_source_alone(kafka, west):
    for user, topic in [("ann", "orders"), ("bob", "bills"), ("cy", "stock")]:
        kafka.run("topic", "create", topic)
        allow(kafka, user, topic)
    mirror(west, kafka, "*")
    cut_over(west, "--topics=orders")
    revoke(kafka, "ann")
    revoke(kafka, "bob")
    found = items(west)
    assert users(west) == ["ann", "cy"]
    assert "stay because a cut-over has begun: Allow User:ann" in found["acls"]["detail"]
    assert "Allow User:bob" in found["revoked:bills"]["detail"]
    eventually(lambda: re.search("ACL deleted by a mirror.*User:bob", west.log()))


def test_confluent_clouds_numbers_are_replaced_with_resource_ids(kafka, west):
    # Kafka matches the filter UserV2:* literally, so the second ACL is its whole response to that.
    allow(kafka, "1234", "orders")
    assert "these principals are numbers" in mirror(west, kafka, "*")
    west.run("mirror", "delete", "old")
    revoke(west, "1234")
    binding = AclBinding(
        ResourceType.TOPIC,
        "orders",
        ResourcePatternType.LITERAL,
        "UserV2:*",
        "*",
        AclOperation.WRITE,
        AclPermissionType.ALLOW,
    )
    admin = AdminClient({"bootstrap.servers": kafka.bootstrap_servers})
    admin.create_acls([binding])[binding].result()
    eventually(lambda: len(users(kafka)) == 2)
    mirror(west, kafka, "*")
    assert users(west) == ["*"]


def test_no_revoked_acl_comes_back_with_mirrors_in_both_directions(east, west):
    west.produce("bills", ["a"])
    for cluster in [east, west]:
        allow(cluster, "on-both", "orders")
    mirror(west, east, "orders")
    mirror(east, west, "bills")
    for order in [(east, west), (west, east)]:
        allow(east, "bob", "orders")
        items(west)
        assert "bob" in users(west)
        revoke(east, "bob")
        for cluster in order * 2:
            items(cluster)
            assert "bob" not in users(east)
        assert "bob" not in users(west)
    revoke(east, "on-both")
    items(east)
    assert users(east) == ["ann"]
    assert "did not create them: Allow User:on-both" in items(west)["acls"]["detail"]


def test_a_source_without_any_acl_erases_none(east, west):
    mirror(west, east, "orders")
    revoke(east, "ann")
    assert_all_checks_name(west, "acls")
    assert users(west) == ["ann"]
    revoke(west, "ann")
    assert "acls" not in failures(west)


def test_a_group_without_acls_is_not_ready(east, west):
    commit(east, "billing", "orders", 1)
    mirror(west, east, "orders")
    assert_all_checks_name(west, "acls:open/group/billing")
    west.run("acl", "add", "ann", "--allow=read", "--group=bill*")
    cut_over(west)


def test_a_source_that_allows_everyone_may_hide_names(gofka):
    settings = AUTHORIZER | {"super.users": "User:root", "allow.everyone.if.no.acl.found": "true"}
    with Broker(settings=settings) as source:
        source.produce("orders", ["a"])
        source.produce("closed", ["a"])
        allow(source, "ann", "closed")
        mirror(gofka, source, "*", "--no-acls")
        assert failures(gofka) == {"topic:closed": "unchecked"}
        source.run("acl", "add", "ann", "--allow=idempotent-write", "--cluster")
        assert failures(gofka) == {"topics:*": "unchecked", "groups:*": "unchecked"}


def test_a_cluster_that_enforces_no_acls_is_not_ready(east, gofka):
    mirror(gofka, east, "orders")
    assert_all_checks_name(gofka, "acls")


def test_a_source_without_describe_configs_is_copied(source, gofka):
    proxy = Proxy(source, API_VERSIONS)
    # The entry for API 32 gets an unknown key.
    proxy.change = lambda response: re.sub(b"\0\x20(?=\0[\0\1]\0\4)", b"\x7f\x20", response)
    assert "does not support DescribeConfigs" in mirror(gofka, proxy, "orders")
    assert values(gofka, "orders") == list("abc")
    assert_all_checks_name(gofka, "topic-settings:orders")


def test_a_source_that_never_describes_its_log_directories_is_copied(source, gofka):
    has_ended = threading.Event()
    proxy = Proxy(source, DESCRIBE_LOG_DIRS)
    proxy.change = lambda response: has_ended.wait(LIMIT) and response
    assert "the sizes or the users are unknown" in mirror(gofka, proxy, "orders")
    has_ended.set()
    assert values(gofka, "orders") == list("abc")
