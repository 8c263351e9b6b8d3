package apiserver

import "k8s.io/apiserver/pkg/authorization/authorizer"

// RuleResolver lists the rules by which the Authorizer judges a person.
func (s *Server) RuleResolver() authorizer.RuleResolver {
	return s.chain.controlPlane.Generic.RuleResolver
}
