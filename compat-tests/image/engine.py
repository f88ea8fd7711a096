"""Runs the container image's files in namespaces, which is much faster than with_docker.py.

The image is a base file system, with the result of the Containerfile's install script and the
binary on top. Each container gets an overlay of that, the image's user, variables and entry point,
and its own address on a bridge. The caller must be root, in a network and mount namespace of its
own.
"""

import contextlib
import json
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path

CONTAINER = Path(__file__).resolve().parents[2] / "config/container"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
LIMIT = 90
# $1 is the root, $2 the host name, and pairs of source and target follow up to "--".
SETUP = """set -e
cd "$1"; hostname "$2"; shift 2
mount --bind . .; cd "$PWD"
mount -t proc none proc
mount --rbind /dev dev
mount -t tmpfs none dev/shm
while [ "$1" != -- ]; do
    if [ -d "$1" ]; then mkdir -p ".$2"; else mkdir -p ".${2%/*}"; touch ".$2"; fi
    mount --bind "$1" ".$2"; shift 2
done
shift
pivot_root . mnt/old; umount --lazy /mnt/old; cd /
touch /run/started
exec "$@"
"""


def run(*words):
    subprocess.run([str(word) for word in words], check=True)


def wait_for(condition, explain):
    deadline = time.monotonic() + LIMIT
    while not condition():
        assert time.monotonic() < deadline, explain()
        time.sleep(0.1)


def instructions(name):
    """The arguments of these instructions in the last stage of the Containerfile."""
    stage = (CONTAINER / "Containerfile").read_text().rsplit("\nFROM ", 1)[1]
    return re.findall(rf"^{name} (.*)$", stage, re.MULTILINE)


@dataclass
class Spec:
    """A container, as `docker run` would get it."""

    name: str
    names: list = field(default_factory=list)
    hostname: str = ""
    environment: dict = field(default_factory=dict)
    entrypoint: list = None
    command: list = field(default_factory=list)
    user: str = ""
    # Pairs of a target and either a path or the name of a volume.
    mounts: list = field(default_factory=list)
    # The ports of the container, by the ports of the host.
    ports: dict = field(default_factory=dict)


class Engine:
    def __init__(self, binary, base="/"):
        self.binary, self.base = binary, base
        self.home = Path(tempfile.mkdtemp())
        run("mount", "-t", "tmpfs", "-o", "mode=755", "none", self.home)
        self.image = self.overlay("image", base)
        run(CONTAINER / "scripts/install.sh", self.image)
        (self.image / "mnt/old").mkdir()
        self.addresses, self.hosts, self.published, self.running = 1, {}, {}, []
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "bridge0", "type", "bridge")
        run("ip", "address", "add", "10.78.0.1/24", "dev", "bridge0")
        run("ip", "link", "set", "bridge0", "up")
        self.write_hosts()
        run("mount", "--bind", self.home / "hosts", "/etc/hosts")
        run("mount", "--bind", "/dev/null", "/etc/resolv.conf")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for container in self.running:
            container.process.kill()
            container.process.wait()
        run("umount", "--lazy", self.home)
        self.home.rmdir()

    def overlay(self, name, lower):
        upper, work, root = (self.home / name / part for part in ("upper", "work", "root"))
        for directory in (upper, work, root):
            directory.mkdir(parents=True)
        options = f"lowerdir={lower},upperdir={upper},workdir={work}"
        run("mount", "-t", "overlay", "-o", options, "none", root)
        return root

    def write_hosts(self):
        lines = [f"{address} {name}\n" for name, address in self.hosts.items()]
        (self.home / "hosts").write_text("127.0.0.1 localhost\n" + "".join(lines))

    def volume(self, name, target):
        """A new volume starts with what the image has at its target."""
        path, seed = self.home / "volumes" / name, self.image / target.lstrip("/")
        if not path.exists():
            path.mkdir(parents=True)
            if seed.is_dir():
                run("cp", "--archive", f"{seed}/.", path)
        return path

    def start(self, spec):
        """Creates and starts a container. It gets an address that no container has had."""
        self.addresses += 1
        number, address = self.addresses, f"10.78.0.{self.addresses}"
        hostname = spec.hostname or f"container{number}"
        self.hosts.update(dict.fromkeys([spec.name, hostname, *spec.names], address))
        self.write_hosts()
        for outside, inside in spec.ports.items():
            self.publish(outside, (address, inside))
        root = self.overlay(str(number), f"{self.home}/image/upper:{self.base}")
        mounts = dict.fromkeys(instructions("VOLUME"), f"anonymous{number}") | dict(spec.mounts)
        mounts |= {"/etc/hosts": self.home / "hosts", "/usr/bin/gofka": Path(self.binary)}
        mounts["/etc/resolv.conf"] = Path("/dev/null")
        pairs = []
        for target, source in sorted(mounts.items()):
            pairs += [source if isinstance(source, Path) else self.volume(source, target), target]
        container = Container(spec, root, hostname)
        container.start(self.network(number, address), pairs)
        self.running.append(container)
        return container

    def network(self, number, address):
        path, link = self.home / f"{number}/net", f"veth{number}"
        path.touch()
        run("unshare", f"--net={path}", "true")
        run("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", path)
        run("ip", "link", "set", link, "master", "bridge0", "up")
        inside = f"ip link set lo up; ip address add {address}/24 dev eth0; ip link set eth0 up"
        run(
            "nsenter", f"--net={path}", "sh", "-ec", f"{inside}; ip route add default via 10.78.0.1"
        )
        return path

    def publish(self, port, target):
        if port not in self.published:
            listener = socket.create_server(("0.0.0.0", port))
            threading.Thread(target=self.forward, args=(listener, port), daemon=True).start()
        self.published[port] = target

    def forward(self, listener, port):
        def copy(source, target):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    target.sendall(data)
            with contextlib.suppress(OSError):
                target.shutdown(socket.SHUT_RDWR)

        while True:
            near, _ = listener.accept()
            try:
                far = socket.create_connection(self.published[port])
            except OSError:
                near.close()
                continue
            for pair in ((near, far), (far, near)):
                threading.Thread(target=copy, args=pair, daemon=True).start()


