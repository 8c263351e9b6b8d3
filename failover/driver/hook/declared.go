package hook

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/failover/driver/socket"
	"tripod.dev/tripod/hub/api/textfile"
)

// Declared is one hook as the cluster's administrator has declared it. It has exactly one of
// URL, Socket, Command and Systemd.
type Declared struct {
	// Namespaces may name the hook in their Datasets; "*" stands for all.
	Namespaces []string `json:"namespaces"`
	// URL is followed by /METHOD. It is https, or http to a loopback address.
	URL string `json:"url,omitempty"`
	// CAFile has the authorities of URL's certificate; the system's if empty.
	CAFile string `json:"caFile,omitempty"`
	// TokenFile has the bearer token for URL. It is read for each call.
	TokenFile string `json:"tokenFile,omitempty"`
	// Socket is the path of a Unix socket that serves tripod.driver.v1.
	Socket string `json:"socket,omitempty"`
	// Command is a program, by its absolute path, and its first arguments. The last is METHOD.
	Command []string `json:"command,omitempty"`
	// Systemd selects the built-in hook for a service that must run on only one host.
	Systemd *Systemd `json:"systemd,omitempty"`
}

// Load reads a file of hooks, and refuses all of it for one that cannot work.
func Load(path string) (map[string]Declared, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the file that declares the dataset hooks: %w", err)
	}
	var file struct {
		Hooks map[string]Declared `json:"hooks"`
	}
	if err := textfile.DecodeYAML(text, &file); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(file.Hooks) == 0 {
		return nil, fmt.Errorf("the file %s declares no hook: list each hook by name under the key hooks", path)
	}
	for _, name := range slices.Sorted(maps.Keys(file.Hooks)) {
		if err := file.Hooks[name].validate(); err != nil {
			return nil, fmt.Errorf("%s: hook %s: %w", path, name, err)
		}
	}
	return file.Hooks, nil
}

func (d Declared) validate() error {
	ways := slices.DeleteFunc([]bool{d.URL != "", d.Socket != "", len(d.Command) > 0, d.Systemd != nil}, func(given bool) bool { return !given })
	switch {
	case len(ways) != 1:
		return errors.New("set exactly one of url, socket and command, or systemd")
	case len(d.Namespaces) == 0:
		return errors.New(`set namespaces to the namespaces whose Datasets may use this hook, or ["*"]`)
	case d.URL != "":
		return validateURL(d.URL)
	case d.CAFile+d.TokenFile != "":
		return errors.New("caFile and tokenFile can be set only together with url")
	case d.Systemd != nil:
		return d.Systemd.validate(d.Namespaces)
	case d.Socket != "" && !filepath.IsAbs(d.Socket), len(d.Command) > 0 && !filepath.IsAbs(d.Command[0]):
		return errors.New("the path of the socket or command must be absolute")
	}
	return nil
}

func validateURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		return errors.New("url must have the form https://HOST[:PORT][/PATH], without a password or a query")
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	if u.Scheme != "https" && (u.Scheme != "http" || !ip.IsLoopback()) {
		return errors.New("url must be https, or http to a loopback address such as 127.0.0.1")
	}
	return nil
}

func (d Declared) serves(namespace string) bool {
	return slices.Contains(d.Namespaces, namespace) || slices.Contains(d.Namespaces, "*")
}

// Open returns the hook itself as a driver, without the checks that Driver puts around it. It
// connects to nothing yet. The hook must call itself name.
func (d Declared) Open(name string) (*socket.Client, error) {
	switch {
	case d.Socket != "":
		return socket.New(name, d.Socket)
	case d.Systemd != nil:
		return socket.Over(name, carrier(newSingleton(name, d.Systemd).call)), nil
	case d.URL != "":
		post, err := d.poster()
		if err != nil {
			return nil, fmt.Errorf("hook %s: %w", name, err)
		}
		return socket.Over(name, post), nil
	}
	return socket.Over(name, carrier(d.run)), nil
}
