package catalog

import (
	"context"
	"fmt"
	"strings"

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
		return "", fmt.Errorf("dataset %s: credentials: %w", set.Key(), err)
	case data == nil:
		return "", fmt.Errorf("dataset %s: Secret %s/%s is missing or empty in %s: place it there, or name another by the member's parameter credentialsSecret",
			set.Key(), set.Namespace, name, set.Cluster)
	case password == "":
		return "", fmt.Errorf("dataset %s: Secret %s/%s has no key %q", set.Key(), set.Namespace, name, key)
	}
	return password, nil
}
