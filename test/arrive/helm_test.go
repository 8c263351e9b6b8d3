package arrive

import "testing"

// helmWaits installs and upgrades a chart with a hook, with one of Helm's waiters.
func (f *fleet) helmWaits(strategy string) func(*testing.T) {
	return func(t *testing.T) {
		namespace := f.newNamespace(t)
		shop := " shop testdata/shop -n " + namespace
		rendered := file(t, f.hub.does(t, "helm template"+shop))
		f.hub.applies(t, namespace, f.hub.does(t, "tripodctl placement-for all --cluster north --cluster south -n "+namespace+" -f "+rendered))
		shop += " --wait=" + strategy

		install := f.hub.waits(t, "helm install"+shop)
		f.jobHalfway(t, namespace, "migrate")
		f.hub.fails(t, "kubectl get deployment web -n "+namespace, "not found")
		f.south.pulls(namespace, "migrate")
		f.halfway(t, namespace, "first")
		install.stillWaits(t)
		f.south.pulls(namespace, "first")
		must(t, <-install.ended)

		// The legacy waiter looks every two seconds. Only its giving up shows that it has looked.
		f.north.pulls(namespace, "second")
		f.hub.fails(t, "helm upgrade --no-hooks --set image=second --timeout=5s"+shop, "deadline exceeded")
		f.south.pulls(namespace, "second")
		must(t, <-f.hub.waits(t, "helm upgrade --no-hooks --set image=second"+shop).ended)

		// The hook's first run, which succeeded, must not count for its second.
		f.north.pulls(namespace, brokenImage)
		f.south.pulls(namespace, brokenImage)
		why := map[string]string{"watcher": "Job Failed", "legacy": "BackoffLimitExceeded"}[strategy]
		f.hub.fails(t, "helm upgrade --set hook=broken --timeout="+patience.String()+shop, "pre-upgrade hooks failed", why)
	}
}
