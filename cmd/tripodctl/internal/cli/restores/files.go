package restores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/textfile"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/archive/restorejob"
)

const asOfAdvice = "If the objects were overwritten or deleted, give a time before that with --as-of"

var (
	errNoArchive       = errors.New("the store has no such archive")
	errSeveralArchives = errors.New("the store has several archives of that name")
)

// fileFlags reach an archive without the hub.
type fileFlags struct {
	storeFile, keyFile, asOf, uid string
}

func (f *fileFlags) addTo(c *cobra.Command) {
	c.Flags().StringVar(&f.storeFile, "store-file", "", "the manifest of a store's Secret, with which the hub is not needed")
	c.Flags().StringVar(&f.keyFile, "key-file", "", "the file with the archive's key, for --store-file")
	c.Flags().StringVar(&f.asOf, "as-of", "", "read the object versions of this time, and ignore later overwrites and deletions; for --store-file")
	c.Flags().StringVar(&f.uid, "uid", "", "the Dataset's UID, if --store-file has several archives of that name")
}

// readSecret returns the name and the data of a Secret's manifest.
func readSecret(text []byte) (name string, data map[string][]byte, ok bool) {
	var secret corev1.Secret
	if yaml.Unmarshal(textfile.Plain(text), &secret) != nil || secret.Kind != "Secret" { // The parser's error may quote a credential.
		return "", nil, false
	}
	data = map[string][]byte{}
	maps.Copy(data, secret.Data)
	for key, value := range secret.StringData {
		data[key] = []byte(value)
	}
	return secret.Name, data, true
}

// readJob returns a job without an archive. The key file may also be the manifest of the key's Secret.
func (f *fileFlags) readJob() (job restorejob.Job, err error) {
	if f.storeFile == "" || f.keyFile == "" {
		return job, errors.New("give both --store-file and --key-file")
	}
	if job.AsOf, err = parseOptionalTime("as-of", f.asOf); err != nil {
		return job, err
	}
	text, err := os.ReadFile(f.storeFile)
	if err != nil {
		return job, fmt.Errorf("--store-file: %w", err)
	}
	name, data, ok := readSecret(text)
	if !ok {
		return job, fmt.Errorf("--store-file %s is not the YAML or JSON manifest of one Secret", f.storeFile)
	}
	if job.Store, err = archive.ParseStore(cmp.Or(name, path.Base(f.storeFile)), data); err != nil {
		return job, err
	}
	if text, err = os.ReadFile(f.keyFile); err == nil {
		if _, data, ok := readSecret(text); ok {
			text = data["key"]
		}
		job.Key, err = archive.ParseKey(text)
	}
	if err != nil {
		return job, fmt.Errorf("--key-file: %w", err)
	}
	return job, nil
}

func openBucket(job restorejob.Job, id archive.ID) (bucket.Bucket, error) {
	store, err := bucket.Open(job.Store, id, job.Key)
	store.AsOf = job.AsOf
	return store, err
}

// storedArchive is an archive that a listing has found.
type storedArchive struct {
	archive.ID
	Bytes     int64     `json:"bytes"`
	LastWrite time.Time `json:"lastWrite"`
	Driver    string    `json:"driver,omitempty"`
	Image     string    `json:"image,omitempty"`
	// Error says why the description is unreadable.
	Error string `json:"error,omitempty"`

	description archive.Description
}