class Container:
    def __init__(self, spec, root, hostname):
        self.spec, self.root, self.hostname = spec, root, hostname
        self.log = root.parent / "log"

    def as_user(self):
        user, _, group = (self.spec.user or instructions("USER")[-1]).partition(":")
        for line in (self.root / "etc/passwd").read_text().splitlines():
            name, _, uid, gid, *_ = line.split(":")
            if user in (name, uid):
                user, group = uid, group or gid
        variables = [word for line in instructions("ENV") for word in line.split()]
        variables += [f"PATH={PATH}", f"HOSTNAME={self.hostname}"]
        variables += [f"{name}={value}" for name, value in self.spec.environment.items()]
        ids = [f"--reuid={user}", f"--regid={group or 0}", "--clear-groups"]
        return ["setpriv", *ids, "env", "-i", *variables]

    def start(self, network, mounts):
        entrypoint = self.spec.entrypoint
        if entrypoint is None:
            entrypoint = json.loads(instructions("ENTRYPOINT")[-1])
        words = ["nsenter", f"--net={network}", "unshare", "--mount", "--uts", "--pid"]
        words += ["--kill-child", "sh", "-c", SETUP, "sh", self.root, self.hostname, *mounts, "--"]
        words += [*self.as_user(), *entrypoint, *self.spec.command]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={"PATH": PATH}
            )
        self.wait_until(lambda: (self.root / "run/started").exists())
        self.wait_until(self.has_left_setup)

    def has_left_setup(self):
        """Docker runs no check or command before the entry point, which the health check reads."""
        try:
            command = Path(f"/proc/{self.first_process()}/cmdline").read_bytes()
        except OSError:
            command = b""
        if self.process.poll() is not None:
            return True
        # The wrappers have the arguments of `env`, and a process has none during its `exec`.
        return bool(self.first_process() and command) and b"env\0-i\0" not in command

    def output(self):
        return self.log.read_text(errors="replace")

    def wait_until(self, condition):
        """Fails at once if the container ends first."""

        def is_met():
            has_ended = self.process.poll() is not None
            met = condition()
            assert met or not has_ended, f"{self.spec.name} has ended:\n{self.output()}"
            return met

        wait_for(is_met, lambda: f"{self.spec.name} is still waiting:\n{self.output()}")

    def first_process(self):
        pid = self.process.pid
        children = Path(f"/proc/{pid}/task/{pid}/children")
        return children.read_text().strip() if children.exists() else ""

    def exec(self, *words, input=""):
        """As `docker exec`."""
        enter = ["nsenter", f"--target={self.first_process()}", "--net", "--mount", "--uts"]
        words = [*enter, "--pid", *self.as_user(), *words]
        return subprocess.run(words, input=input, capture_output=True, text=True, timeout=LIMIT)

    def copy(self, path, text, mode):
        """As `docker cp`. The file appears with its whole content."""
        target = self.root / path.lstrip("/")
        partial = target.with_name(target.name + ".partial")
        partial.write_text(text)
        partial.chmod(mode)
        shutil.move(partial, target)

    def check_health(self, check=None):
        """Runs this health check once, or else that of the image."""
        return self.exec(*check or json.loads(instructions("HEALTHCHECK")[-1].split(" CMD ")[1]))

    def wait_until_healthy(self, check=None):
        self.wait_until(lambda: self.check_health(check).returncode == 0)

    def wait(self):
        return self.process.wait(LIMIT)

    def stop(self):
        """As `docker stop`. Returns the exit code."""
        run("kill", "-TERM", self.first_process())
        return self.wait()
