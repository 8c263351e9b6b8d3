package apiserver

import (
	"crypto/x509"

	"go.uber.org/zap"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	genericapiserver "k8s.io/apiserver/pkg/server"
)

// Authorizer is the hub's: RBAC, and the rules for the system itself.
func (s *Server) Authorizer() authorizer.Authorizer {
	return s.chain.controlPlane.Generic.Authorization.Authorizer
}

func servingHook(serving chan struct{}) genericapiserver.PostStartHookFunc {
	return func(genericapiserver.PostStartHookContext) error {
		close(serving)
		return nil
	}
}

func quietZap() *zap.Logger { return zap.NewNop() }

// Authenticator is that of all requests. It needs nothing but what this member
// holds in memory.
func (s *Server) Authenticator() authenticator.Request { return s.chain.people }

// Believe says why the holder of a certificate that TLS has verified is not believed.
func (s *Server) Believe(certificate *x509.Certificate) error {
	return s.chain.people.Believe(certificate)
}
