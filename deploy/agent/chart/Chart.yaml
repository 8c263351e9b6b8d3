apiVersion: v2
name: tripod-agent
description: Joins a Kubernetes cluster to a Tripod hub
kubeVersion: ">=1.30.0-0"
# `make release` writes the release's version into both.
version: 0.0.0
appVersion: dev
