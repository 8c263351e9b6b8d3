// Package dns is the authoritative DNS server of every hub member. It answers
// for the hosts of global services from the routes that the engine committed, as
// its member last saw them. A member that is cut off from the leader goes on
// answering with what it knows: an old answer leads to a side that refuses
// writes, and no answer leads nowhere.
package dns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Config of a Server.
type Config struct {
	// Listen is HOST:PORT for UDP and TCP.
	Listen string
	// Zones are answered with authority; everything else is refused.
	Zones []string
	// Nameservers are the hub members, this one included; the first is named in
	// the SOA record.
	Nameservers []Nameserver
	// Current are the hub members now, in the place of Nameservers unless empty.
	// It is asked for every answer that needs it. Optional.
	Current func() []Nameserver
	// Stored is answered from until the server has been given all routes. Optional.
	Stored traffic.Stored
	// Carries chooses the services of Stored that are answered. Optional.
	Carries func(*v1alpha1.GlobalService) bool
	// Registerer takes the metrics; nil registers none.
	Registerer prometheus.Registerer
	Log        *slog.Logger
	// RESTConfig reaches an API server from which the routes are read, unless Stored is set.
	//
	// Deprecated: call Switch and Retain.
	RESTConfig *rest.Config
}

// Validate says what is missing or wrong, and how to mend it.
func (c Config) Validate() error {
	var wrong []error
	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		wrong = append(wrong, fmt.Errorf("dns.listen is %q, which is not a valid listen address. Use HOST:PORT, for example :53", c.Listen))
	}
	if len(c.Zones) == 0 {
		wrong = append(wrong, errors.New(
			"the hub's DNS server has no zones. In dns.zones, list the zones that contain the hosts of your GlobalServices, for instance example.test"))
	}
	for _, z := range c.Zones {
		if _, ok := dns.IsDomainName(z); !ok || z == "" || z == "." {
			wrong = append(wrong, fmt.Errorf("the DNS zone %q is not a domain name. Correct it in dns.zones", z))
		}
	}
	if len(c.Nameservers) == 0 {
		wrong = append(wrong, errors.New("the hub's DNS server has no nameservers to publish in NS records. List the hub members and their addresses"))
	}
	for _, n := range c.Nameservers {
		if !n.valid() {
			wrong = append(wrong, fmt.Errorf("the DNS nameserver %s has the invalid address %q: give an IP address or a host name", n.Name, n.Address))
		}
	}
	return errors.Join(wrong...)
}

// Server answers DNS queries. It is the traffic driver DNS.
type Server struct {
	config Config
	zones  []string
	table  *Table
	// stored stands in for a table that is not ready; nil while the disk must not answer.
	stored  atomic.Pointer[names]
	metrics *metrics
	udp     net.PacketConn
	tcp     net.Listener
}

// New takes the addresses, so that a port in use is told at once. Run gives them
// back.
func New(config Config) (*Server, error) {
	if config.Log == nil {
		config.Log = slog.Default()
	}
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Stored == nil && config.RESTConfig != nil {
		config.Stored = &storedInAPI{config: config.RESTConfig}
	}
	s := &Server{config: config, table: NewTable(), metrics: newMetrics(config.Registerer)}
	for _, z := range config.Zones {
		s.zones = append(s.zones, dns.CanonicalName(z))
	}
	var err error
	if s.udp, s.tcp, err = listen(config.Listen); err != nil {
		return nil, err
	}
	return s, nil
}

// listen opens one port for UDP and TCP. A port that the system chooses for UDP may be in use
// for TCP; the system is then asked for another.
func listen(address string) (net.PacketConn, net.Listener, error) {
	for tries := 100; ; tries-- {
		udp, err := net.ListenPacket("udp", address)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot listen for DNS over UDP: %w", err)
		}
		tcp, err := net.Listen("tcp", udp.LocalAddr().String())
		if err == nil {
			return udp, tcp, nil
		}
		_ = udp.Close()
		if tries == 0 || !strings.HasSuffix(address, ":0") {
			return nil, nil, fmt.Errorf("cannot listen for DNS over TCP: %w", err)
		}
	}
}

// Addr is where the server listens, UDP and TCP.
func (s *Server) Addr() string { return s.udp.LocalAddr().String() }

// Table holds the routes in effect.
func (s *Server) Table() *Table { return s.table }

// Run answers until ctx ends. It is called once.
func (s *Server) Run(ctx context.Context) error {
	return serveSockets(ctx, s.udp, s.tcp, s, func(ctx context.Context) {
		if s.config.Stored != nil {
			s.followStored(ctx)
		}
	})
}

// serveSockets serves both sockets and runs background, until ctx ends or a socket fails.
func serveSockets(ctx context.Context, udp net.PacketConn, tcp net.Listener, handler dns.Handler, background func(context.Context)) error {
	servers := []*dns.Server{
		{PacketConn: udp, Handler: handler, UDPSize: 1232},
		{Listener: tcp, Handler: handler, ReadTimeout: 5 * time.Second, WriteTimeout: 5 * time.Second},
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	failed := make(chan error, len(servers))
	for _, server := range servers {
		started, ended := make(chan struct{}), make(chan struct{})
		server.NotifyStartedFunc = func() { close(started) }
		running.Go(func() {
			defer close(ended)
			if err := server.ActivateAndServe(); err != nil && ctx.Err() == nil {
				failed <- fmt.Errorf("cannot serve DNS on %s: %w", udp.LocalAddr(), err)
				cancel()
			}
		})
		// Shutdown does nothing to a server that has not started.
		select {
		case <-started:
		case <-ended:
		}
	}
	running.Go(func() { background(ctx) })
	<-ctx.Done()
	for _, server := range servers {
		_ = server.Shutdown()
	}
	running.Wait()
	select {
	case err := <-failed:
		return err
	default:
		return nil
	}
}

// ServeDNS answers one query.
func (s *Server) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	reply := s.answer(query)
	s.metrics.answered(query, reply)
	if err := writeReply(w, query, reply); err != nil {
		s.config.Log.Debug("could not answer a DNS query", "error", err)
	}
}

// writeReply truncates a UDP reply to the size that the client accepts.
func writeReply(w dns.ResponseWriter, query, reply *dns.Msg) error {
	if w.LocalAddr().Network() == "udp" {
		size := dns.MinMsgSize
		if edns := query.IsEdns0(); edns != nil {
			size = max(size, min(int(edns.UDPSize()), 1232))
		}
		reply.Truncate(size)
	}
	return w.WriteMsg(reply)
}