// discover finds the archives whose directories start with the non-empty fields of within.
func discover(ctx context.Context, job restorejob.Job, within archive.ID) (found []*storedArchive, _ error) {
	directory, err := openBucket(job, within)
	if err != nil {
		return nil, err
	}
	objects, err := directory.List(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, object := range objects { // They are sorted, so those of one archive are adjacent.
		parts := strings.SplitN(path.Join(within.Path(), object.Name), "/", 4)
		if len(parts) < 4 {
			continue
		}
		if id := (archive.ID{Namespace: parts[0], Dataset: parts[1], UID: parts[2]}); len(found) == 0 || found[len(found)-1].ID != id {
			found = append(found, &storedArchive{ID: id})
		}
		a := found[len(found)-1]
		if a.Bytes += object.Size; object.Modified.After(a.LastWrite) {
			a.LastWrite = object.Modified
		}
	}
	for _, a := range found {
		store, err := openBucket(job, a.ID)
		if err == nil {
			err = store.GetJSON(ctx, archive.DescriptionFile, &a.description)
		}
		if a.Driver, a.Image = a.description.Driver, a.description.Image; err != nil {
			a.Error = err.Error()
		}
	}
	return found, nil
}

// describe returns the job and the description of exactly one archive.
func (f *fileFlags) describe(ctx context.Context, dataset client.ObjectKey) (job restorejob.Job, description archive.Description, err error) {
	if job, err = f.readJob(); err != nil {
		return job, description, err
	}
	found, err := discover(ctx, job, archive.ID{Namespace: dataset.Namespace, Dataset: dataset.Name, UID: f.uid})
	switch {
	case err != nil:
		return job, description, err
	case len(found) == 0:
		return job, description, fmt.Errorf("%w as %s. Run `tripodctl restore archives` to list its archives. %s", errNoArchive, dataset, asOfAdvice)
	case len(found) > 1:
		var choices []string
		for _, a := range found {
			choices = append(choices, fmt.Sprintf("--uid %s (last written at %s)", output.OneLine(a.UID), a.LastWrite.UTC().Format(time.RFC3339)))
		}
		return job, description, fmt.Errorf("%w, because the Dataset was re-created. Add %s", errSeveralArchives, strings.Join(choices, " or "))
	case found[0].Error != "":
		return job, description, fmt.Errorf("%s. Check --key-file. %s", found[0].Error, asOfAdvice)
	}
	job.Archive = found[0].ID
	return job, found[0].description, nil
}

// direct reaches the cluster of --context without the hub.
func direct(cmd *cobra.Command, conn *hubconn.Connection) (restore.Cluster, error) {
	config, err := conn.ClusterConfig()
	if err != nil {
		return restore.Cluster{}, err
	}
	config.Timeout = 15 * time.Second
	name, _ := cmd.Flags().GetString("context") // ClusterConfig has required it.
	return restore.Connect(name, config)
}

func (f *sourceFlags) openFiles(cmd *cobra.Command, dataset client.ObjectKey) (_ *source, err error) {
	s := &source{direct: true, plan: restore.Plan{Namespace: dataset.Namespace}}
	if s.cluster, err = direct(cmd, f.conn); err != nil {
		return nil, err
	}
	var description archive.Description
	if s.plan.Job, description, err = f.describe(cmd.Context(), dataset); err != nil {
		return nil, err
	}
	if s.plan.Original, err = restore.ParseOriginal(description); err != nil {
		return nil, err
	}
	// The nodes and the storage of this cluster have nothing to do with the original's.
	s.plan.Original.NodeSelector, s.plan.Original.Tolerations, s.plan.Original.StorageClass = nil, nil, ""
	return s, nil
}

// ensureNamespace creates the namespace in an empty cluster. Nothing deletes it, because the user may add the application to it.
func ensureNamespace(ctx context.Context, cluster restore.Cluster, name string) error {
	if err := cluster.Get(ctx, client.ObjectKey{Name: name}, &corev1.Namespace{}); !apierrors.IsNotFound(err) {
		return nil // Any other error recurs in the next request, which a user without access to namespaces may be allowed.
	}
	err := cluster.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}})
	if err == nil { // Kubernetes refuses pods until then.
		err = wait.PollUntilContextTimeout(ctx, 200*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
			return cluster.Get(ctx, client.ObjectKey{Namespace: name, Name: "default"}, &corev1.ServiceAccount{}) == nil, nil
		})
	}
	if err != nil {
		return fmt.Errorf("cannot create namespace %s with its default ServiceAccount in cluster %s: %w", name, cluster.Name, err)
	}
	return nil
}

func newArchivesCommand() *cobra.Command {
	var f fileFlags
	var format string
	c := &cobra.Command{
		Use: "archives --store-file FILE --key-file FILE", Short: "List the archives in a store, without the hub", Args: cobra.NoArgs,
		Example: "  tripodctl restore archives --store-file south.yaml --key-file archive.key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			job, err := f.readJob()
			if err != nil {
				return err
			}
			found, err := discover(cmd.Context(), job, archive.ID{})
			switch {
			case err != nil:
				return err
			case len(found) == 0:
				return fmt.Errorf("the store %s has no archives. Check the key prefix of its Secret. %s", job.Store.Name, asOfAdvice)
			case format == "json":
				return output.JSON(cmd.OutOrStdout(), found)
			}
			var rows [][]string
			for _, a := range found {
				rows = append(rows, []string{a.Namespace + "/" + a.Dataset, a.UID, a.Driver, humanize.IBytes(uint64(a.Bytes)), a.LastWrite.UTC().Format(time.RFC3339),
					cmp.Or(a.Error, a.Image)})
			}
			return output.Table(cmd.OutOrStdout(), []string{"DATASET", "UID", "DRIVER", "SIZE", "LAST WRITE", "IMAGE"}, output.PlainRows(rows))
		},
	}
	f.addTo(c)
	output.Flag(c, &format, "table", "json")
	return c
}

func newManifestsCommand() *cobra.Command {
	var f fileFlags
	c := &cobra.Command{
		Use: "manifests NAMESPACE/DATASET --store-file FILE --key-file FILE", Args: cobra.ExactArgs(1),
		Short:   "Print the archived manifests of a database, including its passwords",
		Example: "  tripodctl restore manifests pay/ledger-db --store-file south.yaml --key-file archive.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			dataset, err := parseName(args[0])
			if err != nil {
				return err
			}
			_, description, err := f.describe(cmd.Context(), dataset)
			if err == nil {
				_, err = fmt.Fprint(cmd.OutOrStdout(), description.Manifests)
			}
			return err
		},
	}
	f.addTo(c)
	return c
}
