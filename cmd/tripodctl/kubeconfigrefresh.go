package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/internal/durable"
)

// mend has the plain contexts of a kubeconfig lead to a member that answers now.
// The file is replaced as a whole, so that a kubectl that reads it meanwhile sees
// the old or the new one.
func (k kubeconfig) mend(ctx context.Context, out io.Writer) error {
	config, err := clientcmd.LoadFromFile(k.refresh)
	if err != nil {
		return fmt.Errorf("read the kubeconfig: %w", err)
	}
	found := map[string]whereabouts{} // each hub is asked once
	all, changed, err := lead(config, func(members []fleetMember) (whereabouts, error) {
		key := strings.Join(addresses(members), ",")
		if known, ok := found[key]; ok {
			return known, nil
		}
		server, err := firstMember(ctx, addresses(members))
		if err != nil {
			return whereabouts{}, err
		}
		found[key] = whereabouts{server: server, unnamed: len(unnamedPlaces(ctx, members, authorityOf(config, members))) > 0}
		return found[key], nil
	})
	switch {
	case err != nil:
		return err
	case all == 0:
		return fmt.Errorf("%s does not say which members the hub has: make it anew with tripodctl kubeconfig", k.refresh)
	case changed == 0:
		fmt.Fprintf(out, "%s leads to a member that answers\n", k.refresh)
		return nil
	}
	text, err := clientcmd.Write(*config)
	if err != nil {
		return fmt.Errorf("encode the kubeconfig: %w", err)
	}
	if err := durable.WriteConcurrently(k.refresh, text); err != nil {
		return fmt.Errorf("replace the kubeconfig: %w", err)
	}
	fmt.Fprintf(out, "%s leads to a member that answers: %d contexts changed\n", k.refresh, changed)
	return nil
}

// authorityOf is the CA by which a kubeconfig knows a hub.
func authorityOf(config *clientcmdapi.Config, members []fleetMember) []byte {
	for _, cluster := range config.Clusters {
		if slices.Equal(extended(cluster), members) {
			return cluster.CertificateAuthorityData
		}
	}
	return nil
}
