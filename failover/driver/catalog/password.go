package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Password reads a key of a copy's credentials Secret as its guard does: without the line's end.
func Password(ctx context.Context, secrets Secrets, set driver.Dataset, key string) (string, error) {
	name := v1alpha1.CredentialsSecretOf(set.Name, set.Parameters)
	data, err := secrets.Secret(ctx, set.Namespace, name)
	password := strings.TrimRight(string(data[key]), "\r\n")
	switch {
	case err != nil:
		return "", fmt.Errorf("dataset %s: cannot read the database credentials: %w", set.Key(), err)
	case data == nil:
		return "", fmt.Errorf(
			"dataset %s: the database credentials Secret %s/%s is missing or empty in cluster %s. Create it there, "+
				"or name another Secret in the parameter credentialsSecret of that cluster's entry in spec.members",
			set.Key(), set.Namespace, name, set.Cluster)
	case password == "":
		return "", fmt.Errorf("dataset %s: the database credentials Secret %s/%s has no key %q", set.Key(), set.Namespace, name, key)
	}
	return password, nil
}

// passwordsKept is how many values of one key of a Secret are tried.
const passwordsKept = 3

// RecentPasswords remembers the values that this process has seen in credentials Secrets. A new
// Secret reaches the agent before it reaches the database. The zero value is ready, and it is safe
// for concurrent use.
type RecentPasswords struct {
	mu   sync.Mutex
	seen map[string][]string
}

// Read returns the values of a key to try in turn, the present one first.
func (r *RecentPasswords) Read(ctx context.Context, secrets Secrets, set driver.Dataset, key string) ([]string, error) {
	present, err := Password(ctx, secrets, set, key)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seen == nil {
		r.seen = map[string][]string{}
	}
	name := set.Key() + "/" + key
	earlier := slices.DeleteFunc(slices.Clone(r.seen[name]), func(p string) bool { return p == present })
	r.seen[name] = append([]string{present}, earlier[:min(len(earlier), passwordsKept-1)]...)
	return r.seen[name], nil
}

// RefusesPassword continues a sentence about a database that refuses the password under key.
func RefusesPassword(set driver.Dataset, key string) string {
	return fmt.Sprintf("rejects the %s in Secret %s/%s in cluster %s: give that Secret the same values in every cluster",
		key, set.Namespace, v1alpha1.CredentialsSecretOf(set.Name, set.Parameters), set.Cluster)
}
