package scenario

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/lab"
)

// S58: the last good backup was taken by a release that left its expiry to Velero, and expires. It
// stays in its store and in every cluster, until a newer backup is good. Then Velero deletes it.
func TestS58TheLastGoodBackupOutlivesItsExpiry(t *testing.T) {
	f := fleet(t)
	p, began := deployPapers(t, f), time.Now()
	noError(t, p.Protect(t.Context(), remoteCenter, "absent"))
	last := p.backup(t, remoteCenter, began, v1alpha1.BackupGood)
	says(t, must(t)(p.inVelero(t.Context(), papersHome, "get", "backups.velero.io/"+last.Name, "-o", "jsonpath={.spec.ttl}")), "876000h")

	// The agents look once a minute.
	p.expireAsLegacy(t, last.Name, time.Now().Add(80*time.Second))
	_, err := p.AwaitPolicy(t.Context(), "the backup is retained", func(policy *v1alpha1.BackupPolicy) bool {
		return !slices.ContainsFunc(policy.Status.Backups, func(b v1alpha1.Backup) bool { return strings.Contains(b.Message, "retained") })
	})
	noError(t, err)
	noError(t, f.Throughout(t.Context(), 25*time.Second, "two garbage collections leave the backup alone", func(ctx context.Context) (string, error) {
		places, err := p.placesOf(ctx, last)
		if len(places) != len(f.Lab.Centers())+1 {
			return fmt.Sprint("it is only in ", places), err
		}
		return "", err
	}))
	says(t, must(t)(f.Tripodctl(t.Context(), "backups", p.Name())), last.Name, "no newer verified backup")
	says(t, must(t)(f.atHub(t, "-n", p.Namespace, "get", "events")), "BackupRetained")

	newer := p.backup(t, remoteCenter, p.backUp(t), v1alpha1.BackupGood)
	noError(t, f.awaitEvery(t.Context(), 3*time.Second, backupWithin, "the expired backup is deleted", func(ctx context.Context) (string, error) {
		places, err := p.placesOf(ctx, last)
		return strings.Join(places, ", "), err
	}))
	if places, err := p.placesOf(t.Context(), newer); err != nil || len(places) != len(f.Lab.Centers())+1 {
		t.Errorf("the newer backup is only in %v (%v)", places, err)
	}
}

func (p Papers) inVelero(ctx context.Context, center string, arguments ...string) (string, error) {
	return p.Kubectl(ctx, nil, append([]string{"--context", lab.DirectContext(center), "-n", veleroNamespace(center)}, arguments...)...)
}

// expireAsLegacy makes the policy's only backup look like one of release 7db1377 that expires at a time.
func (p Papers) expireAsLegacy(t *testing.T, name string, at time.Time) {
	t.Helper()
	expiry := at.UTC().Format(time.RFC3339)
	for _, c := range p.Lab.Centers() {
		must(t)(p.inVelero(t.Context(), c.Name, "wait", "backups.velero.io/"+name, "--for=create", "--timeout=1m"))
		must(t)(p.inVelero(t.Context(), c.Name, "patch", "backups.velero.io/"+name, "--type=merge", "-p",
			fmt.Sprintf(`{"metadata":{"annotations":{"tripod.dev/expires-at":null}},"status":{"expiration":%q}}`, expiry)))
	}
	must(t)(p.atHub(t, "-n", p.Namespace, "patch", "backuppolicy/"+papers, "--subresource=status", "--type=json", "-p",
		fmt.Sprintf(`[{"op":"test","path":"/status/backups/0/name","value":%q},{"op":"replace","path":"/status/backups/0/expiresAt","value":%q}]`, name, expiry)))
}

// placesOf lists the clusters that have a backup's object, and the store if it has the backup's files.
func (p Papers) placesOf(ctx context.Context, b v1alpha1.Backup) (places []string, _ error) {
	for _, c := range p.Lab.Centers() {
		found, err := p.inVelero(ctx, c.Name, "get", "backups.velero.io/"+b.Name, "--ignore-not-found", "-o", "name")
		if err != nil {
			return nil, err
		}
		if found != "" {
			places = append(places, "cluster "+c.Name)
		}
	}
	status, _, err := p.askStore(ctx, b.Store, http.MethodGet, storeBucket+"/backups/"+b.Name+"/velero-backup.json", "")
	if status == http.StatusOK {
		places = append(places, "store "+b.Store)
	}
	return places, err
}
