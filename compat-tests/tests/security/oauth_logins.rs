//! Java, librdkafka and franz-go authenticate with tokens (OAUTHBEARER) of a small server that the
//! test starts. Gofka has Kafka's settings, and gets the keys by HTTPS or from a file.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind};
use compat_tests::logins::{OAUTH_CLASSES, TokenClients, tells};
use compat_tests::process::{Process, eventually, passes};
use compat_tests::registry::{Client, avro};
use compat_tests::setup::{self, Tool};
use compat_tests::{ports, wire};

const LIMIT: Duration = Duration::from_secs(60);

/// The server, and a broker with three listeners that take its tokens.
struct Setup {
    _provider: Process,
    /// Where the server speaks plain HTTP.
    address: SocketAddr,
    broker: Broker,
    /// It fetches the keys.
    web: String,
    /// It has the first key in a file.
    file: String,
    /// It does not trust the server's CA.
    wary: String,
    dir: tempfile::TempDir,
}

impl Setup {
    fn start() -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let [plain, secure, web, file, wary] =
            [(); 5].map(|()| format!("127.0.0.1:{}", ports::free()));
        let mut command = Command::new(setup::go_oauth());
        command.args(["provider", &plain, &secure]).arg(dir.path());
        let provider = Process::spawn(&mut command, None).expect("the program starts");
        let address = plain.parse().expect("an address");
        assert!(eventually(LIMIT, || wire::get(address, "/keys", LIMIT).is_ok()));

        let folder = dir.path().display();
        let trust = format!(
            "{OAUTH_CLASSES}.OAuthBearerLoginModule required ssl.truststore.type=\"PEM\" \
             ssl.truststore.location=\"{folder}/ca.pem\";"
        );
        let mut broker = Broker::prepare(Kind::Gofka, &[]);
        let own = broker.bootstrap();
        for (name, value) in [
            ("listeners", &*format!("PLAINTEXT://{own},WEB://{web},FILE://{file},WARY://{wary}")),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,WEB:SASL_PLAINTEXT,FILE:SASL_PLAINTEXT,WARY:SASL_PLAINTEXT",
            ),
            ("sasl.enabled.mechanisms", "OAUTHBEARER"),
            ("sasl.oauthbearer.expected.issuer", "https://login.example"),
            ("sasl.oauthbearer.expected.audience", "tea"),
            ("rest.access", "local"),
            ("sasl.oauthbearer.jwks.endpoint.url", &format!("https://{secure}/keys")),
            ("listener.name.web.oauthbearer.sasl.jaas.config", &trust),
            (
                "listener.name.web.oauthbearer.sasl.server.callback.handler.class",
                &format!("{OAUTH_CLASSES}.OAuthBearerValidatorCallbackHandler"),
            ),
            (
                "listener.name.file.oauthbearer.sasl.oauthbearer.jwks.endpoint.url",
                &format!("file:{folder}/keys.json"),
            ),
        ] {
            broker.set(name, value);
        }
        broker.resume();
        Self { _provider: provider, address, broker, web, file, wary, dir }
    }

    fn clients(&self) -> TokenClients<'_> {
        TokenClients { url: format!("http://{}/token", self.address), dir: self.dir.path() }
    }
}

#[test]
fn keys_are_fetched_through_a_proxy_with_a_client_certificate_and_a_redirect() {
    Tool::Python.ensure();
    Tool::Go.ensure();
    let (mut both, certificates) = (Setup::start(), super::certificate_kinds::make_certificates());
    let module = format!(
        "{OAUTH_CLASSES}.OAuthBearerLoginModule required ssl.truststore.location=\"{}/ca.pem\" \
         ssl.keystore.location=\"{}/version-1.pem\" ssl.keystore.typ=PEM;",
        both.dir.path().display(),
        certificates.path().display()
    );
    let broker = &mut both.broker;
    broker.stop();
    let url = "listener.name.wary.oauthbearer.sasl.oauthbearer.jwks.endpoint.url";
    broker.set(url, "https://login.invalid/guarded");
    broker.set("listener.name.wary.oauthbearer.sasl.jaas.config", &module);
    broker.set_variable("HTTPS_PROXY", Path::new(&format!("http://{}", both.address)));
    broker.resume();
    tells(broker, &["these options have no effect: ssl.keystore.typ"]);
    both.clients().librdkafka_writes(&both.wary);
}

#[test]
fn the_schema_registry_and_the_rest_api_accept_the_tokens_of_the_listeners() {
    Tool::Go.ensure();
    let both = Setup::start();
    let with_token = |token: &str| {
        Client::of(&both.broker).with_header("authorization", &format!("Bearer {token}"))
    };
    let token_of = |client: &str| {
        let issued = Client::new(both.address, "").get(&format!("/token?client_id={client}")).ok();
        issued["access_token"].as_str().expect("a token").to_owned()
    };
    assert_eq!(with_token(&token_of("ann")).register("orders-value", &avro("a")), 1);
    tells(&both.broker, &["schema change made", "User:ann"]);
    assert_eq!(with_token("gofka-metrics.YW5u.YQ").get("/subjects").code(), 40101);
    assert_eq!(with_token(&token_of("stranger")).get("/subjects").code(), 40101);
    for (client, status) in [("ann", 200), ("stranger", 401)] {
        let mut rest = Client::new(both.broker.http_address(), "/rest")
            .with_header("authorization", &format!("Bearer {}", token_of(client)));
        assert_eq!(rest.send("POST", "/topics/orders", "1").status, status);
        assert_eq!(rest.get("/topics/orders/records").status, status);
    }
    tells(&both.broker, &["the token's aud claim is \"coffee\"", "HTTP"]);
    assert!(!both.broker.output().contains("eyJ"), "{}", both.broker.output());
}

#[test]
fn clients_log_in_with_tokens() {
    for needed in [Tool::Kafka, Tool::Python, Tool::Go] {
        needed.ensure();
    }
    let both = Setup::start();
    let (broker, clients) = (&both.broker, both.clients());
    clients.librdkafka_writes(&both.file);
    tells(broker, &["logged in", "User:python", "OAUTHBEARER", "FILE"]);

    tells(broker, &["loaded these OAuth signing keys"]);
    clients.franz_go_writes_and_renews(&both.web);

    clients.java_is_refused(&both.web, "stranger");
    tells(broker, &["the token's aud claim is \"coffee\"", "OAUTHBEARER"]);

    // The new key is fetched for the first token that it has signed.
    wire::get(both.address, "/rotate", LIMIT).expect("the server answers");
    let topics = passes(&mut clients.java(&both.web, "java"));
    assert!(topics.contains("go\npython\n"), "{topics}");
    tells(broker, &["logged in", "User:java", "WEB"]);

    clients.java_is_refused(&both.wary, "java");
    tells(broker, &["is not in the key set", "cannot be fetched", "certificate", "WARY"]);
    // Each token begins so.
    assert!(!broker.output().contains("eyJ"), "{}", broker.output());
}
