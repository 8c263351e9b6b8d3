package admission

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// forgetful is Raft as far as disks matter, with this package's rule for members that have
// forgotten: disks are emptied and put back from copies at any moment, members hear some of
// the others, and what is under way is cut short.
type forgetful struct {
	random  *rand.Rand
	disks   []*memory
	leads   []uint64        // the term that each leads, 0 is none; lost with the process
	matches []map[int]int   // what each has heard as a leader
	copies  map[int]*memory // of disks, made earlier
	leaders map[uint64]int  // by term
	agreed  map[int]logged  // what was ever committed, by index from 1
	next    int             // the next write
	trusts  bool            // the planted bug: an emptied disk counts
	wrong   string
	story   []string
}

func (f *forgetful) tell(format string, args ...any) {
	f.story = append(f.story, fmt.Sprintf(format, args...))
}

// memory is what a member has on its disk.
type memory struct {
	admitted Record
	term     uint64
	voted    int // for whom in term; -1 is nobody
	log      []logged
	known    map[int]Known
}

// logged is an entry: a write, or a configuration if it has voters.
type logged struct {
	term   uint64
	write  int
	voters string // as a set of digits
}

func (m *memory) voters() string {
	for _, e := range slices.Backward(m.log) {
		if e.voters != "" {
			return e.voters
		}
	}
	return ""
}

func (m *memory) last() (index, term uint64) {
	if n := len(m.log); n > 0 {
		return uint64(n), m.log[n-1].term
	}
	return 0, 0
}

func (m *memory) copy() *memory {
	c := *m
	c.log, c.known = slices.Clone(m.log), maps.Clone(m.known)
	return &c
}

func (m *memory) heard(of int, term, index uint64) {
	k := m.known[of]
	if term > k.Term || term == k.Term && index > k.Index {
		k.Term, k.Index = term, index
		m.known[of] = k
	}
}

func votes(voters string, member int) bool {
	return slices.Contains([]byte(voters), byte('0'+member))
}

func newForgetful(seed uint64, n int) *forgetful {
	f := &forgetful{
		random: rand.New(rand.NewPCG(seed, 1)), leads: make([]uint64, n), matches: make([]map[int]int, n),
		copies: map[int]*memory{}, leaders: map[uint64]int{}, agreed: map[int]logged{},
	}
	all := "0123456789"[:n]
	for range n {
		f.disks = append(f.disks, f.empty(Record{Stage: Unadmitted}))
	}
	f.disks[0].log, f.disks[0].term = []logged{{term: 1, voters: all}}, 1
	return f
}

func (f *forgetful) empty(a Record) *memory {
	if f.trusts {
		a = Record{Stage: Whole, Starts: began(nil, 0, 0)}
	}
	return &memory{admitted: a, voted: -1, known: map[int]Known{}}
}

// stop ends a process, and starts it on disk.
func (f *forgetful) restart(i int, disk *memory) {
	if disk.admitted.Stage == Discarded {
		disk = f.empty(Record{Stage: Unadmitted, Why: disk.admitted.Why})
	}
	if disk.admitted.Stage == Whole || disk.admitted.Stage == CatchingUp {
		last, _ := disk.last()
		disk.admitted.Starts = began(disk.admitted.Starts, disk.term, last)
	}
	f.disks[i], f.leads[i], f.matches[i] = disk, 0, nil
}

// greet is what comes before a word of Raft. It is false when one finds out that it has
// forgotten.
func (f *forgetful) greet(a, b int) bool {
	for _, pair := range [][2]int{{a, b}, {b, a}} {
		self, other := f.disks[pair[0]], f.disks[pair[1]]
		if why := self.admitted.Contradiction(other.known[pair[0]]); why != "" && !f.trusts {
			f.tell("%d learns from %d: %s", pair[0], pair[1], why)
			self.admitted = self.admitted.doubt(why)
			f.restart(pair[0], self)
			return false
		}
	}
	for _, pair := range [][2]int{{a, b}, {b, a}} {
		life, k := f.disks[pair[0]].admitted.Life(), f.disks[pair[1]].known[pair[0]]
		if life.Mark != 0 && life.Mark != k.Mark {
			f.disks[pair[1]].known[pair[0]] = life
		}
	}
	return true
}

// some are members that a hears now.
func (f *forgetful) some() []int {
	all := f.random.Perm(len(f.disks))
	return all[:f.random.IntN(len(all)+1)]
}

func (f *forgetful) follow(i int, term uint64) {
	if d := f.disks[i]; d.term < term {
		d.term, d.voted, f.leads[i] = term, -1, 0
	}
}

// upToDate says whether a candidate's log is no worse than a voter's.
func (m *memory) upToDate(voter *memory) bool {
	index, term := m.last()
	ownIndex, ownTerm := voter.last()
	return term > ownTerm || term == ownTerm && index >= ownIndex
}

