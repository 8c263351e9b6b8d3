package login

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/internal/durable"
)

// refreshFile points the unpinned contexts at a member that answers. It replaces the file atomically, so a
// concurrent kubectl sees the old or the new file.
func (k kubeconfig) refreshFile(ctx context.Context, out io.Writer) error {
	config, err := clientcmd.LoadFromFile(k.refresh)
	if err != nil {
		return fmt.Errorf("cannot read the kubeconfig: %w", err)
	}
	found := map[string]target{} // each hub is asked once
	all, changed, err := repoint(config, func(members []hubconn.Member) (target, error) {
		key := strings.Join(hubconn.Addresses(members), ",")
		if known, ok := found[key]; ok {
			return known, nil
		}
		server, err := hubconn.FirstMember(ctx, hubconn.Addresses(members))
		if err != nil {
			return target{}, err
		}
		found[key] = target{server: server, unnamed: len(withoutServerNames(ctx, members, authorityOf(config, members))) > 0}
		return found[key], nil
	})
	switch {
	case err != nil:
		return err
	case all == 0:
		return fmt.Errorf("kubeconfig %s cannot be refreshed, because it does not list the hub members. Re-create it with tripodctl kubeconfig", k.refresh)
	case changed == 0:
		fmt.Fprintf(out, "kubeconfig %s already points to a reachable hub member\n", k.refresh)
		return nil
	}
	text, err := clientcmd.Write(*config)
	if err != nil {
		return fmt.Errorf("cannot encode the kubeconfig: %w", err)
	}
	if err := durable.WriteConcurrently(k.refresh, text); err != nil {
		return fmt.Errorf("cannot replace the kubeconfig: %w", err)
	}
	fmt.Fprintf(out, "kubeconfig %s now points to a reachable hub member: %d contexts changed\n", k.refresh, changed)
	return nil
}

// authorityOf returns the CA that a kubeconfig trusts for a hub.
func authorityOf(config *clientcmdapi.Config, members []hubconn.Member) []byte {
	for _, cluster := range config.Clusters {
		if slices.Equal(hubconn.MembersOf(cluster), members) {
			return cluster.CertificateAuthorityData
		}
	}
	return nil
}
