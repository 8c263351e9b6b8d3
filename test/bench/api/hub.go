package api

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"
)

// HubSessions is where agents reach the first hub member.
const HubSessions = "127.0.0.93:6444"

// HubMember is the index of a hub member. Member 0 bootstraps the hub.
type HubMember int

// String returns the member's name.
func (m HubMember) String() string { return fmt.Sprint("bench-", int(m)) }

// address differs between members because their ports are fixed.
func (m HubMember) address() string { return fmt.Sprint("127.0.0.", 93+int(m)) }

// Sessions returns the address at which agents reach the member.
func (m HubMember) Sessions() string { return m.address() + ":6444" }

func (m HubMember) directory(root string) string { return filepath.Join(root, hubFolder, m.String()) }
func (m HubMember) dataDir(root string) string   { return filepath.Join(m.directory(root), "data") }

// HubData returns the data directory of the first hub member below Config.Folder.
func HubData(folder string) string { return HubMember(0).dataDir(folder) }

func (c Config) hubSize() HubMember { return HubMember(max(c.Members, 1)) }

// StartHub runs a hub, and returns when all members are ready. The server's Config reaches the first member.
func StartHub(ctx context.Context, c Config) (*Server, error) {
	s := &Server{name: "tripod", ended: make(chan error, c.hubSize())}
	for member := range c.hubSize() {
		file, err := writeHubConfig(c, member)
		if err != nil {
			return s, err
		}
		if err := s.Run(member.directory(c.Folder), filepath.Join(c.BinDir, "tripod-hub"), "--config", file, "--log-level", "warn"); err != nil {
			return s, err
		}
	}
	err := s.Await(ctx, func(context.Context) (err error) {
		s.Config, err = clientcmd.BuildConfigFromFlags("", filepath.Join(HubData(c.Folder), "admin.kubeconfig"))
		return err
	})
	for member := HubMember(0); err == nil && member < c.hubSize(); member++ {
		err = s.Await(ctx, (&Server{name: s.name, Config: s.MemberConfig(member)}).ready)
	}
	return s, err
}

// MemberConfig reaches the API of one hub member, without a client-side rate limit.
func (s *Server) MemberConfig(member HubMember) *rest.Config {
	config := s.Unlimited("")
	config.Host = "https://" + member.address() + ":6443"
	return config
}

func writeHubConfig(c Config, self HubMember) (file string, err error) {
	token := filepath.Join(self.directory(c.Folder), "token")
	if err := writeFile(token, []byte(strings.Repeat("0123456789abcdef", 4)+"\n")); err != nil {
		return "", err
	}
	var members []map[string]string
	for member := range c.hubSize() {
		members = append(members, map[string]string{"name": member.String(), "region": "here", "center": member.String(), "address": member.address()})
	}
	members[0]["center"] = "here" // the center of the cluster
	text, err := yaml.Marshal(map[string]any{
		"name": self.String(), "dataDir": self.dataDir(c.Folder), "bootstrap": self == 0, "hubTokenFile": token, "members": members,
		"directAccess": map[string]any{"allow": []string{"127.0.0.1/32"}}, // the cluster behind the gateway is on this machine
	})
	if err != nil {
		return "", fmt.Errorf("encode the hub's configuration: %w", err)
	}
	file = filepath.Join(self.directory(c.Folder), "hub.yaml")
	return file, writeFile(file, text)
}

// Leader returns the hub's leader. It fails unless all members are voters.
func (f *Fleet) Leader(ctx context.Context) (HubMember, error) {
	output, err := f.tripodctl(ctx, "hub", "status", "-o", "json")
	if err != nil {
		return 0, fmt.Errorf("get the hub's status: %w", err)
	}
	var status struct {
		Leader  string
		Members []struct{ Voter bool }
	}
	if err := json.Unmarshal(output, &status); err != nil {
		return 0, fmt.Errorf("decode the hub's status: %w", err)
	}
	for _, member := range status.Members {
		if !member.Voter {
			return 0, fmt.Errorf("a hub member is not a voter: %s", output)
		}
	}
	for member := range f.config.hubSize() {
		if member.String() == status.Leader {
			return member, nil
		}
	}
	return 0, fmt.Errorf("the hub has no leader: %s", output)
}

func (f *Fleet) tripodctl(ctx context.Context, arguments ...string) ([]byte, error) {
	arguments = append([]string{"--kubeconfig", filepath.Join(HubData(f.config.Folder), "admin.kubeconfig")}, arguments...)
	command := exec.CommandContext(ctx, filepath.Join(f.config.BinDir, "tripodctl"), arguments...)
	command.Stderr = f.config.Progress
	return command.Output()
}
