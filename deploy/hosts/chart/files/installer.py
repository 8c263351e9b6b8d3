"""Installs the image's artifact on the host that this pod represents, and then watches that the host keeps it.

A failure ends the container with a termination message, which Tripod shows in the release's status.
"""

import hashlib
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tarfile
import time
from pathlib import Path
from typing import NoReturn

ARTIFACT = Path("/artifact.tar.gz")
SETTINGS = json.loads(Path("/chart/settings.json").read_text())
READY_PORT = 8082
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


def describe_failure(output: str) -> str:
    failure = re.search(r"^fatal: \[.*?\]: (UNREACHABLE|FAILED)! => (\{.*\})$", output, re.MULTILINE)
    if not failure:
        return "Ansible failed: " + output[-500:]
    result = json.loads(failure[2])
    if failure[1] == "UNREACHABLE":
        return "the host is unreachable. " + result["msg"]
    ours = re.search(r"^error: (.*)", result.get("stdout", ""), re.MULTILINE | re.DOTALL)
    return ours[1].strip() if ours else f"an Ansible task failed: {result.get('msg')} {result.get('stderr', '')}"


def install(host: str, digest: str) -> None:
    variables = SETTINGS | {"digest": digest, "pod": os.environ["POD"], "attempt": attempt(), "kilobytes": needed_kilobytes()}
    del variables["port"]  # Ansible reserves this name.
    environment = os.environ | {
        "HOME": "/tmp", "LC_ALL": "C.UTF-8", "ANSIBLE_LOCAL_TEMP": "/tmp/ansible", "ANSIBLE_PIPELINING": "true",
        "ANSIBLE_PYTHON_INTERPRETER": "auto_silent", "ANSIBLE_SSH_COMMON_ARGS": " ".join(SSH_OPTIONS),
    }
    command = ["ansible-playbook", "--inventory", host + ",", "--extra-vars", json.dumps(variables), "/chart/playbook.yaml"]
    result = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    print(result.stdout, flush=True)
    if result.returncode != 0:
        fail(describe_failure(result.stdout))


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
            print(f"error: {SETTINGS['unit']} does not answer {SETTINGS['healthPath']} ({problem}). See `journalctl -u {SETTINGS['unit']}` on the host")
            sys.exit(1)
        time.sleep(0.1)


def watch(host: str, digest: str) -> NoReturn:
    """Exits if the host runs another version, as after a restore from a snapshot. A host without SSH keeps its requests."""
    dual = socket.has_dualstack_ipv6()
    with socket.create_server(("", READY_PORT), family=socket.AF_INET6 if dual else socket.AF_INET, dualstack_ipv6=dual):
        while True:
            time.sleep(VERIFY_SECONDS)
            command = ["ssh", *SSH_OPTIONS, host, f"readlink {SETTINGS['directory']}/current"]
            current = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False).stdout.strip()
            if current and not current.endswith(digest):
                fail(f"the host has changed to another version ({current}), so it is installed again")


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    host = own_host()
    if sys.argv[1:] == ["await-health"]:
        await_health(host)
        return
    digest = verified_digest()
    install(host, digest)
    watch(host, digest)


if __name__ == "__main__":
    main()
