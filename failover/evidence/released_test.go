package evidence

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/test/released"
)

// account is the evidence of a run as an auditor keeps it.
type account struct {
	Run       string `json:"run"`
	Records   string `json:"records"`
	Head      string `json:"head"`
	Signature string `json:"signature"`
	Key       []byte `json:"key"`
}

func TestReleasedEvidence(t *testing.T) {
	const run = "pay.ledger.2"
	released.Sample(t, "evidence.json", func(t *testing.T) []byte {
		public, private, err := ed25519.GenerateKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		kept := account{Run: run, Head: Head(chain(), run)}
		records, err := Encode(chain())
		if err != nil {
			t.Fatal(err)
		}
		kept.Records = string(records)
		if kept.Signature, err = Sign(private, run, kept.Head); err != nil {
			t.Fatal(err)
		}
		if kept.Key, err = x509.MarshalPKIXPublicKey(public); err != nil {
			t.Fatal(err)
		}
		text, err := json.MarshalIndent(kept, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		return append(text, '\n')
	}, func(t *testing.T, content []byte) {
		var kept account
		if err := json.Unmarshal(content, &kept); err != nil {
			t.Fatal(err)
		}
		records, err := Decode([]byte(kept.Records))
		if err != nil {
			t.Fatal(err)
		}
		if err := Verify(records, kept.Run, kept.Head); err != nil {
			t.Error(err)
		}
		key, err := x509.ParsePKIXPublicKey(kept.Key)
		if err != nil {
			t.Fatal(err)
		}
		if err := VerifySignature(key, kept.Run, kept.Head, kept.Signature); err != nil {
			t.Error(err)
		}
		measured, err := Measure(records)
		if err != nil {
			t.Fatal(err)
		}
		want := Measured{
			Detect: 5210 * time.Millisecond, Fence: 50 * time.Millisecond, Promote: 840 * time.Millisecond, Route: 50 * time.Millisecond,
			RTO: 6150 * time.Millisecond, RPO: "0", Approvers: []string{"alice"},
		}
		if diff := cmp.Diff(want, measured); diff != "" {
			t.Errorf("the evidence says something else (-want +got):\n%s", diff)
		}
	})
}

func TestTheRTOOfAReleasedSwitchoverIsItsPause(t *testing.T) {
	const run = "pay.ledger.2"
	for subject, want := range map[string]time.Duration{run: 7250 * time.Millisecond, "a-hook": 6150 * time.Millisecond} {
		m, err := Measure(Append(chain(), run, Record{Kind: "Result", Subject: subject, Text: "open for writing; the pause was at most 7.250 s"}))
		if err != nil || m.RTO != want || m.Detect+m.Fence+m.Promote+m.Route != want {
			t.Errorf("with a record about %s: %+v, %v; want the RTO %v", subject, m, err, want)
		}
	}
}
