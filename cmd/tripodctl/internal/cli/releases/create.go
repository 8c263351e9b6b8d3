package releases

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/textfile"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/revision"
)

// maxFileBytes limits the manifests, reports and keys that the commands read.
const maxFileBytes = 64 << 20

type creator struct {
	follower
	file, namespace string
	wait, dryRun    bool
}

func newCreateCommand(conn *hubconn.Connection) *cobra.Command {
	var o creator
	c := &cobra.Command{
		Use:   "create -f FILE",
		Short: "Create a release order, and wait for its result",
		Long: `Create a release order, and wait for its result.

The file holds one ReleaseOrder. An application without a revision gets the revision that matches
its placement's current objects. Use metadata.generateName to reuse the file for each release.

` + exitCodesHelp,
		Example: "  tripodctl release create -f order.yaml --dry-run\n  tripodctl release create -f order.yaml",
		Args:    cobra.NoArgs,
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, _ []string) error {
			order, err := o.create(cmd, conn)
			switch {
			case err != nil:
				return err
			case o.dryRun:
				fmt.Fprintf(o.progress(cmd), "release order %s passed validation (dry run)\n", nameOf(order))
			default:
				fmt.Fprintf(o.progress(cmd), "release order %s created\n", nameOf(order))
				if o.wait {
					return o.follow(cmd, api, order)
				}
			}
			return printOrder(cmd.OutOrStdout(), o.format, order)
		}),
	}
	c.Flags().StringVarP(&o.file, "filename", "f", "", "the file with the ReleaseOrder, or - for standard input")
	c.Flags().StringVarP(&o.namespace, "namespace", "n", "", "namespace of the release order, if the file has none")
	c.Flags().BoolVar(&o.wait, "wait", true, "print the progress until the order finishes")
	c.Flags().BoolVar(&o.dryRun, "dry-run", false, "validate and authorize the order without creating it")
	_ = c.MarkFlagRequired("filename") // This fails only for an undefined flag.
	o.addFlags(c)
	return c
}

// create uses the Kubernetes API, which accepts labels and generated names, and returns the warnings of admission.
func (o *creator) create(cmd *cobra.Command, conn *hubconn.Connection) (*v1alpha1.ReleaseOrder, error) {
	text, err := readFile(cmd, o.file)
	if err != nil {
		return nil, err
	}
	order, err := decodeOrder(text)
	if err != nil {
		return nil, fmt.Errorf("file %s must contain exactly one valid ReleaseOrder (%.300w)", o.file, err)
	}
	if order.Namespace = cmp.Or(order.Namespace, o.namespace, metav1.NamespaceDefault); o.namespace != "" && order.Namespace != o.namespace {
		return nil, fmt.Errorf("file %s has the namespace %q, but --namespace is %q. Remove one of them", o.file, order.Namespace, o.namespace)
	}
	objects, err := conn.ClientWithWarnings(cmd.ErrOrStderr())
	if err != nil {
		return nil, err
	}
	if err := fillRevisions(cmd.Context(), objects, order); err != nil {
		return nil, err
	}
	var options []client.CreateOption
	if o.dryRun {
		options = append(options, client.DryRunAll)
	}
	if err = objects.Create(cmd.Context(), order, options...); apierrors.IsAlreadyExists(err) {
		return nil, fmt.Errorf("release order %s already exists. Choose another name, or follow it with `tripodctl release watch %[1]s`", nameOf(order))
	}
	return order, err
}

// fillRevisions sets each missing revision to the one that holds its Placement's current templates.
func fillRevisions(ctx context.Context, objects client.Client, order *v1alpha1.ReleaseOrder) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(32)
	for i, app := range order.Spec.Applications {
		if app.Revision != 0 {
			continue
		}
		group.Go(func() error {
			p := &staged{api: objects, key: releaseorder.PlacementOf(order, app)}
			if err := p.read(ctx); err != nil {
				return err
			}
			if p.Spec.Release == nil {
				return releaseorder.CheckPlacement(order, app, p.Placement)
			}
			if err := p.awaitLatest(ctx); err != nil {
				return err
			}
			if released := p.released(); released.Reason == revision.ReasonReleaseBlocked { // The latest revision may be outdated.
				return fmt.Errorf("placement %s: %s", p.key, released.Message)
			}
			order.Spec.Applications[i].Revision = p.Status.Release.LatestRevision
			return nil
		})
	}
	return group.Wait()
}

func decodeOrder(text []byte) (order *v1alpha1.ReleaseOrder, _ error) {
	documents := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text)))
	for {
		document, err := documents.Read()
		var kind *metav1.TypeMeta
		switch err = cmp.Or(err, yaml.Unmarshal(document, &kind)); {
		case errors.Is(err, io.EOF) && order == nil:
			return nil, errors.New("it has no objects")
		case errors.Is(err, io.EOF):
			return order, nil
		case err != nil:
			return nil, err
		case kind == nil: // The document has only comments.
		case order != nil:
			return nil, errors.New("it has several objects")
		case kind.GroupVersionKind() != v1alpha1.GroupVersion.WithKind("ReleaseOrder"):
			return nil, fmt.Errorf("it has an object with the kind %q and the apiVersion %q", kind.Kind, kind.APIVersion)
		default:
			if err := yaml.UnmarshalStrict(document, &order); err != nil {
				return nil, err
			}
		}
	}
}

// readFile reads a text file, or standard input for "-".
func readFile(cmd *cobra.Command, name string) ([]byte, error) {
	input := cmd.InOrStdin()
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		input = file
	}
	text, err := io.ReadAll(io.LimitReader(input, maxFileBytes+1))
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("file %s is larger than the limit of %d MiB", name, maxFileBytes>>20)
	}
	return textfile.Plain(text), err
}
