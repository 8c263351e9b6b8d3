package nofollow

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tripod.dev/tripod/internal/durable"
)

func TestALinkReachesNoFile(t *testing.T) {
	key, link := filepath.Join(t.TempDir(), "tls.key"), filepath.Join(t.TempDir(), "PG_VERSION")
	if err := errors.Join(os.WriteFile(key, []byte("key"), 0o600), os.Symlink(key, link), os.Symlink(key, link+".new")); err != nil {
		t.Fatal(err)
	}
	_, openErr := Open(link)
	_, createErr := Create(link)
	_, readErr := ReadFile(link)
	for i, err := range []error{openErr, createErr, readErr, WriteFile(link, nil, 0o600), Chmod(link, 0o644), Truncate(link, 0)} {
		if !errors.Is(err, ErrLink) {
			t.Errorf("call %d returned %v", i, err)
		}
	}
	if err := durable.WriteFile(link, []byte("15"), 0o600); err != nil {
		t.Error(err)
	}
	content, err := ReadFile(key)
	if info, _ := os.Stat(key); err != nil || string(content) != "key" || info.Mode() != 0o600 {
		t.Errorf("the link's target has changed: %q, %v, %v", content, info.Mode(), err)
	}
}

// The engines read only their Secrets with the functions that follow links, because the kubelet mounts those as links.
func TestTheEnginesFollowNoLinks(t *testing.T) {
	follows := regexp.MustCompile(`\bos\.(Open|Create|ReadFile|WriteFile|Chmod|Chown|Truncate)\(`)
	for _, engine := range []string{"../../postgresql", "../../mysql", "../../mariadb", "../mysqlfamily", "../binlogarchive"} {
		err := filepath.WalkDir(engine, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "test/") {
				return err
			}
			source, err := os.ReadFile(path)
			for i, line := range strings.Split(string(source), "\n") {
				if follows.MatchString(line) && !strings.Contains(line, "Secrets") {
					t.Errorf("%s:%d follows symbolic links. Use the package nofollow, or os.Lchown", path, i+1)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
