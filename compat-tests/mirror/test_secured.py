"""A source with TLS, client certificates, passwords and ACLs."""

import subprocess

import pytest
from pytest_gofka import Broker, GofkaDevError
from sources import (
    Kafka,
    assert_all_checks_name,
    attempt,
    cut_over,
    eventually,
    failures,
    producer,
    rows,
    send,
    values,
)

MODULE = "org.apache.kafka.common.security"
SETTINGS = f"""listeners=PLAINTEXT://127.0.0.1:{{0}},CONTROLLER://127.0.0.1:{{1}},SASL_SSL://localhost:{{2}}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
listener.name.sasl_ssl.plain.sasl.jaas.config={MODULE}.plain.PlainLoginModule required user_link="plain secret";
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config={MODULE}.scram.ScramLoginModule required;
listener.name.sasl_ssl.ssl.client.auth=required
ssl.keystore.type=PEM
ssl.keystore.location=HOME/both.pem
ssl.truststore.type=PEM
ssl.truststore.location=HOME/cert.pem
"""  # noqa: E501


class SecuredKafka(Kafka):
    def prepare(self):
        users = [("link", "scram secret"), ("billing", "other")]
        super().prepare(*(f"--add-scram=SCRAM-SHA-512=[name={a},password={b}]" for a, b in users))

    def client_file(self, mechanism="SCRAM-SHA-512", password="scram secret", without="-"):
        lines = [
            f"bootstrap.servers=localhost:{self.ports[0][2]}",
            "security.protocol=SASL_SSL",
            f"sasl.mechanism={mechanism}",
            "sasl.username=link",
            f"sasl.password={password}",
            f"ssl.ca.location={self.home}/cert.pem",
            f"ssl.keystore.location={self.home}/both.pem",
        ]
        file = self.home / "source.properties"
        file.write_text("\r\n".join(line for line in lines if not line.startswith(without)))
        return f"--source-config={file}"


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    home = tmp_path_factory.mktemp("kafka")
    request = "openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem"
    names = "-subj /CN=localhost -addext subjectAltName=DNS:localhost"
    subprocess.run(
        f"{request} {names} && cat key.pem cert.pem > both.pem", shell=True, cwd=home, check=True
    )
    with SecuredKafka(home, settings=SETTINGS.replace("HOME", str(home))) as cluster:
        for topic in ["orders", "unreadable", "hidden"]:
            cluster.run("topic", "create", topic, "--partitions=1")
        send(producer(cluster), "orders", "abc")
        cluster.run("acl", "add", "link", "--allow=read,describe-configs", "--topic=orders")
        cluster.run("acl", "add", "link", "--allow=describe", "--topic=unreadable")
        cluster.run("acl", "add", "billing", "--allow=write", "--topic=orders")
        cluster.run("quota", "set", "--user=billing", "producer_byte_rate=1000000")
        yield cluster


def test_an_unusable_source_is_refused_with_the_cause(kafka, gofka):
    for settings, cause in [
        ({"password": "wrong secret"}, "authentication of user link failed"),
        ({"without": "ssl.ca"}, "is not trusted"),
        ({"without": "ssl.keystore"}, "client certificate"),
        ({"without": "security"}, "--source-config"),
    ]:
        done = attempt(gofka, "mirror", "create", "old", kafka.client_file(**settings))
        assert done.returncode == 1 and cause in done.stderr and "secret" not in done.stderr
    assert rows(gofka, "mirror", "list") == []


def test_a_dry_run_lists_what_is_missing(kafka, gofka):
    words = ["mirror", "create", "old", kafka.client_file("PLAIN", "plain secret"), "--dry-run"]
    done = attempt(gofka, *words, "--topics=orders,unreadable,hidden")
    for note in [
        "topic:hidden (unchecked): the user lacks Read",
        "topic:unreadable (missing): the user lacks Read",
        "topic-settings:unreadable (unchecked): the user lacks DescribeConfigs",
        "acls (unchecked): the user lacks Describe permission on the cluster",
        "schemas (unchecked): the user lacks Read permission on _schemas",
        "groups:* (unchecked): the user lacks Describe",
        "quotas: the user lacks DescribeConfigs",
    ]:
        assert note in done.stderr, done.stderr
    assert done.stdout.split("\n")[0].split("\t")[:3] == ["orders", "1", "3"]
    assert rows(gofka, "mirror", "list") == rows(gofka, "topic", "list") == []


def test_what_the_user_may_not_read_fails_every_check(kafka, gofka):
    gofka.run("mirror", "create", "old", kafka.client_file())
    expected = {
        "topic:unreadable": "missing",
        "topic-settings:unreadable": "unchecked",
        "topics:*": "unchecked",
        "groups:*": "unchecked",
        "acls": "unchecked",
        "schemas": "unchecked",
    }
    eventually(lambda: failures(gofka) == expected)
    for item in ["topic:unreadable", "schemas"]:
        assert_all_checks_name(gofka, item)
    gofka.run("mirror", "accept", "old", "acls", "groups:*")
    cut_over(gofka, "--topics=orders", "--accept=schemas")
    assert values(gofka, "orders") == list("abc")
    assert [row["state"] for row in cut_over(gofka, "--accept=*")] == ["STOPPED"] * 2


def test_12_acls_and_quotas_follow_and_passwords_do_not(kafka):
    before = len(rows(kafka, "acl", "list"))
    kafka.run("acl", "add", "link", "--allow=describe,describe-configs", "--cluster")
    eventually(lambda: len(rows(kafka, "acl", "list")) == before + 2)
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "log.level": "debug",
    }
    with Broker(auto_create=False, settings=settings) as gofka:
        gofka.run("acl", "add", "local", "--allow=read", "--topic=mine")
        done = attempt(
            gofka, "mirror", "create", "old", kafka.client_file(), "--topics=orders", "--wait"
        )
        assert "gofka user add: billing, link" in done.stderr, done.stderr
        assert values(gofka, "orders") == list("abc")
        assert rows(gofka, "quota", "list") == rows(kafka, "quota", "list") != []
        assert "User:billing" in gofka.run("acl", "list")
        kafka.run("acl", "remove", "--principal=billing", "--yes")
        kafka.run("quota", "delete", "--user=billing")
        eventually(lambda: "User:billing" not in gofka.run("acl", "list"))
        eventually(lambda: rows(gofka, "quota", "list") == [])
        assert "User:local" in gofka.run("acl", "list")
        with pytest.raises(GofkaDevError, match="not sent to another address"):
            gofka.run("mirror", "alter", "old", "--source=127.0.0.1:1")
        gofka.run("mirror", "alter", "old", kafka.client_file("PLAIN", "plain secret"))
        gofka.faults.restart(1)
        send(producer(kafka), "orders", "d")
        eventually(lambda: values(gofka, "orders") == list("abcd"))
        shown = (
            gofka.log()
            + gofka.run("mirror", "list")
            + gofka.run("config", "list", "--topic=orders")
        )
        assert "mirror changed: Create" in shown
        assert not any(it in shown for it in ["scram secret", "plain secret", "PRIVATE KEY"])
