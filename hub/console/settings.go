package console

import (
	_ "embed"
	"fmt"

	"tripod.dev/tripod/hub/api/textfile"
)

// Settings are the field console of a member's configuration; the same on every member.
type Settings struct {
	// Clients say how the console is registered with directories. With a directory that has
	// no entry it is a public client, named as the issuer's first audience.
	Clients []Client `json:"clients,omitempty"`
	// RecoveryLevelsFile replaces hub/console/levels.yaml, the tables that reports compare with.
	RecoveryLevelsFile string `json:"recoveryLevelsFile,omitempty"`
}

// Client is the console's registration with one directory.
type Client struct {
	// Issuer is the URL in the AuthenticationConfiguration.
	Issuer string `json:"issuer"`
	// ID is one of the issuer's audiences; default the first.
	ID string `json:"id,omitempty"`
	// SecretFile holds the client's secret, for a directory that wants one.
	SecretFile string `json:"secretFile,omitempty"`
	// Scopes beside openid; default those of email, profile, groups and offline_access that
	// the directory offers, but not offline_access with Keycloak.
	Scopes []string `json:"scopes,omitempty"`
}

//go:embed levels.yaml
var builtInLevels []byte

// levels are the tables of standards for disaster recovery.
type levels struct {
	Standards []standard `json:"standards"`
}

type standard struct {
	// Name includes the edition.
	Name string `json:"name"`
	// Levels begin with the highest.
	Levels []level `json:"levels"`
}

// level is reached by a recovery within both bounds; an absent bound is none.
type level struct {
	Name       string `json:"name"`
	RTOSeconds *int64 `json:"rtoSeconds,omitempty"`
	RPOSeconds *int64 `json:"rpoSeconds,omitempty"`
}

func readLevels(path string) (all levels, err error) {
	text := builtInLevels
	if path != "" {
		text, err = textfile.Read(path)
	}
	if err == nil {
		err = textfile.DecodeYAML(text, &all)
	}
	if err != nil {
		return all, fmt.Errorf("cannot read console.recoveryLevelsFile %s: %w", path, err)
	}
	if len(all.Standards) == 0 {
		return all, fmt.Errorf("console.recoveryLevelsFile %s defines no standards for rating disaster recovery. "+
			"Add an entry under \"standards\" in the file, or omit the setting", path)
	}
	for _, s := range all.Standards {
		if s.Name == "" || len(s.Levels) == 0 {
			return all, fmt.Errorf("in console.recoveryLevelsFile %s, the entry %q under \"standards\" is incomplete. "+
				"Each entry needs a name and a list of levels", path, s.Name)
		}
	}
	return all, nil
}
