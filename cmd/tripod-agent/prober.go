package main

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

func newProberCommand() *cobra.Command {
	probes := &prober.Server{Timeout: 5 * time.Second, Passwords: prober.PasswordDirectory}
	command := &cobra.Command{
		Use: "prober", Short: "Run network probes for the hub, which starts this command in prober pods", Args: cobra.NoArgs, Hidden: true,
		RunE: func(*cobra.Command, []string) error {
			if len(probes.HubKey) != ed25519.PublicKeySize || probes.PodUID == "" {
				return errors.New("the prober needs --pod-uid, and an Ed25519 public key as --hub-key")
			}
			mux := http.NewServeMux()
			mux.Handle("GET "+prober.Path, probes)
			server := http.Server{Addr: fmt.Sprint(":", prober.Port), Handler: mux, ReadTimeout: 30 * time.Second}
			return server.ListenAndServe() // The prober has no state, so a signal may end it at any time.
		},
	}
	command.Flags().BytesHexVar((*[]byte)(&probes.HubKey), "hub-key", nil, "public key that verifies the hub's requests")
	command.Flags().StringVar((*string)(&probes.PodUID), "pod-uid", "", "UID of this pod")
	return command
}
