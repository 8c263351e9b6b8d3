package agent

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"tripod.dev/tripod/hub/api/endpoint"
)

// DefaultImage was the agent's image before images had versions.
//
// Deprecated: use DefaultRegistry and Params.Version.
const DefaultImage = "tripod.dev/agent:dev"

// Validate reports why Render would fail.
//
// Deprecated: call Render, which returns the same error.
func (p Params) Validate() error {
	if p.Token == "" {
		return errors.New("the agent's manifest needs a join token")
	}
	_, err := Render(p)
	return err
}

// ValidateRights reports what is wrong with the choice of features. It needs no token.
//
// Deprecated: use Values.Validate.
func (p Params) ValidateRights() error {
	return p.Values.With(Values{"without": append([]string{}, p.Without...), "direct": p.Direct}).Validate()
}

// deprecatedValues translates the deprecated fields that are set.
func (p Params) deprecatedValues() (Values, error) {
	values := Values{}
	if p.Address != "" {
		_, text, _ := net.SplitHostPort(p.Address)
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil || port == 0 {
			return nil, fmt.Errorf("the agent's address %q is not HOST:PORT", p.Address)
		}
		values["peerPort"] = port
	}
	set := func(name string, value any, isSet bool) {
		if isSet {
			values[name] = value
		}
	}
	set("hubAPI", endpoint.Parse(strings.Join(p.HubAPI, ","), endpoint.APIPort), len(p.HubAPI) > 0)
	set("image", p.Image, p.Image != "")
	set("replicas", p.Replicas, p.Replicas != 0)
	set("logLevel", p.LogLevel, p.LogLevel != "")
	set("direct", true, p.Direct)
	return values, nil
}
