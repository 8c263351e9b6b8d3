package protection

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
)

// archivePlan is what --archive adds to the steps of protect.
type archivePlan struct {
	hub    client.Client
	policy *v1alpha1.BackupPolicy
	// exists is true if the hub already has the policy.
	exists bool
}

// planArchive checks the stores' Secrets, and changes nothing. The application has the database's name.
func planArchive(ctx context.Context, hub client.Client, application client.ObjectKey, stores []string) (*archivePlan, error) {
	if len(stores) < 2 || len(stores) > 4 || sets.New(stores...).Len() != len(stores) {
		return nil, errors.New("--archive takes the names of two to four different Secrets, each of which describes a store. See docs/archiving.md")
	}
	for _, name := range stores {
		var secret corev1.Secret
		if err := hub.Get(ctx, client.ObjectKey{Namespace: application.Namespace, Name: name}, &secret); err != nil {
			return nil, fmt.Errorf("cannot read the store's Secret %s/%s in the hub: %w. docs/archiving.md shows how to create it", application.Namespace, name, err)
		}
		if _, err := archive.ParseStore(name, secret.Data); err != nil {
			return nil, err
		}
	}
	var policies v1alpha1.BackupPolicyList
	if err := hub.List(ctx, &policies, client.InNamespace(application.Namespace)); err != nil {
		return nil, fmt.Errorf("cannot list the backup policies: %w", err)
	}
	i := slices.IndexFunc(policies.Items, func(p v1alpha1.BackupPolicy) bool { return p.IsContinuous() && p.Spec.Application == application.Name })
	if i >= 0 {
		existing := &policies.Items[i]
		if !sets.New(existing.Spec.Stores...).Equal(sets.New(stores...)) {
			return nil, fmt.Errorf("BackupPolicy %s already archives to %s. To change its stores, run `kubectl --context hub -n %s edit bpol %[1]s`",
				existing.Name, strings.Join(existing.Spec.Stores, ", "), existing.Namespace)
		}
		return &archivePlan{hub: hub, policy: existing, exists: true}, nil
	}
	policy := &v1alpha1.BackupPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: application.Namespace, Name: application.Name + "-archive"},
		Spec: v1alpha1.BackupPolicySpec{Application: application.Name, Stores: stores,
			Continuous: &v1alpha1.ContinuousArchiving{KeySecret: application.Name + "-archive-key"},
			Schedules:  []v1alpha1.BackupSchedule{{Cron: "0 2 * * *", KeepHours: 336}}}}
	if err := hub.Create(ctx, policy.DeepCopy(), client.DryRunAll, client.FieldValidation(metav1.FieldValidationStrict)); err != nil {
		return nil, fmt.Errorf("the hub would refuse BackupPolicy %s: %w", policy.Name, err)
	}
	return &archivePlan{hub: hub, policy: policy}, nil
}

func (p *archivePlan) keySecret() client.ObjectKey {
	return client.ObjectKey{Namespace: p.policy.Namespace, Name: p.policy.Spec.Continuous.KeySecret}
}

func (p *archivePlan) addSteps(s *procedure.Steps) {
	if !p.exists || p.policy.Status.PublicKey == "" { // A new key could not read an existing archive.
		s.Add(func(ctx context.Context) error { return createKey(ctx, p.hub, p.keySecret()) },
			"create the archive's encryption key in Secret %s, unless that Secret exists", p.keySecret().Name)
	}
	if !p.exists {
		s.Add(func(ctx context.Context) error { return p.hub.Create(ctx, p.policy) },
			"create BackupPolicy %s, which archives to %s. Tripod then restarts the replicas one by one to add the archiver, with one switchover",
			p.policy.Name, strings.Join(p.policy.Spec.Stores, " and "))
	}
	s.Note("The archive cannot be restored without its key. Keep a copy outside the hub and the clusters: tripodctl archive-key %s > archive.key", p.keySecret())
	s.Note("`tripodctl backups %s/%s` shows what can be restored.", p.policy.Namespace, p.policy.Spec.Application)
}

// printManifest omits the key, because the manifests may go to Git.
func (p *archivePlan) printManifest(out io.Writer) error {
	text, err := yaml.Marshal(map[string]any{"apiVersion": v1alpha1.GroupVersion.String(), "kind": "BackupPolicy",
		"metadata": map[string]string{"namespace": p.policy.Namespace, "name": p.policy.Name}, "spec": p.policy.Spec})
	if err == nil {
		_, err = fmt.Fprintf(out, "---\n# To create the key: tripodctl archive-key %s --create\n%s", p.keySecret(), text)
	}
	return err
}

// createKey never replaces a Secret, because an archive may depend on it.
func createKey(ctx context.Context, hub client.Client, name client.ObjectKey) error {
	key, err := archive.NewKey()
	if err != nil {
		return err
	}
	err = hub.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name}, Immutable: new(true),
		Data: map[string][]byte{archive.KeyField: []byte(key)}})
	if apierrors.IsAlreadyExists(err) {
		_, err = readKey(ctx, hub, name)
	} else if err != nil {
		err = fmt.Errorf("cannot create Secret %s: %w", name, err)
	}
	return err
}

func readKey(ctx context.Context, hub client.Client, name client.ObjectKey) (archive.Key, error) {
	var secret corev1.Secret
	if err := hub.Get(ctx, name, &secret); apierrors.IsNotFound(err) {
		return "", fmt.Errorf("the hub has no Secret %s. Check the BackupPolicy's spec.continuous.keySecret, or pass --create to generate a new key", name)
	} else if err != nil {
		return "", fmt.Errorf("cannot read Secret %s: %w", name, err)
	}
	key, err := archive.ParseKey(secret.Data[archive.KeyField])
	if err != nil {
		return "", fmt.Errorf("the key %q of Secret %s is invalid: %w", archive.KeyField, name, err)
	}
	return key, nil
}

func NewArchiveKeyCommand(conn *hubconn.Connection) *cobra.Command {
	var create bool
	c := &cobra.Command{
		Use:   "archive-key NAMESPACE/SECRET",
		Short: "Print the key that encrypts a continuous archive, or create one",
		Long: `Print the key that encrypts a continuous archive, or create one.

The Secret is the spec.continuous.keySecret of a BackupPolicy. Keep the printed key outside the hub
and the clusters, because the archive cannot be restored without it.`,
		Example: "  tripodctl archive-key pay/ledger-archive-key --create > archive.key",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var name client.ObjectKey
			if name.Namespace, name.Name, _ = strings.Cut(args[0], "/"); name.Namespace == "" || name.Name == "" {
				return fmt.Errorf("the argument %q does not have the form NAMESPACE/SECRET", args[0])
			}
			config, err := conn.SingleMemberConfig(cmd.Context())
			if err != nil {
				return err
			}
			hub, err := procedure.NewClient(config)
			if err == nil && create {
				err = createKey(cmd.Context(), hub, name)
			}
			if err != nil {
				return err
			}
			key, err := readKey(cmd.Context(), hub, name)
			if err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "# Secret: %s\n# public key: %s\n%s\n", name, key.Recipient(), string(key))
			}
			return err
		},
	}
	c.Flags().BoolVar(&create, "create", false, "generate the key if the Secret does not exist")
	return c
}
