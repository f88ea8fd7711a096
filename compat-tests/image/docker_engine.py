"""Starts the guest's Docker engine, builds the images, and runs commands for the scenarios."""

import json
import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

SOURCE = Path("/job/source")
IMAGE = "gofka:7.9.0"
MINIMAL = "gofka:minimal"
LIMIT = 600
# The Containerfile runs unchanged. Its cargo only copies what the host has built.
CARGO = """#!/bin/sh -e
case "$1 $2" in
    "build --profile") mkdir -p "target/$3"; ln -sf /built/gofka "target/$3/gofka" ;;
    "xtask licences") cp /built/licences "$3" ;;
    *) exit 1 ;;
esac
"""


def attempt(line: str, *words: str, input: str = "") -> subprocess.CompletedProcess[str]:
    command = [*shlex.split(line), *words]
    return subprocess.run(
        command, input=input, capture_output=True, text=True, cwd=SOURCE, timeout=LIMIT
    )


def run(line: str, *words: str, input: str = "") -> str:
    done = attempt(line, *words, input=input)
    assert done.returncode == 0, f"{done.args}:\n{done.stdout}{done.stderr}"
    return done.stdout


def wait_for(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + LIMIT
    while not condition():
        assert time.monotonic() < deadline, "the condition is still not met"
        time.sleep(3)


def inspect(container: str) -> Any:
    return json.loads(run("docker container inspect", container))[0]


def health(container: str) -> str:
    """Waits for Docker's first verdict."""
    wait_for(lambda: inspect(container)["State"]["Health"]["Status"] != "starting")
    return str(inspect(container)["State"]["Health"]["Status"])


def start_daemon(program: str, probe: str) -> None:
    """Waits until the command `probe` succeeds."""
    log = Path(f"/var/log/{program}.log")
    with log.open("w") as file:
        daemon = subprocess.Popen([program], stdout=file, stderr=file)
    wait_for(lambda: daemon.poll() is not None or attempt(probe).returncode == 0)
    assert daemon.poll() is None, f"{program} has ended:\n{log.read_text()}"


def start() -> None:
    run("hostname guest")
    Path("/etc/hosts").write_text("127.0.0.1 localhost guest\n")
    Path("/etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
    # Swarm needs an address other than loopback. This one leads nowhere.
    links = "link set lo up\nlink add lan0 up type dummy\naddress add 192.0.2.1/24 dev lan0\n"
    run("ip -batch -", input=links)
    # If dockerd starts containerd, it waits only 15 s for it. A busy emulator can need longer.
    start_daemon("containerd", probe="ctr version")
    start_daemon("dockerd", probe="docker version")
    print("Docker", run("docker version --format {{.Server.Version}}"), end="")


def build() -> None:
    run("docker import /opt/bases/debian.tar debian:12-slim")
    run("docker import /opt/bases/distroless.tar gcr.io/distroless/cc-debian12:nonroot")
    Path("/job/built/cargo").write_text(CARGO)
    Path("/job/built/cargo").chmod(0o755)
    rust = "FROM debian:12-slim\nCOPY . /built\nENV PATH=/built:/usr/bin\n"
    run("docker build --tag rust:1.90-bookworm --file - /job/built", input=rust)
    run("docker compose --file config/container/compose.yaml build")
    run("docker tag gofka", IMAGE)
    run(f"docker build --file config/container/Containerfile --target minimal --tag {MINIMAL} .")


def print_containers() -> None:
    for container in run("docker ps --all --format {{.Names}}").split():
        logs = attempt("docker logs --tail 20", container)
        state = attempt("docker inspect --format '{{json .State}}'", container).stdout
        print(f"--- {container}: {state}{logs.stdout}{logs.stderr}")


def remove_containers() -> None:
    # This fails unless the scenario has started a Swarm.
    attempt("docker swarm leave --force")
    if containers := run("docker ps --all --quiet").split():
        run("docker rm --force", *containers)
    run("docker volume prune --all --force")
