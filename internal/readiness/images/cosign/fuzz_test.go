package cosign

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"reflect"
	"testing"
)

const (
	imageDigest   = "sha256:ab"
	simpleSigning = `{"critical":{"type":"` + simpleSigningType + `","image":{"docker-manifest-digest":"` + imageDigest + `"}}}`
	signStatement = `{"subject":[{"digest":{"sha256":"ab"}}],"predicateType":"` + signPredicate + `"}`
	scanStatement = `{"subject":[{"digest":{"sha256":"ab"}}],"predicateType":"` + scanPredicate + `","predicate":{"metadata":{"scanFinishedOn":` +
		`"2026-01-01T00:00:00Z"},"scanner":{"result":{"SchemaVersion":2,"Results":[{"Vulnerabilities":[{"Severity":"HIGH"}]}]}}}}`
)

var (
	signingKey  = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	trustedKeys = Keys{signingKey.Public()}
)

// signBothWays signs a payload in the formats of cosign 2 and cosign 3.
func signBothWays(payload []byte) Evidence {
	encoded := append(fmt.Appendf(nil, "DSSEv1 28 application/vnd.in-toto+json %d ", len(payload)), payload...)
	return Evidence{
		Signatures: []Signature{{Payload: payload, Signature: ed25519.Sign(signingKey, payload)}},
		Envelopes:  []Envelope{{PayloadType: inTotoType, Payload: payload, Signatures: []EnvelopeSignature{{Sig: ed25519.Sign(signingKey, encoded)}}}},
	}
}

// A registry can change the stored evidence in any way. Only payloads that the key has signed may count.
func FuzzARegistryCannotForgeEvidence(f *testing.F) {
	for _, payload := range []string{simpleSigning, signStatement, scanStatement} {
		evidence := signBothWays([]byte(payload))
		if _, err := evidence.LatestScan(imageDigest, trustedKeys); (err == nil) == (evidence.VerifySignature(imageDigest, trustedKeys) == nil) {
			f.Fatalf("the seed %s must be either a signature or a scan", payload)
		}
		stored, _ := json.Marshal(evidence)
		f.Add(stored, imageDigest)
	}
	f.Fuzz(func(t *testing.T, stored []byte, digest string) {
		var evidence Evidence
		if json.Unmarshal(stored, &evidence) != nil {
			return
		}
		payloads := map[string]bool{}
		for _, s := range evidence.Signatures {
			payloads["simple "+string(s.Payload)] = true
		}
		for _, e := range evidence.Envelopes {
			payloads[e.PayloadType+" "+string(e.Payload)] = true
		}
		signed := payloads["simple "+simpleSigning] || payloads[inTotoType+" "+signStatement]
		if evidence.VerifySignature(digest, trustedKeys) == nil && (!signed || digest != imageDigest) {
			t.Fatalf("the image %q counts as signed", digest)
		}
		if _, err := evidence.LatestScan(digest, trustedKeys); err == nil && (!payloads[inTotoType+" "+scanStatement] || digest != imageDigest) {
			t.Fatalf("the image %q counts as scanned", digest)
		}
	})
}

// The key signs whatever the fuzzer produces, so that the parsers behind the signature check receive it.
func FuzzASignedPayloadCountsOnlyForTheImageThatItNames(f *testing.F) {
	for _, payload := range []string{simpleSigning, signStatement, scanStatement} {
		f.Add([]byte(payload))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		var decoded any
		_ = json.Unmarshal(payload, &decoded)
		canonical, _ := json.Marshal(decoded)
		evidence := signBothWays(payload)
		for digest, hash := range map[string]string{imageDigest: "ab", "sha256:ac": "ac"} {
			// The canonical form has no escapes, and the payload has the values of repeated keys.
			named := bytes.Contains(canonical, []byte(hash+`"`)) || bytes.Contains(payload, []byte(hash+`"`))
			scan, err := evidence.LatestScan(digest, trustedKeys)
			if !named && (err == nil || evidence.VerifySignature(digest, trustedKeys) == nil) {
				t.Fatalf("the payload counts for %s", digest)
			}
			if err == nil && scan.CheckFindings([]string{"HIGH"}) != nil && scan.CheckFindings([]string{"LOW", "HIGH"}) == nil {
				t.Fatal("a stricter policy accepts a scan that a weaker policy rejects")
			}
		}
	})
}

func FuzzAnAcceptedKeyCanBeReadBackAndUsed(f *testing.F) {
	der, _ := x509.MarshalPKIXPublicKey(signingKey.Public())
	f.Add(der, "\n")
	f.Fuzz(func(t *testing.T, der []byte, trailer string) {
		keys, err := ParseKeys([]string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})) + trailer})
		if err != nil {
			return
		}
		encoded, err := x509.MarshalPKIXPublicKey(keys[0])
		if err != nil {
			t.Fatal(err)
		}
		again, err := ParseKeys([]string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: encoded}))})
		if err != nil || !reflect.DeepEqual(again, keys) || keys.signed(der, nil) {
			t.Fatalf("the key was not read back (%v), or accepts an empty signature", err)
		}
	})
}
