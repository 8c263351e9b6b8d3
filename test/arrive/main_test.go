// Package arrive compares the way through hub and placement with the direct way into a
// cluster. DESIGN.md has the commands.
package arrive

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/hubprocess"
)

var (
	folder   = flag.String("folder", "", "folder of manifests for TestFolder")
	releases = flag.String("releases", "", "folder of rendered charts for TestReleases")
	gitops   = flag.Bool("gitops", false, "also ask Flux, kstatus and Argo CD, which `make test-charts` builds")
	kept     = flag.String("fleet", "", "folder with the kubeconfigs of a fleet that TestKeepFleet runs")
	patience = flag.Duration("patience", 2*time.Minute, "how long each wait may take; the machine may be busy")
)

// closing is printed after all that the tests print.
var closing string

func TestMain(m *testing.M) {
	log.SetLogger(logr.Discard())
	code := m.Run()
	fmt.Print(closing)
	os.Exit(code)
}

// TestArrive plays the project's own manifests on one fleet.
func TestArrive(t *testing.T) {
	f := openFleet(t, bookkeepers+workloadControllers)
	t.Run("region", f.contradictingRegionIsWarnedOf)
	f.north.runKubelet(t)
	f.south.runKubelet(t)
	tests := map[string]func(*testing.T){
		"manifests":         f.ownManifestsArrive,
		"view":              f.viewAnswersReviews,
		"release":           f.ownReleaseArrives,
		"prune":             f.pruningReachesClusters,
		"namespace labels":  f.namespaceLabelsArrive,
		"Deployment":        f.rollout("Deployment", "Duplicate", "replicas: 2"),
		"StatefulSet":       f.rollout("StatefulSet", "Duplicate", "replicas: 2", "podManagementPolicy: Parallel"),
		"deadline":          f.rolloutFailsInOneCluster,
		"Jobs":              f.jobsEnd,
		"Helm watcher":      f.helmWaits("watcher"),
		"Flux":              f.flux,
		"staged Argo CD":    f.stagedArgoCD,
		"missing ConfigMap": f.missingConfigMapIsNamed,
		"missing right":     f.missingRightIsNamed,
		"Services":          f.servicesFollowTheActiveCluster,
		"staged Helm":       f.stagedHelmUpgrade,
	}
	if exhaustive.Enabled() {
		maps.Copy(tests, map[string]func(*testing.T){
			"divided Deployment": f.rollout("Deployment", "Divide", "replicas: 4"),
			"DaemonSet":          f.rollout("DaemonSet", "Duplicate"),
			"Helm legacy":        f.helmWaits("legacy"),
			"staged manually":    f.manualReleaseAndRollback,
			"quota":              f.quotaStopsARollout,
			"partition":          f.partitionIsHealthy,
			"budget":             f.dividedBudgetIsNoticed,
		})
	}
	together(t, tests)
}

func TestFolder(t *testing.T) {
	if *folder == "" {
		t.Skip("run `make test-manifests`")
	}
	files, results := filesOf(t, *folder), newTally()
	// A difference fails the test after the servers have ended, so that their logs do not bury the report.
	t.Cleanup(func() { closing = results.report(t) })
	fmt.Fprintln(os.Stderr, "starting a hub and two clusters for", len(files), "files")
	openFleet(t, bookkeepers).tryFiles(t, files, results)
}

// together runs subtests at once, however few processors there are: they mostly wait.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	var group sync.WaitGroup
	for name, test := range tests {
		group.Go(func() { t.Run(name, test) })
	}
	group.Wait()
}

func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	hubprocess.Eventually(t, *patience, what, func(context.Context) error { return check() })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// says is an error unless the text has all the parts.
func says(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q is not in:\n%s", part, text)
		}
	}
	return nil
}
