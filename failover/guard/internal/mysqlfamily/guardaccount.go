package mysqlfamily

import (
	"fmt"
	"os"

	"tripod.dev/tripod/internal/mysql/server"
)

// In a database that was taken over, root belongs to the user. The guard has its own local account
// there, which the server re-creates from an init file at every start, outside the binlog.
const (
	guardUser    = "tripod_guard"
	guardAccount = guardUser + "@localhost"
)

// useGuardAccount must be called before the first server starts.
func (p *Place) useGuardAccount() { p.guardPassword = server.RandomPassword() }

// guardAccountStatements is empty unless the guard has an account of its own.
func (p *Place) guardAccountStatements() []string {
	if p.guardPassword == "" {
		return nil
	}
	return []string{
		"DROP USER IF EXISTS " + guardAccount,
		fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s' PASSWORD EXPIRE NEVER", guardAccount, p.guardPassword),
		"GRANT ALL ON *.* TO " + guardAccount + " WITH GRANT OPTION",
	}
}

// inheritedEnvironment keeps the system time zone and the libraries of a database that was taken over.
func (p *Place) inheritedEnvironment() (env []string) {
	for _, name := range []string{"TZ", "LD_LIBRARY_PATH", "LD_PRELOAD"} {
		if value, set := os.LookupEnv(name); set && p.guardPassword != "" {
			env = append(env, name+"="+value)
		}
	}
	return env
}
