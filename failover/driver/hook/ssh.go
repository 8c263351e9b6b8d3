package hook

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"tripod.dev/tripod/hub/api/textfile"
)

const sshConnectTimeout = 3 * time.Second

var errUnreachable = errors.New("is unreachable")

// SSHHost is an SSH server.
type SSHHost struct {
	// Address is HOST or HOST:PORT.
	Address string `json:"address"`
	// HostKey is the server's public key, as in its file ssh_host_ed25519_key.pub. Any other key is refused.
	HostKey string `json:"hostKey"`
}

func (h SSHHost) parse() (ssh.PublicKey, error) {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(h.HostKey))
	if err != nil || h.Address == "" {
		return nil, errors.New("set address, and set hostKey to the host's public key, such as `ssh-ed25519 AAAA...`")
	}
	return key, nil
}

// sshConnection keeps one connection to a host, because the agent observes it every second. It is safe for concurrent use.
type sshConnection struct {
	host          SSHHost
	user, keyFile string

	mu     sync.Mutex
	client *ssh.Client
}

// run returns the standard output of a command. The error wraps errUnreachable if the command was not sent.
func (c *sshConnection) run(ctx context.Context, command, input string) (string, error) {
	client, session, err := c.open(ctx)
	if err != nil {
		return "", fmt.Errorf("host %s %w: %w", c.host.Address, errUnreachable, err)
	}
	defer session.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })() // A host without power does not end the session.
	output, complaint := &bounded{room: complaintLimit}, &bounded{room: complaintLimit}
	session.Stdin, session.Stdout, session.Stderr = strings.NewReader(input), output, complaint
	err = session.Run(command)
	if exit := (*ssh.ExitError)(nil); errors.As(err, &exit) {
		return "", failure(finalExit[exit.ExitStatus()], "on host "+c.host.Address, fmt.Sprint("exit status ", exit.ExitStatus()), complaint.kept)
	}
	if err != nil {
		return "", fmt.Errorf("the connection to host %s was lost: %w", c.host.Address, err)
	}
	return string(output.kept), nil
}

// open starts a session, on a new connection if the kept one has broken.
func (c *sshConnection) open(ctx context.Context) (*ssh.Client, *ssh.Session, error) {
	c.mu.Lock()
	client := c.client
	c.mu.Unlock()
	if client != nil {
		if session, err := newSession(client); err == nil {
			return client, session, nil
		}
	}
	client, err := c.dial(ctx)
	if err != nil {
		return nil, nil, err
	}
	c.mu.Lock()
	previous := c.client
	c.client = client
	c.mu.Unlock()
	if previous != nil {
		_ = previous.Close() // It is broken, or a concurrent call has opened it and is retried.
	}
	session, err := newSession(client)
	return client, session, err
}

func newSession(client *ssh.Client) (*ssh.Session, error) {
	defer time.AfterFunc(sshConnectTimeout, func() { _ = client.Close() }).Stop()
	return client.NewSession()
}

func (c *sshConnection) dial(ctx context.Context) (*ssh.Client, error) {
	hostKey, err := c.host.parse()
	if err != nil {
		return nil, err
	}
	pem, err := textfile.Read(c.keyFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read keyFile: %w", err)
	}
	signer, err := ssh.ParsePrivateKey(pem)
	if err != nil {
		return nil, fmt.Errorf("keyFile %s is not a private key without a passphrase: %w", c.keyFile, err)
	}
	config := &ssh.ClientConfig{
		User: c.user, Auth: []ssh.AuthMethod{ssh.PublicKeys(signer)}, HostKeyCallback: ssh.FixedHostKey(hostKey), HostKeyAlgorithms: []string{hostKey.Type()},
	}
	if hostKey.Type() == ssh.KeyAlgoRSA {
		config.HostKeyAlgorithms = []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256}
	}
	address := c.host.Address
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(address, "22")
	}
	conn, err := (&net.Dialer{Timeout: sshConnectTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer time.AfterFunc(sshConnectTimeout, func() { _ = conn.Close() }).Stop()
	secure, channels, requests, err := ssh.NewClientConn(conn, address, config)
	if err != nil {
		return nil, err
	}
	return ssh.NewClient(secure, channels, requests), nil
}
