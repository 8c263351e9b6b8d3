package gtidset

import (
	"math/rand/v2"
	"testing"
)

const uuid = "5df13424-038c-11f2-8bd7-02fc00000001"

func TestSetsAgreeWithABitmap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	draw := func() (s Set, bitmap uint64) {
		s = Set{}
		for range random.IntN(6) {
			first, length := 1+random.Int64N(40), 1+random.Int64N(12)
			s.Add(uuid, first, first+length-1)
			bitmap |= (1<<length - 1) << first
		}
		return s, bitmap
	}
	check := func(got Set, bitmap uint64) {
		t.Helper()
		want, count := Set{}, int64(0)
		for n := range int64(64) {
			member := bitmap>>n&1 == 1
			if got.Has(uuid, n) != member {
				t.Fatalf("%s differs from %b at %d", got, bitmap, n)
			}
			if member {
				want.Add(uuid, n, n)
				count++
			}
		}
		parsed, err := Parse(got.String())
		if err != nil || parsed.String() != want.String() || got.Position() != want.Position() || CountOf(got.Position()) != count {
			t.Fatalf("got %s, parsed as %s (%v), want %s", got, parsed, err, want)
		}
	}
	for range 2000 {
		a, inA := draw()
		b, inB := draw()
		check(a.Union(b), inA|inB)
		check(a.Subtract(b), inA&^inB)
		check(a, inA)
		if a.Contains(b) != (inB&^inA == 0) {
			t.Fatalf("Contains is wrong for %s and %s", a, b)
		}
	}
}

// The text is from MySQL 8.4.2, while six sessions owned a GTID.
func TestParseOwned(t *testing.T) {
	const a, b = "11eeddcc-0000-1111-8080-0123456789ab", "22eeddcc-0000-1111-8080-0123456789ab"
	s, err := ParseOwned(a + ":1#12:2#11" + a + ":a:1#13:2#10" + a + ":b:1#9" + b + ":1#8")
	if err != nil || s.String() != a+":1-2,"+a+":a:1-2,"+a+":b:1,"+b+":1" {
		t.Errorf("the owned GTIDs were read as %s (%v)", s, err)
	}
	if s.Servers() != 2 || s.OfServer(a).Count() != 5 {
		t.Errorf("the set has %d servers, and the first one has %s", s.Servers(), s.OfServer(a))
	}
}

func TestParse(t *testing.T) {
	if s, err := Parse(uuid + ":3-4:batch:1:7,\n" + uuid + ":1-2"); err != nil || s.String() != uuid+":1-4,"+uuid+":batch:1:7" {
		t.Errorf("the GTIDs were read as %s (%v)", s, err)
	}
	for _, text := range []string{"0-1-2", uuid, uuid + ":0", uuid + ":3-2", uuid + ":1:tag", uuid + "::1", uuid + ":99999999999999999999"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
