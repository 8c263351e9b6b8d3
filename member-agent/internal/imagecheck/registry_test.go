package imagecheck

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// `make test-images` uses a real registry. This one adds TLS, an index and a redirect.
func TestTheContentOfEachPlatformIsChecked(t *testing.T) {
	store := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer store.Close()
	content := map[string]string{"v2": "{}"}
	add := func(text string) string {
		digest := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text)))
		content[digest] = text
		return digest
	}
	image := func(arch, layer string) string {
		platform := fmt.Sprintf(`{"os": "linux", "architecture": %q}`, arch)
		content[arch] = fmt.Sprintf(`{"config": {"digest": %q}, "layers": [{"digest": %q}]}`, add(platform), add(layer))
		return fmt.Sprintf(`{"digest": %q, "platform": %s}`, add(content[arch]), platform)
	}
	content["all"] = `{"manifests": [` + image("amd64", "layer") + "," + image("arm64", "") + "," + image("s390x", "redirect") + "]}"
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		switch text := content[path.Base(r.URL.Path)]; {
		case password != "current":
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		case text == "":
			http.NotFound(w, r)
		case text == "redirect":
			http.Redirect(w, r, store.URL, http.StatusTemporaryRedirect)
		default:
			fmt.Fprint(w, text)
		}
	}))
	defer server.Close()
	host, ca := server.Listener.Addr().String(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	var secrets []map[string][]byte
	for _, password := range []string{"expired", "current"} {
		secrets = append(secrets, map[string][]byte{corev1.DockerConfigJsonKey: fmt.Appendf(nil, `{"auths": {%q: {"username": "u", "password": %q}}}`, host, password)})
	}
	for _, c := range []struct{ tag, arch, additionalHost, want string }{
		{"all", "amd64", "", "<nil>"},
		{"all", "arm64", "", "does not have layer"},
		{"all", "riscv64", "", "not built for"},
		{"amd64", "arm64", "", "not built for"},
		{"deleted", "amd64", "", "does not have manifest"},
		{"all", "s390x", "", "additionalHosts"},
		{"all", "s390x", store.Listener.Addr().String(), "<nil>"},
	} {
		hosts, err := newAllowlist(v1alpha1.ImageRegistry{Host: host, CABundle: string(ca), AdditionalHosts: []string{c.additionalHost}}, newQuota())
		if err != nil {
			t.Fatal(err)
		}
		repo, m, err := findImage(t.Context(), hosts, "", host+"/app:"+c.tag, secrets)
		if err == nil {
			err = repo.checkContent(t.Context(), m, []string{"linux/" + c.arch})
		}
		if hosts.CloseIdleConnections(); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestCredentialsMatchAsInTheKubelet(t *testing.T) {
	for pair, want := range map[string]bool{
		"https://index.docker.io/v1/ nginx": true, "*.bank.test a.bank.test/app": true, "a.test/pay a.test/pay/app": true,
		"*.test a.bank.test/app": false, "a.test/pay a.test/shop/app": false, "a.* a.test:5000/app": false,
	} {
		pattern, image, _ := strings.Cut(pair, " ")
		if repository, err := name.NewRepository(image); err != nil || matches(pattern, repository) != want {
			t.Errorf("%s: want %t (error: %v)", pair, want, err)
		}
	}
}
