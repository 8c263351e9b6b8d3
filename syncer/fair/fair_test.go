package fair

import (
	"strings"
	"testing"
)

func TestGroupsTakeTurns(t *testing.T) {
	q := New(func(item string) string { return item[:1] })
	for item := range strings.FieldsSeq("a1 a2 a3 a1 b1 a4 c1 b2") {
		q.Push(item)
	}
	var got []string
	for q.Len() > 0 {
		got = append(got, q.Pop())
	}
	if want := "a1 b1 c1 a2 b2 a3 a4"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
