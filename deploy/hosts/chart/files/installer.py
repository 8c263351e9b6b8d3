"""Installs the image's artifact on the host that this pod represents, and then watches that the host keeps it.

A failure ends the container with a termination message, which Tripod shows in the release's status.
"""

import contextlib
import hashlib
import http.client
import json
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import tarfile
import threading
import time
from pathlib import Path
from typing import NoReturn

ARTIFACT = Path("/artifact.tar.gz")
SETTINGS = json.loads(Path("/chart/settings.json").read_text())
READY_PORT = 8082
SSH_FAILURE = 255
VERIFY_SECONDS = 30
SSH_OPTIONS = [
    "-i", "/key/ssh-privatekey", "-o", "BatchMode=yes", "-o", "ConnectTimeout=5", "-o", "ServerAliveInterval=5",
    "-o", "StrictHostKeyChecking=yes", "-o", "UserKnownHostsFile=/chart/known_hosts",
    "-o", f"User={SETTINGS['sshUser']}", "-o", f"Port={SETTINGS['sshPort']}",
]


def fail(message: str) -> NoReturn:
    Path("/dev/termination-log").write_text(message[:700])
    sys.exit(message)


def own_host() -> str:
    hosts, ordinal = os.environ["HOSTS"].split(","), int(os.environ["POD"].rpartition("-")[2])
    if ordinal >= len(hosts) or not hosts[ordinal]:
        fail("the cluster has more pods than hosts. Release the revision that lists the new hosts")
    return hosts[ordinal]


def verified_digest() -> str:
    try:
        with ARTIFACT.open("rb") as artifact:
            actual = hashlib.file_digest(artifact, "sha256").hexdigest()
        published = Path(f"{ARTIFACT}.sha256").read_text(errors="replace").replace("\0", "").lower()
    except OSError as error:
        fail(f"the image lacks the artifact or its checksum: {error}")
    if actual not in published:
        fail(f"the artifact has the SHA-256 checksum {actual}, which {ARTIFACT}.sha256 does not contain. Build the image again")
    return actual


def needed_kilobytes() -> int:
    try:
        with tarfile.open(ARTIFACT) as archive:
            return (ARTIFACT.stat().st_size + sum(member.size + 4096 for member in archive)) // 1024 + 1024
    except (tarfile.TarError, EOFError) as error:
        fail(f"the artifact is not a complete tar.gz archive: {error}")


def attempt() -> int:
    """Returns when this pod first started. A host refuses an earlier attempt than it has seen."""
    path = Path("/tmp/attempt")
    if not path.exists():
        path.write_text(str(time.time_ns() // 1_000_000))
    return int(path.read_text())


def run(command: list[str], script: str = "", **environment: str) -> subprocess.CompletedProcess[str]:
    result = subprocess.run(command, env=os.environ | environment, input=script, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    print(result.stdout, end="", flush=True)
    return result


def run_on_host(host: str, *arguments: str) -> str:
    """Runs host.sh without Ansible, which needs free space on the host. A rollback must work on a full disk."""
    result = run(["ssh", *SSH_OPTIONS, host, shlex.join(["sh", "-s", *arguments])], Path("/chart/host.sh").read_text())
    if result.returncode != 0:
        fail(("the host is unreachable. " if result.returncode == SSH_FAILURE else "") + result.stdout.strip())
    return result.stdout


def run_playbook(host: str, name: str) -> None:
    playbook = Path("/chart", name)
    if not playbook.exists():
        return
    variables = json.dumps({"directory": SETTINGS["directory"], "unit": SETTINGS["unit"]})
    result = run(
        ["ansible-playbook", "--inventory", host + ",", "--extra-vars", variables, str(playbook)],
        HOME="/tmp", LC_ALL="C.UTF-8", ANSIBLE_LOCAL_TEMP="/tmp/ansible", ANSIBLE_PIPELINING="true",
        ANSIBLE_PYTHON_INTERPRETER="auto_silent", ANSIBLE_SSH_COMMON_ARGS=" ".join(SSH_OPTIONS),
    )
    if result.returncode != 0:
        failure = re.search(r"^fatal: .*", result.stdout, re.MULTILINE)
        fail(f"the playbook {name} failed: {failure[0] if failure else result.stdout[-500:]}")


def install(host: str, digest: str) -> None:
    arguments = [SETTINGS["directory"], SETTINGS["unit"], digest, os.environ["POD"], str(attempt()), str(needed_kilobytes())]
    prepared = run_on_host(host, "prepare", *arguments)
    if "state: missing" in prepared:
        run_playbook(host, "upload.yaml")
    if "state: running" not in prepared:
        run_playbook(host, "beforeRestart.yaml")
        run_on_host(host, "activate", *arguments)
    await_health(host)
    run_playbook(host, "afterRestart.yaml")


def await_health(host: str) -> None:
    deadline = time.monotonic() + SETTINGS["startTimeoutSeconds"]
    while True:
        connection = http.client.HTTPConnection(host, SETTINGS["port"], timeout=5)
        try:
            connection.request("GET", SETTINGS["healthPath"])
            status = connection.getresponse().status
            if status < 400:
                return
            problem = f"status {status}"
        except (OSError, http.client.HTTPException) as error:
            problem = str(error)
        finally:
            connection.close()
        if time.monotonic() > deadline:
            fail(f"{SETTINGS['unit']} does not answer {SETTINGS['healthPath']} ({problem}). See `journalctl -u {SETTINGS['unit']}` on the host")
        time.sleep(0.1)


def answer_probes(listener: socket.socket) -> NoReturn:
    while True:
        with contextlib.suppress(OSError), listener.accept()[0] as connection:
            connection.settimeout(1)
            connection.recv(4096)
            connection.sendall(b"HTTP/1.0 200 OK\r\n\r\n")


def watch(host: str, digest: str) -> NoReturn:
    """Exits if the host runs another version, as after a restore from a snapshot. A host without SSH keeps its requests."""
    while True:
        time.sleep(VERIFY_SECONDS)
        command = ["ssh", *SSH_OPTIONS, host, f"readlink {SETTINGS['directory']}/current"]
        current = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False).stdout.strip()
        if current and not current.endswith(digest):
            fail(f"the host has changed to another version ({current}), so it is installed again")


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    # A readiness probe waits in the listener's backlog, so that it succeeds as soon as the installation has.
    dual = socket.has_dualstack_ipv6()
    listener = socket.create_server(("", READY_PORT), family=socket.AF_INET6 if dual else socket.AF_INET, dualstack_ipv6=dual)
    host, digest = own_host(), verified_digest()
    install(host, digest)
    threading.Thread(target=answer_probes, args=[listener], daemon=True).start()
    watch(host, digest)


if __name__ == "__main__":
    main()
