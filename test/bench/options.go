package main

import (
	"errors"
	"fmt"
	"strings"
)

// options are the arguments after the benchmark's name.
type options struct {
	only, rounds, commit               string
	record, buildOnly, skipBuild, help bool
	// passedOn holds the arguments that the runner does not know. They go to the benchmark's command.
	passedOn []string
}

// parseOptions does not use a flag set, because that cannot keep unknown flags and their values.
func parseOptions(arguments []string) (o options, _ error) {
	values := map[string]*string{"--only": &o.only, "--rounds": &o.rounds, "--commit": &o.commit}
	switches := map[string]*bool{"--record": &o.record, "--build-only": &o.buildOnly, "--skip-build": &o.skipBuild, "--help": &o.help}
	for i := 0; i < len(arguments); i++ {
		name, value, hasValue := strings.Cut(arguments[i], "=")
		switch {
		case switches[arguments[i]] != nil:
			*switches[name] = true
		case values[name] == nil:
			o.passedOn = append(o.passedOn, arguments[i])
		case hasValue:
			*values[name] = value
		case i+1 == len(arguments):
			return o, fmt.Errorf("%s needs a value", name)
		default:
			i++
			*values[name] = arguments[i]
		}
	}
	if o.record && (o.commit != "" || o.skipBuild) {
		return o, errors.New("--record publishes results of the checked-out commit, so it cannot be combined with --commit or --skip-build")
	}
	return o, nil
}
