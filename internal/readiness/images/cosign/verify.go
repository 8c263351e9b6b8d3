// Package cosign verifies cosign's key-based signatures and scan attestations. It does no I/O, and uses no
// transparency log. The formats are those of cosign's specs/SIGNATURE_SPEC.md, DSSE 1.0 and in-toto statements.
package cosign

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

const (
	simpleSigningType = "cosign container image signature"
	inTotoType        = "application/vnd.in-toto+json"
	signPredicate     = "https://sigstore.dev/cosign/sign/v1"
	scanPredicate     = "https://cosign.sigstore.dev/attestation/vuln/v1"
)

// Evidence is what a registry stores about an image. None of it is trusted.
type Evidence struct {
	Signatures []Signature `json:"signatures,omitempty"`
	Envelopes  []Envelope  `json:"envelopes,omitempty"`
}

// Signature is a signature in the "simple signing" format, which is the default of cosign 2.
type Signature struct {
	Payload   []byte `json:"payload"`
	Signature []byte `json:"signature"`
}

// Envelope is a DSSE envelope. It holds an attestation, or a signature in the default format of cosign 3.
type Envelope struct {
	PayloadType string              `json:"payloadType"`
	Payload     []byte              `json:"payload"`
	Signatures  []EnvelopeSignature `json:"signatures"`
}

// EnvelopeSignature is one signature of an Envelope.
type EnvelopeSignature struct {
	Sig []byte `json:"sig"`
}

// VerifySignature returns nil if one of the keys has signed the image with this digest.
func (e Evidence) VerifySignature(digest string, keys Keys) error {
	if slices.ContainsFunc(e.Signatures, func(s Signature) bool { return s.covers(digest, keys) }) || len(e.predicates(signPredicate, digest, keys)) > 0 {
		return nil
	}
	return errors.New("it has no signature by a trusted key. Sign it with `cosign sign --key`")
}

func (s Signature) covers(digest string, keys Keys) bool {
	var payload struct {
		Critical struct {
			Type  string
			Image struct {
				Digest string `json:"docker-manifest-digest"`
			}
		}
	}
	return keys.signed(s.Payload, s.Signature) && json.Unmarshal(s.Payload, &payload) == nil &&
		payload.Critical.Type == simpleSigningType && payload.Critical.Image.Digest == digest
}

// predicates returns the predicates of one type that the keys have attested about an image.
func (e Evidence) predicates(predicateType, digest string, keys Keys) (found []json.RawMessage) {
	type subject struct{ Digest map[string]string }
	for _, envelope := range e.Envelopes {
		var statement struct {
			Subject       []subject
			PredicateType string
			Predicate     json.RawMessage
		}
		if envelope.PayloadType != inTotoType || !envelope.signedBy(keys) || json.Unmarshal(envelope.Payload, &statement) != nil {
			continue
		}
		isSubject := slices.ContainsFunc(statement.Subject, func(s subject) bool { return "sha256:"+s.Digest["sha256"] == digest })
		if isSubject && statement.PredicateType == predicateType {
			found = append(found, statement.Predicate)
		}
	}
	return found
}

// signedBy tries only the first signatures, so that a crafted envelope cannot occupy the hub. Cosign writes one.
func (e Envelope) signedBy(keys Keys) bool {
	const maxSignatures = 4
	message := fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(e.PayloadType), e.PayloadType, len(e.Payload), e.Payload)
	return slices.ContainsFunc(e.Signatures[:min(len(e.Signatures), maxSignatures)], func(s EnvelopeSignature) bool { return keys.signed(message, s.Sig) })
}
