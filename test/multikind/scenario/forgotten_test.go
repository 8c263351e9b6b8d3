package scenario

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/test/multikind/fault"
)

// keptObjects is how many objects the hub acknowledges before a member forgets them.
const keptObjects = 30

// Two members acknowledge objects while the third is away. One of the two is cut off and
// the other loses its disk. The emptied member and the stale one are two of three and
// know nothing of the objects, so they must elect no leader.
func TestEmptiedDiskUnderAHubMember(t *testing.T) {
	f := fleet(t)
	emptied, stale := northernCenters[0], northernCenters[1]
	if err := f.LeadFrom(t.Context(), remoteCenter); err != nil {
		t.Fatal(err)
	}
	b := business(t, f)
	f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: stale})
	f.storeObjects(t, "emptied")
	f.cut(t, [2]string{remoteCenter, stale}, [2]string{remoteCenter, emptied})
	f.loseMember(t, emptied)
	f.inject(t, fault.Fault{Kind: fault.PowerOn, Center: stale})
	f.inject(t, fault.Fault{Kind: fault.PowerOn, Center: emptied})
	for _, center := range northernCenters {
		named := f.statusSays(center, 2, "member hub-"+emptied+" does not count toward quorum")
		if err := f.await(t.Context(), time.Minute, "hub-"+center+" names the emptied member", named); err != nil {
			t.Error(err)
		}
	}
	leaderless := func(ctx context.Context) (string, error) {
		text, code := f.statusAt(ctx, stale)
		if status, err := f.askHub(ctx, stale); err != nil || status.GetLeader() != "" || code != 2 {
			return fmt.Sprintf("the leader is %q (%v), and hub status exits with %d:\n%s", status.GetLeader(), err, code, text), nil
		}
		return "", nil
	}
	if err := f.Throughout(t.Context(), 2*leaseTTL, "the hub has no leader", leaderless); err != nil {
		t.Error(err)
	}
	f.heal(t)
	f.awaitHealedHub(t, "emptied")
	if err := b.AwaitTransfers(t.Context(), 50, 2*time.Minute); err != nil {
		t.Errorf("transfers under the healed hub: %v", err)
	}
	audit(t, b)
}

// A member starts on a copy of its data folder that lacks objects which the member has
// acknowledged. Its process finds that out, begins anew by itself and is filled.
func TestOldCopyUnderAHubMember(t *testing.T) {
	const inFolder = stopped + "\ncd " + hubFolder + "\n"
	f := fleet(t)
	center := northernCenters[1]
	if err := f.LeadFrom(t.Context(), remoteCenter); err != nil {
		t.Fatal(err)
	}
	b := business(t, f)
	f.moveHub(t.Context(), t, center, inFolder+"rm -rf copy; cp -a data copy; touch copy/store/raft/old")
	f.storeObjects(t, "copied")
	f.awaitHealedHub(t, "copied")
	f.moveHub(t.Context(), t, center, inFolder+"rm -rf data; mv copy data")
	f.awaitHealedHub(t, "copied")
	if f.inside(t.Context(), t, center, "find "+hubFolder+"/data/store/raft -name old") != "" {
		t.Errorf("hub-%s goes on with the log of the old copy", center)
	}
	audit(t, b)
}

// storeObjects has the hub acknowledge keptObjects ConfigMaps in a new namespace.
func (f *Fleet) storeObjects(t *testing.T, namespace string) {
	t.Helper()
	t.Cleanup(func() { drop(t, f, "hub", "namespace/"+namespace) })
	var objects strings.Builder
	fmt.Fprintf(&objects, `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%q}}`, namespace)
	for n := range keptObjects {
		fmt.Fprintf(&objects, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"kept-%d","namespace":%q}}`, n, namespace)
	}
	must(t)(f.Kubectl(t.Context(), strings.NewReader(objects.String()), "--context", "hub", "create", "-f", "-"))
}

// awaitHealedHub waits until each member calls the hub well and serves the objects of
// storeObjects.
func (f *Fleet) awaitHealedHub(t *testing.T, namespace string) {
	t.Helper()
	for _, c := range f.Lab.Centers() {
		server := "https://" + net.JoinHostPort(f.address(c.Name), endpoint.APIPort)
		err := f.await(t.Context(), 2*time.Minute, "hub-"+c.Name+" is well and has every object", func(ctx context.Context) (string, error) {
			if text, code := f.statusAt(ctx, c.Name); code != 0 || strings.Contains(text, "non-voter") {
				return fmt.Sprintf("hub status exits with %d and says\n%s", code, text), nil
			}
			names, err := f.Kubectl(ctx, nil, "--context", "hub", "--server", server, "-n", namespace, "get", "configmaps", "-o", "name")
			if n := strings.Count(names, "/kept-"); err == nil && n != keptObjects {
				return fmt.Sprintf("it has %d of %d", n, keptObjects), nil
			}
			return "", err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// statusSays looks for an exit code and for words of `tripodctl hub status`.
func (f *Fleet) statusSays(center string, want int, words string) look {
	return func(ctx context.Context) (string, error) {
		if text, code := f.statusAt(ctx, center); code != want || !strings.Contains(text, words) {
			return fmt.Sprintf("hub status exits with %d and says\n%s", code, text), nil
		}
		return "", nil
	}
}

// statusAt runs `tripodctl hub status` against the member in center. The exit code is -1
// if the program did not run to its end.
func (f *Fleet) statusAt(ctx context.Context, center string) (text string, code int) {
	command := f.prepare(ctx, "tripodctl", "hub", "status", "--hub", f.address(center))
	out, err := command.CombinedOutput()
	if command.ProcessState == nil {
		return err.Error(), -1
	}
	return string(out), command.ProcessState.ExitCode()
}
