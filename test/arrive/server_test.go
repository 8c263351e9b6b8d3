package arrive

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// server is the hub or a cluster, as its administrator reaches it.
type server struct {
	client.WithWatch
	name, host, kubeconfig string
	// pulled has the images, as NAMESPACE/IMAGE, whose pods the cluster's kubelet starts.
	pulled sync.Map
}

func connect(t *testing.T, dir, name string) *server {
	s := &server{name: name, kubeconfig: filepath.Join(dir, name)}
	config, err := clientcmd.BuildConfigFromFlags("", s.kubeconfig)
	must(t, err)
	s.host, config.QPS, config.WarningHandler = config.Host, -1, rest.NoWarnings{}
	scheme := runtime.NewScheme()
	must(t, corev1.AddToScheme(scheme))
	must(t, discoveryv1.AddToScheme(scheme))
	must(t, v1alpha1.AddToScheme(scheme))
	s.WithWatch, err = client.NewWithWatch(config, client.Options{Scheme: scheme})
	must(t, err)
	return s
}

func program(t *testing.T, name string) string {
	return filepath.Join(filepath.Dir(kubeapi.Program(t)), name)
}

// command is a line of kubectl, helm or tripodctl against the server; spaces part its arguments.
func (s *server) command(t *testing.T, line string) *exec.Cmd {
	words := strings.Fields(line)
	if words[0] == "kubectl" {
		words = append([]string{"kubernode"}, words...)
	}
	command := exec.CommandContext(t.Context(), program(t, words[0]), words[1:]...)
	command.Env = []string{"KUBECONFIG=" + s.kubeconfig, "HOME=" + filepath.Dir(s.kubeconfig), "GOGC=400"}
	return command
}

// tries returns a command's standard output. An error has all that it printed.
func (s *server) tries(t *testing.T, line string) (string, error) {
	var complaints strings.Builder
	command := s.command(t, line)
	command.Stderr = &complaints
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: %s: %w\n%s%s", s.name, line, err, out, &complaints)
	}
	return string(out), err
}

func (s *server) does(t *testing.T, line string) string {
	t.Helper()
	out, err := s.tries(t, line)
	must(t, err)
	return out
}

// fails wants a command to fail, and to say why.
func (s *server) fails(t *testing.T, line string, why ...string) {
	t.Helper()
	out, err := s.tries(t, line)
	if err == nil {
		t.Fatalf("%s: %s succeeded: %s", s.name, line, out)
	}
	must(t, says(err.Error(), why...))
}

// shows repeats a command until it prints all the parts, whatever its exit code.
func (s *server) shows(t *testing.T, line string, parts ...string) {
	t.Helper()
	eventually(t, s.name+": "+line, func() error {
		out, _ := s.command(t, line).CombinedOutput()
		return says(string(out), parts...)
	})
}

func (s *server) applies(t *testing.T, namespace, manifests string) {
	t.Helper()
	s.does(t, "kubectl apply --namespace="+namespace+" -f "+file(t, manifests))
}

func (s *server) hasNamespace(t *testing.T, name string) {
	must(t, client.IgnoreAlreadyExists(s.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}})))
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func write(t *testing.T, path, text string) {
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

// file is the path of a new file with the text.
func file(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file.yaml")
	write(t, path, text)
	return path
}
