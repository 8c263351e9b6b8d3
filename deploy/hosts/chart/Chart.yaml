apiVersion: v2
name: tripod-hosts
description: Releases a systemd service on hosts through Tripod, and routes requests to it. Install it on the hub.
kubeVersion: ">=1.30.0-0"
# `make release` writes the release's version into both.
version: 0.0.0
appVersion: dev