// wouldWin is Raft's pre-vote: it asks, and changes nothing.
func (f *forgetful) wouldWin(c int, hear []int) bool {
	d, would := f.disks[c], 1
	index, last := d.last()
	for _, v := range hear {
		voter := f.disks[v]
		request := &raft.RequestPreVoteRequest{Term: d.term + 1, LastLogIndex: index, LastLogTerm: last}
		if v != c && votes(d.voters(), v) && f.greet(c, v) && voter.admitted.Refusal(request) == nil && voter.term <= d.term+1 && d.upToDate(voter) {
			would++
		}
	}
	return would > len(d.voters())/2
}

func (f *forgetful) elect(c int, hear []int) {
	d := f.disks[c]
	founds := c == 0 && d.admitted.MayFound() && len(d.log) == 1
	if f.leads[c] != 0 || d.admitted.Stage != Whole && !founds || !votes(d.voters(), c) {
		return
	}
	if !f.wouldWin(c, hear) || f.disks[c] != d || d.admitted.Stage != Whole && !d.admitted.MayFound() {
		return
	}
	index, last := d.last()
	f.follow(c, d.term+1)
	d.voted = c
	term, granted := d.term, 1
	for _, v := range hear {
		if v == c || !votes(d.voters(), v) {
			continue
		}
		if !f.greet(c, v) {
			return
		}
		voter := f.disks[v]
		if voter.admitted.Refusal(&raft.RequestVoteRequest{Term: term, LastLogIndex: index, LastLogTerm: last}) != nil {
			continue
		}
		for _, m := range []*memory{d, voter} {
			if m.admitted.MayFound() {
				m.admitted = Record{Stage: Whole, Starts: began(nil, 0, 0)}
			}
		}
		f.follow(v, term)
		voter.heard(c, term, 0)
		if voter.term == term && voter.voted < 0 && d.upToDate(voter) {
			voter.voted = c
			granted++
			d.heard(v, term, 0)
		}
	}
	if granted <= len(d.voters())/2 {
		return
	}
	if other, ok := f.leaders[term]; ok && other != c {
		f.wrong = fmt.Sprintf("%d and %d lead term %d", other, c, term)
	}
	f.leaders[term], f.leads[c], f.matches[c] = c, term, map[int]int{}
	f.tell("%d leads term %d with the log of %d", c, term, index)
	d.log = append(d.log, logged{term: term})
}

// replicate sends the leader's log to those that it hears, and returns what is committed.
func (f *forgetful) replicate(l int, hear []int) (committed int) {
	d, term := f.disks[l], f.leads[l]
	if term == 0 {
		return 0
	}
	for _, i := range hear {
		if i == l {
			continue
		}
		if !f.greet(l, i) && f.leads[l] == 0 {
			return 0
		}
		sent := d.log
		if f.random.IntN(4) == 0 {
			sent = sent[:f.random.IntN(len(sent))+1]
		}
		to := f.disks[i]
		if to.admitted.Refusal(&raft.AppendEntriesRequest{Term: term, Entries: []*raft.Log{{Index: uint64(len(sent))}}}) != nil {
			continue
		}
		if to.term > term {
			f.follow(l, to.term)
			return 0
		}
		f.follow(i, term)
		if n := len(sent); len(to.log) < n || !slices.Equal(to.log[:n], sent) {
			to.log = slices.Clone(sent)
		}
		f.matches[l][i] = max(f.matches[l][i], len(sent))
		d.heard(i, term, uint64(len(sent)))
		if a := &to.admitted; a.Stage == CatchingUp && uint64(len(to.log)) >= a.Index {
			a.Stage = Whole
		}
	}
	return f.commit(l)
}

func (f *forgetful) commit(l int) int {
	d := f.disks[l]
	for index := len(d.log); index > 0 && d.log[index-1].term == f.leads[l]; index-- {
		have := 0
		for i := range f.disks {
			if votes(d.voters(), i) && (i == l || f.matches[l][i] >= index) {
				have++
			}
		}
		if have <= len(d.voters())/2 {
			continue
		}
		for at, e := range d.log[:index] {
			if was, ok := f.agreed[at+1]; ok && was != e {
				f.wrong = fmt.Sprintf("entry %d was %+v and is %+v", at+1, was, e)
			}
			if _, ok := f.agreed[at+1]; !ok {
				f.tell("%d commits %d: %+v", l, at+1, e)
			}
			f.agreed[at+1] = e
		}
		return index
	}
	return 0
}

// add appends an entry and says whether it is committed at once.
func (f *forgetful) add(l int, e logged, hear []int) bool {
	e.term = f.leads[l]
	f.disks[l].log = append(f.disks[l].log, e)
	for range 4 { // a part of the log goes at a time
		if f.leads[l] != 0 && f.replicate(l, hear) == len(f.disks[l].log) {
			return true
		}
	}
	return false
}

