apiVersion: v2
name: tripod-hub
description: One member of a Tripod hub; install it once in each center
kubeVersion: ">=1.30.0-0"
# `make release` writes the release's version into both.
version: 0.0.0
appVersion: dev
