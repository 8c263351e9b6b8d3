package cell

import (
	"regexp"
	"sync"
)

// The server's own processes have no application name after the process ID. With log_error_verbosity=verbose, an SQLSTATE follows the severity.
var (
	errorLine      = regexp.MustCompile(`^[^\[]*\[(\d+)\]  ERROR:  (.{1,300})`)
	workerExitLine = regexp.MustCompile(`^[^\[]*\[\d+\]  LOG:  (?:\w{5}: )?background worker "logical replication [a-z ]*worker" \(PID (\d+)\) exited`)
)

// maxRecentErrors bounds the errors that wait for the exit of their process.
const maxRecentErrors = 100

// ServerLog finds the errors of logical replication workers, which PostgreSQL shows nowhere else. It is safe for concurrent use.
type ServerLog struct {
	mu     sync.Mutex
	recent map[string]string
	last   string
}

// Write takes one line of a server log with the prefix "%m [%p] %a ".
func (l *ServerLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if found := errorLine.FindSubmatch(line); found != nil {
		if l.recent == nil || len(l.recent) >= maxRecentErrors {
			l.recent = map[string]string{}
		}
		l.recent[string(found[1])] = string(found[2])
	} else if found := workerExitLine.FindSubmatch(line); found != nil && l.recent[string(found[1])] != "" {
		l.last = l.recent[string(found[1])]
	}
	return len(line), nil
}

func (l *ServerLog) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = ""
}

func (l *ServerLog) replicationError() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last == "" {
		return "the error is in the PostgreSQL log of this cell's primary"
	}
	return l.last
}
