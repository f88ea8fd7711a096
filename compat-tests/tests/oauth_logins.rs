//! Java, librdkafka and franz-go log in with tokens (OAUTHBEARER) of a small server that the test
//! starts. Gofka has Kafka's settings, and gets the keys by HTTPS or from a file.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use compat_tests::broker::{Broker, Kind, kafka_command};
use compat_tests::process::{Process, eventually, passes};
use compat_tests::setup::{self, Tool};
use compat_tests::{paths, ports, wire};

const LIMIT: Duration = Duration::from_secs(60);
const CLASSES: &str = "org.apache.kafka.common.security.oauthbearer";

/// The server, and a broker with three listeners that take its tokens.
struct Both {
    _provider: Process,
    /// Where the server speaks plain HTTP.
    address: SocketAddr,
    broker: Broker,
    /// It fetches the keys.
    web: String,
    /// It has the first key in a file.
    file: String,
    /// It does not trust who has signed for the server.
    wary: String,
    dir: tempfile::TempDir,
}

impl Both {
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
            "{CLASSES}.OAuthBearerLoginModule required ssl.truststore.type=\"PEM\" \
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
            ("sasl.oauthbearer.jwks.endpoint.url", &format!("https://{secure}/keys")),
            ("listener.name.web.oauthbearer.sasl.jaas.config", &trust),
            (
                "listener.name.web.oauthbearer.sasl.server.callback.handler.class",
                &format!("{CLASSES}.OAuthBearerValidatorCallbackHandler"),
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

    fn token_url(&self) -> String {
        format!("http://{}/token", self.address)
    }

    /// Kafka's tool lists the topics at `listener`, with a token for `client`.
    fn java(&self, listener: &str, client: &str) -> Command {
        let url = self.token_url();
        let text = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n\
             sasl.jaas.config={CLASSES}.OAuthBearerLoginModule required;\n\
             sasl.login.callback.handler.class={CLASSES}.OAuthBearerLoginCallbackHandler\n\
             sasl.oauthbearer.token.endpoint.url={url}\n\
             sasl.oauthbearer.client.credentials.client.id={client}\n\
             sasl.oauthbearer.client.credentials.client.secret=opensesame\n"
        );
        let settings = self.dir.path().join(format!("{client}.properties"));
        fs::write(&settings, text).expect("the folder takes files");
        let mut java = kafka_command("org.apache.kafka.tools.TopicCommand");
        let allowed = format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url}");
        java.env("JAVA_TOOL_OPTIONS", allowed);
        java.args(["--list", "--bootstrap-server", listener, "--command-config"]).arg(settings);
        java
    }

    fn is_refused(&self, listener: &str, client: &str) {
        let output = self.java(listener, client).output().expect("java runs");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(!output.status.success() && said.contains("invalid_token"), "{said}");
    }

    /// Waits for a line of the broker's with all of these words.
    fn tells(&self, words: &[&str]) {
        let has_all = |line: &str| words.iter().all(|word| line.contains(word));
        let is_told = eventually(LIMIT, || self.broker.output().lines().any(has_all));
        assert!(is_told, "{words:?}: {}", self.broker.output());
    }
}

#[test]
fn clients_log_in_with_tokens() {
    for needed in [Tool::Kafka, Tool::Python, Tool::Go] {
        needed.ensure();
    }
    let both = Both::start();
    let mut python = Command::new(setup::python());
    python.arg("-B").arg(paths::clients().join("python/oauth.py"));
    assert!(passes(python.args([&both.file, &both.token_url()])).contains("written\n"));
    both.tells(&["logged in", "User:python", "OAUTHBEARER", "FILE"]);

    both.tells(&["tokens are checked with these keys"]);
    let mut go = Command::new(setup::go_oauth());
    let written = passes(go.args(["client", &both.web, &both.token_url()]));
    assert_eq!(written, "written after a renewal\n");

    both.is_refused(&both.web, "stranger");
    both.tells(&["the claim aud of its token is \"coffee\"", "OAUTHBEARER"]);

    // The new key is fetched for the first token that it has signed.
    wire::get(both.address, "/rotate", LIMIT).expect("the server answers");
    let topics = passes(&mut both.java(&both.web, "java"));
    assert!(topics.contains("go\npython\n"), "{topics}");
    both.tells(&["logged in", "User:java", "WEB"]);

    both.is_refused(&both.wary, "java");
    both.tells(&["is not among those", "cannot be fetched", "certificate", "WARY"]);
    // Each token begins so.
    assert!(!both.broker.output().contains("eyJ"), "{}", both.broker.output());
}
