package clientprobe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"tripod.dev/tripod/failover/hook"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/netprobe"
)

// target is one address with the probe to send to it.
type target struct {
	probe   v1alpha1.ApplicationProbe
	host    string
	address netip.AddrPort
}

// try probes once, and describes the failure if there is one. The description does not vary
// between equal failures, because each change of it is a write of the application's status.
func (t target) try(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := t.connect(ctx)
	var network *net.OpError
	switch {
	case err == nil:
		return ""
	case ctx.Err() != nil:
		return fmt.Sprintf("the probe received no response within %v", timeout)
	case errors.As(err, &network):
		return network.Err.Error() // without the local port
	}
	return fmt.Sprintf("%.200s", err)
}

func (t target) connect(ctx context.Context) error {
	if t.probe.Protocol != v1alpha1.ProtocolHTTP && t.probe.Protocol != v1alpha1.ProtocolHTTPS {
		return netprobe.TCP(ctx, t.address.String(), 0)
	}
	trust, err := hook.Trust(t.probe.CABundle)
	if err != nil {
		return err
	}
	server := net.JoinHostPort(t.host, strconv.Itoa(int(t.address.Port())))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.ToLower(string(t.probe.Protocol))+"://"+server+t.probe.Path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", "tripod-probe")
	status, err := netprobe.HTTP(request, t.address.String(), trust)
	if err != nil {
		return err
	}
	firstFailure := http.StatusBadRequest
	if t.probe.MeasuresApplication() { // A redirect, for example to a sign-in page, does not reach the database.
		firstFailure = http.StatusMultipleChoices
	}
	if status < http.StatusOK || status >= firstFailure {
		return fmt.Errorf("HTTP status %d", status)
	}
	return nil
}
