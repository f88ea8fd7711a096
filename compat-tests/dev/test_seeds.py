"""The records of seed files, and `gofka` commands that run under `gofka dev`."""

import os
import subprocess
from pathlib import Path

import pytest
from pytest_gofka import Broker

GOFKA = os.environ["GOFKA_BIN"]


def dev(tmp_path: Path, seed: str, script: str, *flags: str) -> subprocess.CompletedProcess[str]:
    (tmp_path / "seed").write_text(seed)
    words = [GOFKA, "dev", "--seed", str(tmp_path / "seed"), *flags, "--", "sh", "-ec", script]
    return subprocess.run(words, capture_output=True, text=True, timeout=120)


def test_records_keep_their_numbers_and_outlive_their_date(tmp_path: Path) -> None:
    value = '{"a":123456789012345678901234567890,"b":0.1234567890123456789012}'
    (tmp_path / "more.json").write_text(f'\ufeff[\r\n{{"value": {value}}},\r\n{{"value": "x"}}]')
    seed = f"""topics:
      - name: a
        records: [{{value: {value}, timestamp: 2020-01-01T00:00:00Z}}]
        records_file: more.json"""
    done = dev(tmp_path, seed, "gofka consume a --to end; gofka config list --broker 1 --all")
    assert done.stdout.splitlines()[:3] == [value, value, "x"], done
    assert "log.retention.check.interval.ms\t31536000000\t" in done.stdout


@pytest.mark.parametrize(
    "fields, advice",
    [
        ("records: [{id: 1}]", "inside value"),
        ("records: [{value: 1, value_schema_id: 1}]", "the topic's schema"),
        ("records: [{value: 1, partition: 7}]", "the topic's partitions"),
        ("records: [{value: 1}], config: {cleanup.policy: compact}", "requires a key"),
        ("records: [{value: 1}], config: {max.message.bytes: 9}", "the topic's config"),
    ],
)
def test_errors_advise_fields_and_no_flags(tmp_path: Path, fields: str, advice: str) -> None:
    done = dev(tmp_path, f"topics:\n- {{name: a, {fields}}}", "true")
    error = done.stderr.splitlines()[-1]
    assert done.returncode == 1 and "line 2: topic a: " in error, done
    assert advice in error and " -" not in error


def test_a_file_for_production_fits_one_node(tmp_path: Path) -> None:
    seed = """
      topics: [{name: a, replication_factor: 3, config: {min.insync.replicas: 2}}]
      users: [{name: ann, password_file: absent/ann}]"""
    done = dev(tmp_path, seed, "echo 1 | gofka produce a; gofka user list")
    assert done.stdout.startswith("ann\t") and "random password" in done.stderr, done


@pytest.mark.parametrize("flags", [[], ["--tls", "--kafka-version=2.6"]])
def test_commands_ignore_the_users_own_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, gofka_broker: Broker, flags: list[str]
) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    for words in [["add", "own", "-b", gofka_broker.bootstrap_servers], ["use", "own"]]:
        subprocess.run([GOFKA, "profile", *words], check=True)
    monkeypatch.setenv("GOFKA_REGISTRY", gofka_broker.registry_url)
    if flags:
        monkeypatch.setenv("GOFKA_PROFILE", "own")
    script = 'test -z "$GOFKA_REGISTRY"; gofka topic create b; gofka topic list | cut -f1'
    done = dev(tmp_path, 'topics = ["a"]', script, *flags)
    assert (done.returncode, done.stdout) == (0, "a\nb\n"), done
    assert gofka_broker.run("topic", "list") == ""
