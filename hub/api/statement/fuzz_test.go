package statement

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"slices"
	"testing"
)

func FuzzOnlyTheSignedStatementIsAuthorized(f *testing.F) {
	original, err := Statement{Action: "recover", Hub: "ab", Incarnation: 2, Member: "a", Lost: []string{"b", "c"}}.Encode()
	if err != nil {
		f.Fatal(err)
	}
	keys, signatures := map[string]ed25519.PublicKey{}, []Signature{}
	for i, operator := range []string{"alice", "bob"} {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		signature, err := Sign(original, operator, key)
		if err != nil {
			f.Fatal(err)
		}
		keys[operator], signatures = key.Public().(ed25519.PublicKey), append(signatures, signature)
	}
	files, _ := json.Marshal(signatures)
	f.Add(original, files)
	f.Fuzz(func(t *testing.T, text, files []byte) {
		if decoded, err := Decode(text); err == nil {
			if encoded, _ := decoded.Encode(); !bytes.Equal(encoded, text) {
				t.Fatalf("the statement was understood as %s", encoded)
			}
		}
		var given []Signature
		if json.Unmarshal(files, &given) != nil {
			return
		}
		genuine := bytes.Equal(text, original) && len(given) == len(signatures)
		for _, want := range signatures {
			genuine = genuine && slices.ContainsFunc(given, func(s Signature) bool { return s.Operator == want.Operator && bytes.Equal(s.Value, want.Value) })
		}
		if _, err := Verify(text, given, keys); (err == nil) != genuine {
			t.Fatalf("Verify returned %v, and genuine is %t", err, genuine)
		}
	})
}
