package debian

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// MirrorVariable is the environment variable that names a Debian mirror.
const MirrorVariable = "DEBIAN_MIRROR"

// snapshot is Debian's archive as it was when the packages were pinned.
const snapshot = "https://snapshot.debian.org/archive/debian/20261227T000000Z"

// archiveKeys are the public archive and release keys of Debian 12 and 13, from debian-archive-keyring.
//
//go:embed archive-keys.gpg
var archiveKeys []byte

const (
	downloadAttempts = 3
	downloadTimeout  = 10 * time.Minute
)

var errNotFound = errors.New("the mirror does not have this file")

// Archive is a Debian mirror with a local cache of downloads. It is safe for concurrent use.
type Archive struct {
	mirror, downloads string
	keys              []byte
	report            func(string)

	mu      sync.Mutex
	indexes map[string]index
}

// Open returns the archive at mirror. Downloads are kept in a directory, named by their checksums.
func Open(mirror, downloads string, report func(string)) *Archive {
	return &Archive{mirror: strings.TrimSuffix(mirror, "/"), downloads: downloads, keys: archiveKeys, report: report, indexes: map[string]index{}}
}

// Mirror returns $DEBIAN_MIRROR, or else the mirror that a Debian host's apt uses, or else Debian's snapshot archive.
func Mirror(ctx context.Context) string {
	if mirror := os.Getenv(MirrorVariable); mirror != "" {
		return mirror
	}
	// A host without apt prints nothing. The origin is known only after the first apt-get update.
	for _, filter := range []string{"Origin: Debian", "--no-release-info"} {
		out, _ := exec.CommandContext(ctx, "apt-get", "indextargets", "--format", "$(REPO_URI)", "Identifier: Packages", "Component: main", filter).Output()
		for uri := range strings.FieldsSeq(string(out)) {
			if strings.HasPrefix(uri, "http") && strings.HasSuffix(uri, "/debian/") {
				return uri
			}
		}
	}
	return snapshot
}

// download returns the local file of a package. Mirrors delete a version when its successor is
// released; the successor is then taken from the release's signed index.
func (a *Archive) download(ctx context.Context, p Package) (string, error) {
	file, err := a.fetch(ctx, p.Path, p.SHA256)
	if !errors.Is(err, errNotFound) {
		return file, err
	}
	index, indexErr := a.index(ctx, p.Release, p.Architecture)
	successor, exists := index[p.Name]
	if !exists {
		return "", errors.Join(err, indexErr)
	}
	a.report(fmt.Sprintf("the mirror no longer has %s; using %s", filepath.Base(p.Path), filepath.Base(successor.Path)))
	return a.fetch(ctx, successor.Path, successor.SHA256)
}

// fetch returns a local file with the given checksum, and downloads it unless the cache has it intact.
func (a *Archive) fetch(ctx context.Context, path, sum string) (file string, err error) {
	file = filepath.Join(a.downloads, sum)
	if checksum(file) == sum {
		return file, nil
	}
	if err := os.MkdirAll(a.downloads, 0o755); err != nil {
		return "", err
	}
	for range downloadAttempts {
		if err = a.fetchOnce(ctx, path, sum, file); err == nil || errors.Is(err, errNotFound) || ctx.Err() != nil {
			break
		}
	}
	return file, err
}

func (a *Archive) fetchOnce(ctx context.Context, path, sum, file string) error {
	partial, err := os.CreateTemp(a.downloads, "partial-")
	if err != nil {
		return err
	}
	defer os.Remove(partial.Name())
	if err := errors.Join(a.get(ctx, path, partial), partial.Chmod(0o644), partial.Close()); err != nil {
		return err
	}
	if got := checksum(partial.Name()); got != sum {
		return fmt.Errorf("%s/%s has the SHA-256 %s instead of %s; set %s to another mirror", a.mirror, path, got, sum, MirrorVariable)
	}
	return os.Rename(partial.Name(), file)
}

func (a *Archive) get(ctx context.Context, path string, to io.Writer) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("download %s/%s: %w; %s=URL selects another Debian mirror", a.mirror, path, err, MirrorVariable)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.mirror+"/"+strings.ReplaceAll(path, "+", "%2b"), nil)
	if err != nil {
		return err
	}
	request.Close = true // callers such as tests must not be left with idle connections
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		_, err = io.Copy(to, response.Body)
		return err
	case http.StatusNotFound, http.StatusGone:
		return errNotFound
	}
	return errors.New(response.Status)
}

// checksum is empty if the file cannot be read.
func checksum(path string) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		return ""
	}
	return hex.EncodeToString(hash.Sum(nil))
}
