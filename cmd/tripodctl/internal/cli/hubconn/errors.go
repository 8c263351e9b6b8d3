package hubconn

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/discovery"

	"tripod.dev/tripod/internal/exit"
)

// Explain adds the user's next step to a connection error.
func Explain(err error) error {
	var unknown x509.UnknownAuthorityError
	var failed *discovery.ErrGroupDiscoveryFailed
	var request *url.Error
	switch {
	case err == nil || errors.Is(err, exit.ErrNotReady):
		return err
	case errors.As(err, &unknown):
		return fmt.Errorf("%w. The server is not a member of the hub that this kubeconfig belongs to. Check --kubeconfig, --context and TRIPOD_HUB", err)
	case meta.IsNoMatchError(err), errors.As(err, &failed):
		return fmt.Errorf("%w. The server does not serve Tripod's API. Check that the server is a hub member, and that its log reports it as ready", err)
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("%w. The hub does not accept these credentials. A current admin.kubeconfig is in each hub member's data directory", err)
	case apierrors.IsTooManyRequests(err), apierrors.IsTimeout(err), apierrors.IsServerTimeout(err), errors.As(err, &request) && request.Timeout():
		return fmt.Errorf("%s. The hub may have no leader. Run `tripodctl hub status` to see which hub members are unreachable. "+
			"If a whole region is down, run `tripodctl region status`", withoutRequest(err, request))
	case request != nil:
		return fmt.Errorf("%s. Check that tripod-hub is running and that port 6443 is reachable, or list other hub members with --hub or TRIPOD_HUB",
			withoutRequest(err, request))
	default:
		return err
	}
}

// withoutRequest returns the text of err without the request's method and URL.
func withoutRequest(err error, request *url.Error) string {
	if request == nil {
		return err.Error()
	}
	text := strings.Replace(err.Error(), request.Error(), request.Err.Error(), 1)
	return strings.Replace(text, "failed to get server groups: ", "", 1)
}

// PlainError removes gRPC's wrapping from an error, and adds advice if the hub does not answer.
func PlainError(err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok {
		return err
	}
	message := s.Message()
	if _, inner, wrapped := strings.Cut(message, `desc = "transport: `); wrapped {
		message = strings.TrimSuffix(strings.TrimPrefix(inner, "Error while dialing: "), `"`)
	}
	switch {
	case strings.Contains(message, "x509: certificate signed by unknown authority"):
		return fmt.Errorf("%s. The server is not a member of the hub that this kubeconfig belongs to. Check --kubeconfig, --context and TRIPOD_HUB", message)
	case s.Code() == codes.Unavailable && message != s.Message(), s.Code() == codes.DeadlineExceeded:
		return fmt.Errorf("%s. Check that tripod-hub is running and that port 6444 is reachable, or list other hub members with --hub or TRIPOD_HUB", message)
	default:
		return errors.New(message)
	}
}
