package scenario

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	_ "embed" // velero.yaml
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"text/template"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sigv4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/machine"
)

// Each center has one S3 server, whose store has the center's name.
const (
	storeProcess = "s3"
	storePort    = "9000"
	storeBucket  = "backups"
	// archiveBucket is apart, because Velero refuses a bucket that has directories which it does not know.
	archiveBucket = "archives"
	storeFolder   = machine.HostDir + "/s3" // an object store is durable, but this server does not sync its files
	storeAccess   = "lab"
	storeSecret   = "keys-of-a-lab"
	// smallStore keeps its data in a file system of its own, which a scenario can fill.
	smallStore = "north-2"
	// storeLock lets nobody delete what is written for a day.
	storeLock = `<ObjectLockConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><ObjectLockEnabled>Enabled</ObjectLockEnabled>` +
		`<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`
)

const (
	// oadpCenter runs Velero in the namespace that OADP uses.
	oadpCenter  = "north-2"
	veleroImage = "tripod.dev/velero:dev"
)

func veleroNamespace(center string) string {
	if center == oadpCenter {
		return "openshift-adp"
	}
	return "velero"
}

//go:embed velero.yaml
var veleroManifest string

// AddVelero gives every center storage with snapshots, an S3 server and Velero, and waits until
// each Velero reaches each store. After a fault it starts again what has ended.
func (f *Fleet) AddVelero(ctx context.Context) error {
	for _, program := range []string{"velero", "velero-restore-helper", "velero-plugin-for-aws"} {
		if _, err := os.Stat(filepath.Join(f.config.BinDir, program)); err != nil {
			return fmt.Errorf("%w: `make velero` builds it", err)
		}
	}
	if err := f.AddStorage(ctx); err != nil {
		return err
	}
	if err := f.Lab.LoadImage(ctx, veleroImage, filepath.Join(f.config.BinDir, "velero-restore-helper")); err != nil {
		return err
	}
	for _, c := range f.Lab.Centers() {
		if err := f.addStore(ctx, c.Name, storeBucket); err != nil {
			return err
		}
	}
	centers, each := errgroup.WithContext(ctx)
	for _, c := range f.Lab.Centers() {
		centers.Go(func() error { return f.installVelero(each, c.Name) })
	}
	if err := centers.Wait(); err != nil {
		return err
	}
	f.tell("Velero runs in every center, and reaches every store")
	return nil
}

// addStore gives a center an S3 server with a locked bucket.
func (f *Fleet) addStore(ctx context.Context, center, bucket string) error {
	if _, err := os.Stat(filepath.Join(f.config.BinDir, "versitygw")); err != nil {
		return fmt.Errorf("%w: `make s3-server` builds it", err)
	}
	if err := f.startStore(ctx, center, storeSecret); err != nil {
		return err
	}
	return f.makeBucket(ctx, center, bucket)
}

// startStore runs a center's S3 server, unless it runs.
func (f *Fleet) startStore(ctx context.Context, center, secret string) error {
	script := "mkdir -p $0; "
	if center == smallStore {
		script += "mountpoint -q $0 || mount -t tmpfs -o size=128m store $0; "
	}
	script += "mkdir -p $0/buckets $0/versions; exec " + machine.BinDir + "/versitygw --quiet --port :" + storePort +
		" posix --versioning-dir $0/versions $0/buckets"
	return f.Lab.Start(ctx, center, machine.Process{Name: storeProcess, Argv: []string{"/bin/sh", "-ec", script, storeFolder},
		Env: []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "ROOT_ACCESS_KEY=" + storeAccess, "ROOT_SECRET_KEY=" + secret, "AWS_EC2_METADATA_DISABLED=true"}})
}

func (f *Fleet) makeBucket(ctx context.Context, center, bucket string) error {
	return f.await(ctx, time.Minute, "the store of "+center+" has a bucket with a lock", func(ctx context.Context) (string, error) {
		status, text, err := f.askStore(ctx, center, http.MethodPut, bucket, "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
		if err == nil && (status == http.StatusOK || status == http.StatusConflict) {
			status, text, err = f.askStore(ctx, center, http.MethodPut, bucket+"?object-lock=", storeLock)
		}
		if err == nil && status != http.StatusOK {
			return fmt.Sprint(status, " ", text), nil
		}
		return "", err
	})
}

// askStore sends one request to the store of a center, with the keys of its
// administrator. path begins with the bucket. header are pairs of a name and a value.
func (f *Fleet) askStore(ctx context.Context, center, method, path, body string, header ...string) (status int, answer string, _ error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+net.JoinHostPort(f.address(center), storePort)+"/"+path, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	payload, sum := fmt.Sprintf("%x", sha256.Sum256([]byte(body))), md5.Sum([]byte(body))
	header = append(header, "X-Amz-Content-Sha256", payload, "Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	keys := aws.Credentials{AccessKeyID: storeAccess, SecretAccessKey: storeSecret}
	if err := sigv4.NewSigner().SignHTTP(ctx, keys, request, payload, "s3", "us-east-1", time.Now()); err != nil {
		return 0, "", err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

func (f *Fleet) installVelero(ctx context.Context, center string) error {
	kubectl := func(input io.Reader, arguments ...string) error {
		_, err := f.Kubectl(ctx, input, append([]string{"--context", lab.DirectContext(center), "-n", veleroNamespace(center)}, arguments...)...)
		return err
	}
	if kubectl(nil, "get", "deployment/velero") != nil {
		if _, err := f.Velero(ctx, center, "install", "--crds-only"); err != nil {
			return err
		}
	}
	var manifest bytes.Buffer
	values := map[string]any{"Access": storeAccess, "Secret": storeSecret, "Bucket": storeBucket, "Port": storePort, "Stores": f.Lab.Centers(),
		"Namespace": veleroNamespace(center), "Image": veleroImage}
	if err := template.Must(template.New("velero").Parse(veleroManifest)).Execute(&manifest, values); err != nil {
		return fmt.Errorf("render Velero's manifest: %w", err)
	}
	if err := kubectl(&manifest, "apply", "--server-side", "--force-conflicts", "-f", "-"); err != nil {
		return err
	}
	if err := kubectl(nil, "wait", "backupstoragelocations", "--all", "--for=jsonpath={.status.phase}=Available", "--timeout=3m"); err != nil {
		return err
	}
	return kubectl(nil, "rollout", "status", "daemonset/node-agent", "--timeout=3m")
}

// Velero runs Velero's own command line against a center's cluster.
func (f *Fleet) Velero(ctx context.Context, center string, arguments ...string) (string, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(f.config.BinDir, "velero"),
		append([]string{"--kubecontext", lab.DirectContext(center), "--namespace", veleroNamespace(center)}, arguments...)...)
	cmd.Env = []string{"KUBECONFIG=" + f.Lab.Kubeconfig(), "HOME=" + f.Lab.Folder(""), "AWS_EC2_METADATA_DISABLED=true"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("velero %s: %w: %s", strings.Join(arguments, " "), err, out)
	}
	return string(out), nil
}
