name: Vulnerabilities

# The schedule finds advisories that are published while the code does not change.
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 5 * * *"

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: make vulncheck
