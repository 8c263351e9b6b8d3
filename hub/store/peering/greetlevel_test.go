package peering

import (
	"errors"
	"net"
	"testing"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/fsm"
)

// greetBoth has two members tell each other their levels, and returns what each
// makes of it and whether it stops.
func greetBoth(t *testing.T, a, b fsm.TellLevels) (errs [2]error, stopped [2]bool) {
	t.Helper()
	one, other := connected(t)
	done := make(chan struct{})
	tell := func(i int, mine fsm.TellLevels, conn net.Conn, peer string) {
		mine.Stop = func(error) { stopped[i] = true }
		errs[i] = (&Introduction{Levels: func() fsm.TellLevels { return mine }}).compareLevels(conn, peer, true)
	}
	go func() {
		defer close(done)
		tell(1, b, other, a.Member)
	}()
	tell(0, a, one, b.Member)
	<-done
	return errs, stopped
}

// connected are both ends of a connection; each may write before it reads.
func connected(t *testing.T) (net.Conn, net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	one, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	other, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = one.Close(), other.Close() })
	return one, other
}

func TestMembersTellEachOtherWhatTheyUnderstand(t *testing.T) {
	for _, test := range []struct {
		a, b fsm.TellLevels
		old  string // who is refused
	}{
		{fsm.TellLevels{Level: 1, Understands: 1}, fsm.TellLevels{Level: 1, Understands: 2}, ""},
		{fsm.TellLevels{Level: 2, Understands: 2}, fsm.TellLevels{Level: 1, Understands: 2}, ""}, // it lags, or is new
		{fsm.TellLevels{Level: 2, Understands: 3}, fsm.TellLevels{Level: 1, Understands: 1}, "b"},
		{fsm.TellLevels{Level: 1, Understands: 1}, fsm.TellLevels{Level: 2, Understands: 2}, "a"},
	} {
		test.a.Member, test.b.Member = "a", "b"
		errs, stopped := greetBoth(t, test.a, test.b)
		for i, name := range []string{"a", "b"} {
			if (errs[i] != nil) != (test.old != "") || stopped[i] != (test.old == name) {
				t.Errorf("%+v: %s finds %v and stops: %t", test, name, errs[i], stopped[i])
			}
			if old, ok := errors.AsType[*commandset.TooOldError](errs[i]); test.old != "" && (!ok || old.Member != test.old) {
				t.Errorf("%+v: %s says %v", test, name, errs[i])
			}
		}
	}
}

// TestABuildWithoutLevelsUnderstandsTheFirst: nothing is sent to it that it would
// take for Raft.
func TestABuildWithoutLevelsUnderstandsTheFirst(t *testing.T) {
	for level, want := range map[uint32]error{1: nil, 2: commandset.ErrTooOld} {
		mine := fsm.TellLevels{Member: "a", Level: level, Understands: 2, Stop: func(err error) { t.Errorf("it stops: %v", err) }}
		err := (&Introduction{Levels: func() fsm.TellLevels { return mine }}).compareLevels(nil, "b", false)
		if !errors.Is(err, want) {
			t.Errorf("at level %d: %v, want %v", level, err, want)
		}
	}
}
