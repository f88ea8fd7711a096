"""Who may use the API: other machines, websites, users, ACLs and quotas."""

import base64
import ssl
from dataclasses import replace

import pytest
from pytest_gofka import Broker, GofkaDevError
from rest_client import Api, api_of, until, values

SITE = "https://app.example.com"
PASSWORD = "a long password for tests"


def proxied(api: Api) -> Api:
    return api.having(x_forwarded_for="192.0.2.1")


def as_user(api: Api, name: str, password: str = PASSWORD) -> Api:
    token = base64.b64encode(f"{name}:{password}".encode()).decode()
    return api.having(authorization=f"Basic {token}")


def assert_refused(api: Api, status: int) -> None:
    api.post("/topics/t", "refused", "text/plain", status)
    api.post("/v3/clusters/x/topics/t/records", {}, status=status)
    api.get("/topics/t", status)
    api.get("/topics/t/records", status)
    api.post("/queues/t/lease?topic=t", status=status)


def test_by_default_only_local_programs_are_served(api: Api) -> None:
    assert_refused(proxied(api), 403)
    assert_refused(as_user(proxied(api), "anyone"), 403)
    for host in ("metrics.example.com", "upstream", "192.0.2.1:8080"):
        assert_refused(api.having(host=host), 403)
    assert "rest.access" in proxied(api).get("/topics", 403)["message"]
    assert proxied(api).metric("gofka_broker_up") == 1


@pytest.mark.parametrize("setting", ["rest.access", "console.access", "console.changes"])
def test_a_restricted_port_stays_closed(setting: str) -> None:
    with Broker(settings={setting: "none"}) as broker:
        assert_refused(api_of(broker), 403)


def test_only_listed_websites_are_served() -> None:
    with Broker(settings={"rest.access": "all", "rest.cors.origins": f"{SITE}:443/"}) as broker:
        api = api_of(broker)
        browser = api.having(user_agent="Mozilla/5.0")
        for page in (
            browser.having(origin="https://other.example.com"),
            browser.having(origin=f"{SITE}.example.org"),
            browser.having(origin="null"),
            browser.having(sec_fetch_site="cross-site"),
            browser.having(host="rebound.example.com"),
            browser.having(host="rebound.example.com", origin="http://rebound.example.com"),
        ):
            assert_refused(page, 403)
            assert "access-control-allow-origin" not in page.open("OPTIONS", "/topics/t").headers
        listed = browser.having(origin=SITE, sec_fetch_site="cross-site")
        for method, status in (("OPTIONS", 204), ("POST", 200)):
            response = listed.open(method, "/topics/t", "listed")
            assert response.status == status
            assert response.headers["access-control-allow-origin"] == SITE
        assert values(proxied(api).records("t")) == ["listed"]
    with pytest.raises(GofkaDevError, match="not an origin"):
        Broker(settings={"rest.cors.origins": "*"})


def test_users_have_their_acls_until_they_are_revoked() -> None:
    with Broker(nodes=2, tls=True, settings={"rest.access": "all"}) as broker:
        tls = ssl.create_default_context(cafile=broker.client_config["ssl.ca.location"])
        nodes = [proxied(replace(api_of(broker, node), tls=tls)) for node in broker.nodes]
        rights = {"writer": "--write", "ann": "--read --groups=ann", "bob": "--read --groups=bob"}
        for name, right in rights.items():
            flags = [*right.split(), "--topics=t", "--password-file=-"]
            broker.run("user", "add", name, *flags, input=PASSWORD)
        broker.run("queue", "create", "ann", "t", "-p1")
        broker.create_topic("secret")
        for api in nodes:
            as_user(api, "dev", broker.passwords["dev"]).catch_up()
        for api in nodes:
            writer, ann, bob = (as_user(api, name) for name in rights)
            assert_refused(api, 401)
            as_user(api, "writer", "wrong").post("/topics/t", "x", status=401)
            writer.post("/topics/t", "job")
            writer.get("/topics/t/records", 403)
            ann.post("/topics/t", "x", status=403)
            for name in ("secret", "missing"):
                ann.get(f"/topics/{name}/records", 403)
                ann.post(f"/queues/ann/lease?topic={name}", status=403)
            assert ann.get("/topics") == ["t"]
            bob.post("/queues/ann/lease?topic=t", status=403)
            jobs = ann.post("/queues/ann/lease?topic=t&wait=60")["jobs"]
            bob.settle("ann", "accept", jobs, 403)
            ann.settle("ann", "accept", jobs)
        until(lambda: "authentication failed" in broker.log())
        streams = [ann.stream("t"), bob.stream("t")]
        broker.run("acl", "add", "ann", "--deny=read", "--topic=t")
        assert streams[0].failure() == 40301
        broker.run("user", "passwd", "bob")
        assert streams[1].failure() == 40101


def test_quotas_apply_across_connections(cluster: Broker, nodes: list[Api], topic: str) -> None:
    quotas = ["producer_byte_rate", "consumer_byte_rate"]
    cluster.run("quota", "set", "--client-id=gofka-rest", *(f"{name}=100" for name in quotas))
    cluster.create_topic(topic)
    for api in nodes:
        api.post(f"/topics/{topic}", "x" * 100_000)
        refused = api.open("POST", f"/topics/{topic}", "refused")
        assert refused.status == 429 and int(refused.headers["retry-after"]) > 1
        api.open("GET", f"/topics/{topic}/records").read()
        api.get(f"/topics/{topic}/records", 429)
    cluster.run("quota", "delete", "--client-id=gofka-rest", *quotas)
    for api in nodes:
        until(lambda api=api: api.open("GET", f"/topics/{topic}/records").status == 200)
    assert len(nodes[0].records(topic)) == 3
