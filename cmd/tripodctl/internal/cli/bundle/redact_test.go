package bundle

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func TestNoSecretSurvivesRedaction(t *testing.T) {
	for document, kept := range map[string]string{
		`http: {url: "https://hooks.example.test/services/s3cret", headers: {X-Key: s3cret}}`:          "hooks.example.test",
		`message: 'Post "https://a.example.test?key=s3cret": timeout'`:                                 "timeout",
		`message: "dial postgres://app:s3cret@db:5432/ledger failed"`:                                  "db:5432/ledger",
		`message: "host=db password=s3cret user=app"`:                                                  "user=app",
		`message: "ALTER USER app IDENTIFIED BY 'a s3cret' failed"`:                                    "failed",
		`message: '{"msg":"refused","Token":"s3cret"}'`:                                                "refused",
		`message: "Authorization: Bearer s3cret-s3cret, and eyJhbGc.s3cret.c2ln"`:                      "Bearer",
		`message: "-----BEGIN EC PRIVATE KEY-----\ns3cret\n-----END EC PRIVATE KEY----- is invalid"`:   "is invalid",
		`{job: {command: [psql, s3cret], env: [{name: A, value: s3cret}], image: psql}}`:               "psql",
		`{hooks: [{pods: {}, before: [s3cret], after: [s3cret]}], clientSecret: s3cret, driver: pg}`:   "pg",
		`{annotations: {kubectl.kubernetes.io/last-applied-configuration: s3cret, team: pay}}`:         "pay",
		`{template: {objects: [{data: {a: s3cret}}]}, cells: [{name: ledger-a, values: {a: s3cret}}]}`: "ledger-a",
		`recent: '{"kind":"Order","text":"{\"applications\":[{\"env\":{\"A\":\"s3cret\"}}]}"}'`:        "Order",
		`{last: {result: Failed, value: "0.25"}, header: {name: x-beta, value: s3cret}}`:               "0.25",
	} {
		var value any
		if err := yaml.Unmarshal([]byte(document), &value); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(redactValue(value)); strings.Contains(got, "s3cret") || !strings.Contains(got, kept) {
			t.Errorf("%s becomes %s", document, got)
		}
	}
}

func TestOnlyTheGuardsOwnLinesAreKept(t *testing.T) {
	const own = `{"time":"2026-01-01T00:00:00Z","level":"INFO","msg":"promoted"}` + "\n"
	if got := guardLines("STATEMENT: insert into cards values ('4111')\n" + own + `{"card":"4111"}` + "\n"); got != own {
		t.Errorf("got %q", got)
	}
}
