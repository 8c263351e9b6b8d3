package bundle

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"sigs.k8s.io/yaml"
)

// archive redacts everything that is added to it. It is safe for concurrent use.
type archive struct {
	progress io.Writer

	mu      sync.Mutex
	files   *tar.Writer
	err     error
	missing []string
}

func (a *archive) write(name string, data []byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil {
		a.err = a.files.WriteHeader(&tar.Header{Name: "tripod-support/" + name, Mode: 0o600, Size: int64(len(data)), ModTime: time.Now()})
	}
	if a.err == nil {
		_, a.err = a.files.Write(data)
	}
}

func (a *archive) addText(name, text string) { a.write(name, []byte(redactText(text))) }

// addObject writes a value as YAML.
func (a *archive) addObject(name string, value any) {
	var generic any
	text, err := json.Marshal(value)
	if err == nil {
		err = json.Unmarshal(text, &generic)
	}
	if err == nil {
		text, err = yaml.Marshal(redactValue(generic))
	}
	if !a.failed(name, err) {
		a.write(name, text)
	}
}

// failed records why a part is missing, if err is not nil.
func (a *archive) failed(part string, err error) bool {
	if err == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing = append(a.missing, fmt.Sprintf("%s: %v", part, err))
	fmt.Fprintf(a.progress, "could not collect %s for the support bundle: %v\n", part, err)
	return true
}
