name: Qualify

# A whole qualification takes longer than a job may. Each run continues from the results of the one before, with the stalest tests first.
on:
  schedule:
    - cron: "17 1,9,17 * * *"
  workflow_dispatch:
    inputs:
      feature:
        description: Run only the checks of this feature, such as cells
        default: ""

permissions:
  contents: read

concurrency:
  group: qualify

jobs:
  qualify:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    env:
      RESULTS: _qualify/qualification.csv
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # Tests build released commits, and the age of a result is counted in commits.
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Free disk space for the lab
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /opt/ghc
      - uses: actions/cache/restore@v4
        with:
          path: ${{ env.RESULTS }}
          key: qualification-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: qualification-
      - name: Start from the committed results if no run has left any
        run: mkdir -p _qualify && { [ -e "$RESULTS" ] || cp docs/data/qualification.csv "$RESULTS"; }
      - run: make qualify BUDGET=330m
        env:
          FEATURE: ${{ inputs.feature }}
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: ${{ env.RESULTS }}
          key: qualification-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: qualification
          path: _qualify
