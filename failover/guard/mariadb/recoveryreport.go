package mariadb

import (
	"bufio"
	"io"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// recoveryReport holds the facts of InnoDB's crash recovery that MariaDB prints, but does not offer through SQL.
type recoveryReport struct {
	// file and offset are the end of InnoDB's last commit in the binlog. The file is empty if InnoDB did not recover.
	file   string
	offset int64
	// prepared counts the transactions that InnoDB found prepared, including the XA transactions of clients.
	prepared int
}

var (
	lastCommitLine = regexp.MustCompile(`\[Note\] InnoDB: Last binlog file '(.+)', position (\d+)`)
	preparedLine   = regexp.MustCompile(`\[Note\] InnoDB: Transaction \d+ was in the XA prepared state`)
)

// endOfStart is a line that the guard adds to a server's error log when the server answers.
const endOfStart = "\x00\n"

// readRecoveryReport copies an error log up to endOfStart.
func readRecoveryReport(log *bufio.Reader, to io.Writer) (report recoveryReport) {
	for {
		line, err := log.ReadString('\n')
		line, started := strings.CutSuffix(line, endOfStart)
		_, _ = io.WriteString(to, line) // the server must not depend on the pod's log
		if match := lastCommitLine.FindStringSubmatch(line); match != nil {
			report.file = filepath.Base(match[1])
			report.offset, _ = strconv.ParseInt(match[2], 10, 64) // digits
		} else if preparedLine.MatchString(line) {
			report.prepared++
		}
		if started || err != nil {
			return report
		}
	}
}
