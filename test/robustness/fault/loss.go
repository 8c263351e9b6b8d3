package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/hub/store/failpoint"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
	"tripod.dev/tripod/test/storefleet"
	"tripod.dev/tripod/test/storefleet/arming"
)

// loss is who is concerned when disks lose what they held: victims, never a majority,
// have theirs emptied or put back; the late were away and missed what was acknowledged
// since; the whole, of whom there may be one, have everything. Mostly the whole are taken
// away while the late and the victims meet: together these are a majority, and must not
// go on by themselves.
type loss struct{ victims, late, whole []*storefleet.Member }

// lose draws who is concerned. Every disk of the fleet counts as lost until the hub has
// admitted its member again.
func (f *Fleet) lose(ctx context.Context, random *rand.Rand) (l loss, err error) {
	if err := f.AwaitAdmitted(ctx); err != nil {
		return l, err
	}
	members, most := shuffled(random, f.Members), (len(f.Members)-1)/2
	l.victims, l.whole = split(members, 1+random.IntN(most))
	if random.IntN(4) > 0 {
		l.late, l.whole = split(l.whole, most)
	}
	return l, nil
}

// emptyDisks gives members new disks in the place of those that broke, at any moment.
func emptyDisks(ctx context.Context, f *Fleet, random *rand.Rand) error {
	l, err := f.lose(ctx, random)
	if err != nil {
		return err
	}
	if err := each(l.late, (*storefleet.Member).Kill); err != nil {
		return err
	}
	rest(ctx, between(random, 500, 2500))
	if err := each(l.victims, (*storefleet.Member).Kill); err != nil {
		return err
	}
	if len(l.late) > 0 {
		err = f.takeAway(l.whole, random)
	}
	if err := errors.Join(err, each(l.victims, empty)); err != nil {
		return err
	}
	if err := each(shuffled(random, append(l.victims, l.late...)), (*storefleet.Member).Start); err != nil {
		return err
	}
	rest(ctx, between(random, 500, 5000))
	return nil
}

// emptyDisksBehindFirewall empties the disks of members that the leader reaches, and that
// cannot ask it to admit them. It counts them as the voters that they were, so they must
// take no entry from it. Clients would see that only with a deposed leader, and for less
// than its lease; so the members are asked.
func emptyDisksBehindFirewall(ctx context.Context, f *Fleet, random *rand.Rand) error {
	l, err := f.lose(ctx, random)
	if err != nil {
		return err
	}
	if err := each(l.victims, func(m *storefleet.Member) error {
		f.Network.Bar(m.Name())
		return errors.Join(m.Kill(), empty(m), m.Start())
	}); err != nil {
		return err
	}
	rest(ctx, between(random, 2000, 5000))
	ctx, cancel := context.WithTimeout(ctx, recovery)
	defer cancel()
	return each(l.victims, func(m *storefleet.Member) error {
		var applied uint64
		err := m.AwaitStanding(ctx, "it says that it is not admitted", func(s *raftlogv1.StandingResponse) bool {
			applied = s.GetAppliedIndex()
			return s.GetUnadmitted() != ""
		})
		if applied > 0 {
			return fmt.Errorf("%s has taken entries up to %d before it was admitted", m.Name(), applied)
		}
		return err
	})
}

// putBackDisks puts old copies in the place of disks. Nobody can tell an old copy from a
// disk by itself; so those who know more run until it is found, and only then are away.
func putBackDisks(ctx context.Context, f *Fleet, random *rand.Rand) error {
	l, err := f.lose(ctx, random)
	if err != nil {
		return err
	}
	if err := each(l.victims, func(m *storefleet.Member) error { return backUp(m, random) }); err != nil {
		return err
	}
	if err := each(l.late, (*storefleet.Member).Kill); err != nil {
		return err
	}
	if err := each(l.victims, func(m *storefleet.Member) error { return m.AwaitReady(ctx) }); err != nil {
		return err
	}
	rest(ctx, between(random, 200, 1500))
	if err := each(l.victims, func(m *storefleet.Member) error { return errors.Join(m.Kill(), putBack(m)) }); err != nil {
		return err
	}
	// Those that know more run.
	if err := f.awaitDoubt(ctx, l.victims, (*storefleet.Member).Start); err != nil {
		return err
	}
	if len(l.late) > 0 {
		if err := errors.Join(f.takeAway(l.whole, random), each(l.late, (*storefleet.Member).Start)); err != nil {
			return err
		}
	}
	rest(ctx, between(random, 500, 4000))
	return nil
}

