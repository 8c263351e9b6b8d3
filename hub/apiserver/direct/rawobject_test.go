package direct

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestARecordGoesBackAsItCame: a member of a newer version may have put more into an
// object than this one knows.
func TestARecordGoesBackAsItCame(t *testing.T) {
	const stored = `{"apiVersion":"tripod.dev/v1alpha1","kind":"RecoveryRun","metadata":{"uid":"u","name":"r"},"newer":[1,{"a":1e400}],"spec":{"z":"&","a":null},"status":{"phase":"Fencing","newer":1}}` + "\n"
	r := &record{}
	if _, _, err := (recordCodec{}).Decode([]byte(stored), nil, r); err != nil {
		t.Fatal(err)
	}
	next := r.DeepCopyObject().(*record)
	next.fields["status"] = []byte(`{"phase":"Promoting"}`)
	var back bytes.Buffer
	if err := (recordCodec{}).Encode(next, &back); err != nil {
		t.Fatal(err)
	}
	want := strings.Replace(stored, `{"phase":"Fencing","newer":1}`, `{"phase":"Promoting"}`, 1)
	if d := cmp.Diff(want, back.String()); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
	back.Reset()
	if err := (recordCodec{}).Encode(r, &back); err != nil || back.String() != stored {
		t.Errorf("the one that was copied is %s now, %v", back.String(), err)
	}
	for _, bad := range []string{"null", "[]", `{"metadata":`, ""} {
		if _, _, err := (recordCodec{}).Decode([]byte(bad), nil, &record{}); err == nil {
			t.Errorf("%q was taken for an object", bad)
		}
	}
}