// admit is one call of a member that wants to be let in, as admit.go answers it.
func (f *forgetful) admit(i, l int, hear []int) {
	f.next++
	// The leader changes the members when all that it has is committed.
	if i == l || f.leads[l] == 0 || !f.add(l, logged{write: f.next}, hear) {
		return
	}
	d, a := f.disks[l], f.disks[i].admitted
	voters := d.voters()
	switch {
	case a.Stage == Whole && !votes(voters, i):
		f.add(l, logged{voters: voters + string(rune('0'+i))}, hear)
	case a.Stage == Unadmitted, a.Stage == Doubted:
		if votes(voters, i) {
			without := slices.DeleteFunc([]byte(voters), func(c byte) bool { return c == byte('0'+i) })
			if len(without) == 0 || !f.add(l, logged{voters: string(without)}, hear) {
				return
			}
		}
		f.next++
		if !f.add(l, logged{write: f.next}, hear) {
			return
		}
		if a.Stage == Doubted {
			f.restart(i, f.empty(Record{Stage: Unadmitted, Why: a.Why}))
			return
		}
		index, term := d.last()
		f.tell("%d is admitted by entry %d", i, index)
		f.disks[i].admitted = Record{Stage: CatchingUp, Why: a.Why, Term: term, Index: index, Starts: began(nil, 0, 0)}
	}
}

// spare says whether one more member may forget: a majority must remember, and vote.
func (f *forgetful) spare(but int) bool {
	impaired := 1
	for i, d := range f.disks {
		taken := slices.ContainsFunc(f.disks, func(m *memory) bool { return m.admitted.Stage == Whole && !votes(m.voters(), i) })
		if i != but && (d.admitted.Stage != Whole || taken) {
			impaired++
		}
	}
	return len(f.agreed) > 1 && impaired <= (len(f.disks)-1)/2
}

// known says whether a member that counts would notice that i got an old disk.
func (f *forgetful) known(i int, old *memory) bool {
	next := old.admitted
	if next.Stage != Whole && next.Stage != CatchingUp {
		return true // it knows by itself
	}
	last, _ := old.last()
	next.Starts = began(next.Starts, old.term, last)
	return slices.ContainsFunc(f.disks, func(m *memory) bool {
		return m != f.disks[i] && m.admitted.Stage == Whole && next.Contradiction(m.known[i]) != ""
	})
}

func (f *forgetful) step() {
	i, j := f.random.IntN(len(f.disks)), f.random.IntN(len(f.disks))
	switch f.random.IntN(16) {
	case 0, 1, 2:
		f.elect(i, f.some())
	case 3, 4, 5, 6:
		f.replicate(i, f.some())
	case 7, 8:
		if f.next++; f.leads[i] != 0 {
			f.add(i, logged{write: f.next}, f.some())
		}
	case 9, 10, 11:
		f.admit(i, j, f.some())
	case 12:
		f.restart(i, f.disks[i])
	case 13:
		if f.spare(i) {
			f.tell("%d is emptied", i)
			f.restart(i, f.empty(Record{Stage: Unadmitted}))
		}
	case 14:
		f.copies[i] = f.disks[i].copy()
		f.tell("%d is copied", i)
	case 15:
		// What no member that counts can know, none can find out.
		if old := f.copies[i]; old != nil && f.spare(i) && f.known(i, old) {
			f.tell("%d is put back", i)
			f.restart(i, old.copy())
			for other := range f.disks { // a member that has just started greets all
				if other != i && !f.greet(i, other) {
					break
				}
			}
		}
	}
}

// heals says whether the hub gets all its members back when they hear each other.
func (f *forgetful) heals() bool {
	all := f.random.Perm(len(f.disks))
	for range 200 {
		for i := range f.disks {
			f.elect(i, all)
			for other := range f.disks {
				f.admit(other, i, all)
			}
		}
		well := 0
		for _, d := range f.disks {
			if d.admitted.Stage == Whole && len(d.voters()) == len(f.disks) {
				well++
			}
		}
		if well == len(f.disks) {
			return true
		}
	}
	return false
}

// play returns what went wrong with a seed.
func play(seed uint64, n int, trusts bool) string {
	f := newForgetful(seed, n)
	f.trusts = trusts
	for range 400 {
		if f.step(); f.wrong != "" {
			return f.wrong + ", after:\n" + strings.Join(f.story[max(0, len(f.story)-40):], "\n")
		}
	}
	if !f.heals() {
		wrong := "the hub does not heal:"
		for i, d := range f.disks {
			index, term := d.last()
			wrong += fmt.Sprintf(" %d %s (%s), in term %d, log to %d of term %d, voters %s;", i, d.admitted.Stage, d.admitted.Why, d.term, index, term, d.voters())
		}
		return wrong + " after:\n" + strings.Join(f.story[max(0, len(f.story)-40):], "\n")
	}
	return f.wrong
}

// The hardest case: a follower with the first configuration alone looks like the founder of a
// new hub to an emptied member (endsWithFirst).
func TestNothingIsLostWhileAMajorityRemembers(t *testing.T) {
	for _, n := range []int{3, 5} {
		for seed := range uint64(500) {
			if wrong := play(seed, n, false); wrong != "" {
				t.Fatalf("%d members, seed %d: %s", n, seed, wrong)
			}
		}
	}
}

// TestAnEmptiedDiskThatCountsIsNoticed shows that the simulation finds what it is for.
func TestAnEmptiedDiskThatCountsIsNoticed(t *testing.T) {
	for seed := range uint64(500) {
		if play(seed, 3, true) != "" {
			return
		}
	}
	t.Error("disks were emptied and nothing was lost: the simulation shows nothing")
}
