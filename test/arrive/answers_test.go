package arrive

import (
	"strings"
	"testing"
)

func (f *fleet) viewAnswersReviews(t *testing.T) {
	namespace := f.newNamespace(t)
	f.hub.does(t, "kubectl create rolebinding ann --clusterrole=edit --user=ann -n "+namespace)
	auth := "kubectl --context fleet --as ann -n " + namespace + " auth "
	f.hub.shows(t, auth+"can-i list deployments", "yes")
	f.hub.fails(t, auth+"can-i delete deployments", "read-only")
	f.hub.fails(t, auth+"can-i list deployments -A", "\nno")
	must(t, says(f.hub.does(t, auth+"whoami"), "ann"))
	if rules := f.hub.does(t, auth+"can-i --list"); !strings.Contains(rules, "deployments.apps") || strings.Contains(rules, "delete") {
		t.Errorf("want the reads of the role edit, and no write:\n%s", rules)
	}
}

func (f *fleet) contradictingRegionIsWarnedOf(t *testing.T) {
	for _, c := range []struct{ arguments, warning string }{
		{"west-a --region west --center c", "hub member hub-a is registered with data center c in region r"},
		{"west-b --region west --center south-1", "cluster south is registered with data center south-1 in region south"},
		{"west-c --region west --center south-1", ""}, // by now both regions have a center of that name
	} {
		out, err := f.hub.command(t, "tripodctl join-token "+c.arguments).CombinedOutput()
		must(t, err)
		if _, warning, warns := strings.Cut(string(out), "warning:"); warns != (c.warning != "") || !strings.Contains(warning, c.warning) {
			t.Errorf("%s: warns %q, want %q", c.arguments, warning, c.warning)
		}
	}
	f.hub.does(t, "kubectl delete clusters west-a west-b west-c --wait=false")
}
