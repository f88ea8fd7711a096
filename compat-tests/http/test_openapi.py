"""schemathesis generates requests from the OpenAPI document, and checks the responses with it."""

from pathlib import Path

import pytest
from programs import output, peer, peer_environment
from pytest_gofka import Broker

# A generated wait would take up to a minute for each request.
ANY_NAMES = '[parameters]\nwait = "0"\n'
EXISTING_NAMES = ANY_NAMES + 'topic = "mails"\ngroup = "mailers"\n"path.partition" = 0\n'


@pytest.mark.parametrize("config", [ANY_NAMES, EXISTING_NAMES], ids=["any", "existing"])
def test_the_responses_match_the_document(config: str, tmp_path: Path) -> None:
    (tmp_path / "schemathesis.toml").write_text(config)
    with Broker(auto_create=False) as gofka:
        gofka.run("queue", "create", "mailers", "mails")
        gofka.produce("mails", ["{}", "text", b"\xff", None], key="k", headers={"h": None})
        rest = f"{gofka.console_url}/rest"
        words = [peer("python/bin/schemathesis"), "run", f"{rest}/openapi.json", f"--url={rest}"]
        words += ["--generation-deterministic", "--max-examples=30", "--max-redirects=0"]
        # No schema can say which cursors, receipts and Avro schemas are valid.
        words += ["--checks=all", "--exclude-checks=positive_data_acceptance"]
        print(output(*words, "--no-color", cwd=tmp_path, env=peer_environment(), timeout=900))
        assert "panicked" not in gofka.log()
        if config == EXISTING_NAMES:
            assert len(gofka.records("mails")) > 4
