package textfile

import "testing"

func TestEveryWayOfSavingGivesTheSameText(t *testing.T) {
	for _, saved := range []string{"ä\n", "ä\r\n", "\ufeffä\r\n", "\xff\xfe\xe4\x00\r\x00\n\x00", "\xfe\xff\x00\xe4\x00\n"} {
		if got := string(Plain([]byte(saved))); got != "ä\n" {
			t.Errorf("%q is read as %q", saved, got)
		}
	}
	if binary := "\x80\x00\xff"; string(Plain([]byte(binary))) != binary {
		t.Error("a secret that is no text was changed")
	}
}
