// Package imagecheck answers the hub's questions about images from inside a cluster, with that cluster's DNS, network
// and pull secrets. It contacts only the hosts that a request lists. The hub verifies signatures itself.
package imagecheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"golang.org/x/sync/singleflight"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/internal/readiness/images"
)

const maxRequestBytes = 4 << 20

// Checker serves images.CheckPath. It is safe for concurrent use.
type Checker struct {
	cluster     kubernetes.Interface
	puller      *puller
	quota       *quota
	nodeList    *cache.Expiring
	nodeListing singleflight.Group
}

// New returns a Checker that sends no request until the hub asks.
func New(cluster kubernetes.Interface, log *slog.Logger) *Checker {
	return &Checker{cluster: cluster, puller: newPuller(cluster, log), quota: newQuota(), nodeList: cache.NewExpiring()}
}

// Run pulls images ahead until ctx ends.
func (c *Checker) Run(ctx context.Context) error {
	c.puller.run(ctx)
	return nil
}

// ServeHTTP implements http.Handler.
func (c *Checker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request images.Request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(c.respond(r.Context(), request)) // The hub has disconnected if this fails.
}

func (c *Checker) respond(ctx context.Context, r images.Request) images.Response {
	ctx, cancel := context.WithTimeout(ctx, images.CheckTimeout)
	defer cancel()
	response := images.Response{State: v1alpha1.ImageAvailable}
	switch err := c.checkWithinQuota(ctx, r, &response); {
	case err == nil:
	case isMissing(err):
		response.State, response.Message = v1alpha1.ImageMissing, err.Error()
	case isDenied(err):
		response.State = v1alpha1.ImageMissing
		response.Message = fmt.Sprintf("registry %s denies access. Check the image's name and the pods' pull secrets in namespace %s", r.Registry.Host, r.Namespace)
	default:
		response.State, response.Message = v1alpha1.ImageUnknown, fmt.Sprintf("the agent cannot check registry %s: %v", r.Registry.Host, err)
	}
	return response
}

// checkWithinQuota sends no request until a registry's Retry-After has passed.
func (c *Checker) checkWithinQuota(ctx context.Context, r images.Request, response *images.Response) error {
	key := [2]string{r.Registry.Host, r.Namespace}
	if err, throttled := c.quota.throttled.Get(key); throttled {
		return err.(error)
	}
	err := c.check(ctx, r, response)
	if throttled, ok := errors.AsType[throttledError](err); ok {
		c.quota.throttled.Set(key, err, time.Until(throttled.until))
	}
	return err
}

func (c *Checker) check(ctx context.Context, r images.Request, response *images.Response) error {
	optInErr := clusterjob.CheckOptIn(ctx, c.cluster, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: r.Namespace, UID: r.NamespaceUID}})
	if optInErr != nil && !apierrors.IsNotFound(optInErr) && !errors.Is(optInErr, clusterjob.ErrNotOptedIn) {
		return optInErr
	}
	secrets, err := c.pullSecrets(ctx, r, optInErr == nil)
	if err != nil {
		return err
	}
	hosts, err := newAllowlist(r.Registry, c.quota)
	if err != nil {
		return err
	}
	defer hosts.CloseIdleConnections()
	repo, image, err := findImage(ctx, hosts, r.RepositoryPrefix, r.Image, secrets)
	if err != nil {
		return err
	}
	response.Digest = image.digest
	if r.Evidence {
		if signatures := r.Registry.SignatureRepository; signatures != "" {
			if repo, err = hosts.open(ctx, path.Join(r.RepositoryPrefix, signatures), repo.credential); err != nil {
				return err
			}
		}
		response.Evidence, err = repo.evidence(ctx, image.digest)
		return err
	}
	nodes, err := c.nodesFor(ctx, r.Workload.Pod)
	if err != nil {
		return err
	}
	if err := repo.checkContent(ctx, image, platformsOf(nodes)); err != nil || !r.PullAhead || len(nodes) == 0 {
		return err
	}
	if optInErr != nil {
		response.State, response.Message = v1alpha1.ImagePulling, "the agent cannot create pods to pull the image: "+optInErr.Error()
	} else {
		response.State, response.Message = c.puller.ensure(r, image.digest, nodes)
	}
	return nil
}

// findImage tries each matching credential, as the kubelet does.
func findImage(ctx context.Context, hosts *allowlist, prefix, image string, secrets []map[string][]byte) (repo *repository, m manifest, err error) {
	ref, err := name.ParseReference(image)
	if err != nil {
		return nil, m, err
	}
	repoPath := path.Join(prefix, ref.Context().RepositoryStr())
	for _, credential := range credentialsFor(secrets, ref.Context(), hosts.registry.Repo(repoPath)) {
		if repo, err = hosts.open(ctx, repoPath, credential); err == nil {
			m, err = repo.manifest(ctx, ref.Identifier())
		}
		if !isDenied(err) && !isMissing(err) { // Some registries answer 404 for a repository that a user may not read.
			break
		}
	}
	return repo, m, err
}
