"""Runs with_docker.py in a QEMU guest: `in_guest.py GUEST BINARY LICENCES [SCENARIO...]`.

GUEST is the directory that guest/create.sh has filled. The guest has no network, and its disk stays
unchanged. The scenarios start a Swarm and change firewall rules, so they need their own engine.
"""

import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SOURCES = [".dockerignore", "LICENSE", "compat-tests/image", "config"]
LIMIT = 55 * 60


def run_job(guest: Path, job: Path) -> bool:
    """Runs the run.sh of the directory `job`, which the guest sees as /job."""
    archive = shutil.make_archive(str(job), "tar", job)
    kernel = "root=/dev/nvme0n1 rootwait rw init=/init.sh console=ttyS0 loglevel=1 panic=-1"
    words = ["timeout", "--foreground", str(LIMIT), "qemu-system-x86_64", "-nodefaults"]
    words += ["-nic", "none", "-smp", "1", "-m", "3G", "-no-reboot"]
    # QEMU 7.2 corrupts the flags register in cmpxchg16b, which makes some boots panic.
    words += ["-cpu", "qemu64,-cx16"]
    words += ["-display", "none", "-serial", "stdio", "-device", "virtio-rng"]
    words += ["-kernel", str(guest / "kernel"), "-append", f"{kernel} mitigations=off tsc=reliable"]
    words += ["-drive", f"file={guest / 'disk'},format=raw,if=none,id=root,snapshot=on"]
    words += ["-device", "nvme,drive=root,serial=root"]
    words += ["-drive", f"file={archive},format=raw,if=virtio,readonly=on"]
    has_passed = False
    with subprocess.Popen(
        words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace"
    ) as qemu:
        for line in qemu.stdout or []:
            print(line, end="", flush=True)
            has_passed |= line == "The job has ended with status 0.\n"
    return has_passed


def main(guest: str, binary: str, licences: str, *scenarios: str) -> int:
    with tempfile.TemporaryDirectory() as directory:
        job = Path(directory) / "job"
        for part in ["source", "built"]:
            (job / part).mkdir(parents=True)
        subprocess.run(["cp", "-r", "--parents", *SOURCES, job / "source"], cwd=ROOT, check=True)
        subprocess.run(["strip", "-o", job / "built/gofka", binary], check=True)
        shutil.copyfile(licences, job / "built/licences")
        script = "/job/source/compat-tests/image/with_docker.py"
        (job / "run.sh").write_text(shlex.join(["python3", "-Bu", script, *scenarios]))
        return 0 if run_job(Path(guest), job) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