// differ has members apply something else than the others, also the leader: each must
// find out by itself, while the others run, and be filled by them.
func differ(ctx context.Context, f *Fleet, random *rand.Rand) error {
	l, err := f.lose(ctx, random)
	if err != nil {
		return err
	}
	if err := f.awaitDoubt(ctx, l.victims, func(m *storefleet.Member) error {
		return f.arm(ctx, m, arming.Arm{Point: failpoint.BeforeLink, Action: arming.Error, Skip: random.IntN(10)})
	}); err != nil {
		return err
	}
	rest(ctx, between(random, 0, 1500))
	return nil
}

// again is what a member says that starts without the data that it had.
const again = "will restart with an empty database"

// awaitDoubt does something to members and waits until each knows that its data are not
// what they should be: it says so, or begins anew.
func (f *Fleet) awaitDoubt(ctx context.Context, members []*storefleet.Member, do func(*storefleet.Member) error) error {
	said := map[*storefleet.Member]int{}
	if err := each(members, func(m *storefleet.Member) error {
		log, err := m.Log()
		said[m] = len(log)
		return errors.Join(err, do(m))
	}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, doubting)
	defer cancel()
	return each(members, func(m *storefleet.Member) error {
		for {
			log, err := m.Log()
			if err != nil || strings.Contains(log[said[m]:], again) || f.unadmitted(ctx, m) != "" {
				return err
			}
			if ctx.Err() != nil {
				return fmt.Errorf("%s has not noticed within %s that its data are not what they should be, though members that know it run", m.Name(), doubting)
			}
			rest(ctx, 50*time.Millisecond)
		}
	})
}

// doubting bounds how long a member may trust data that it should not.
const doubting = 20 * time.Second

// unadmitted is why a member takes no part in majorities; empty if it does.
func (f *Fleet) unadmitted(ctx context.Context, m *storefleet.Member) string {
	attempt, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	standing, err := m.Standing(attempt)
	if err != nil {
		return ""
	}
	return standing.GetUnadmitted()
}

// AwaitAdmitted waits until every member counts in majorities. All must be mended: the
// hub then admits by itself who has lost something.
func (f *Fleet) AwaitAdmitted(ctx context.Context) error {
	for _, m := range f.Members {
		attempt, cancel := context.WithTimeout(ctx, recovery)
		err := m.AwaitStanding(attempt, "the hub admits it again", func(s *raftlogv1.StandingResponse) bool { return s.GetUnadmitted() == "" })
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// takeAway cuts members off, stops them or ends them, until all is mended.
func (f *Fleet) takeAway(members []*storefleet.Member, random *rand.Rand) error {
	how := random.IntN(3)
	return each(members, func(m *storefleet.Member) error {
		switch how {
		case 0:
			return m.Kill()
		case 1:
			return m.Signal(syscall.SIGSTOP)
		}
		for _, other := range f.others(m) {
			f.Network.Cut(m.Name(), other.Name())
			f.Network.Cut(other.Name(), m.Name())
		}
		return nil
	})
}

func shuffled(random *rand.Rand, members []*storefleet.Member) []*storefleet.Member {
	out := make([]*storefleet.Member, len(members))
	for to, from := range random.Perm(len(members)) {
		out[to] = members[from]
	}
	return out
}

func split(members []*storefleet.Member, n int) (first, rest []*storefleet.Member) {
	return members[:n:n], members[n:]
}

func each(members []*storefleet.Member, do func(*storefleet.Member) error) error {
	var failed []error
	for _, m := range members {
		failed = append(failed, do(m))
	}
	return errors.Join(failed...)
}

func data(m *storefleet.Member) string { return filepath.Join(m.Folder, "data") }

// backup is where the copy of a member's data is kept: not on its own disk.
func backup(m *storefleet.Member) string { return m.Folder + ".copy" }

func empty(m *storefleet.Member) error {
	if err := os.RemoveAll(data(m)); err != nil {
		return fmt.Errorf("empty the disk of %s: %w", m.Name(), err)
	}
	return nil
}

// backUp copies what is on a member's disk, as a snapshot of its machine would, and
// lets it go on from there. Every other time an earlier copy stays, if there is one.
func backUp(m *storefleet.Member, random *rand.Rand) error {
	if _, err := os.Stat(backup(m)); err == nil && random.IntN(2) == 0 {
		return nil
	}
	if err := m.Kill(); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(backup(m)), os.CopyFS(backup(m), os.DirFS(data(m)))); err != nil {
		return fmt.Errorf("copy the disk of %s: %w", m.Name(), err)
	}
	return m.Start()
}

// putBack gives a member the copy in the place of what it has.
func putBack(m *storefleet.Member) error {
	if err := errors.Join(empty(m), os.CopyFS(data(m), os.DirFS(backup(m)))); err != nil {
		return fmt.Errorf("put back the copy of the disk of %s: %w", m.Name(), err)
	}
	return nil
}
