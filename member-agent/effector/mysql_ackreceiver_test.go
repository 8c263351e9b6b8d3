package effector_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
)

// floodUser looks like a former standby to the guard. It logs in to an anonymous account, whose password the guard leaves alone.
const floodUser = server.StandbyPrefix + "flood"

// MySQL's ACK receiver spins forever if a TLS connection is killed in the middle of an acknowledgement.
func TestMySQLSurvivesTheEndOfABusyStandbysSession(t *testing.T) {
	f := formedMySQLQuorum(t)
	must(t, f.root("north-1").All(t.Context(), "CREATE USER ''@'%'", "GRANT REPLICATION SLAVE ON *.* TO ''@'%'"))
	restarted := func() bool { return strings.Contains(f.guardLog("north-1"), "restarting the primary") }
	t.Log("the guard ends the session without a hang")
	for range 3 {
		f.floodWithAcknowledgements("north-1")
		f.awaits("north-2")
		f.transfers("north-1", 3)
		f.enterQuorum()
	}
	if restarted() {
		t.Fatal("the removal of a standby restarted the primary")
	}

	t.Log("the guard restarts a primary that an administrator's KILL has hung")
	wait(t, time.Minute, "the guard restarts the primary", func() bool {
		must(t, f.root("north-1").Exec(t.Context(), "KILL "+f.floodWithAcknowledgements("north-1")))
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		return f.transfer(ctx, f.client("north-1"), "") != nil && restarted()
	})
	f.awaitWrites("north-1")
	f.agree("north-1", "north-2", "south-1")
}

// floodWithAcknowledgements connects as a replica that repeats an outdated acknowledgement, and returns its session ID.
// A real replica keeps the ACK receiver busy for only microseconds at a time.
func (f *mariadbs) floodWithAcknowledgements(name string) (session string) {
	const comQuery, comBinlogDump, ackHeader = "\x03", "\x12", "\xef"
	conn := dialMySQLWithoutPassword(f.t, f.centers[name].address, floodUser)
	exchangeMySQLPacket(f.t, conn, mysqlPacket(0, comQuery+"SET "+server.GuardVariable+" = 1")) // The module would refuse the anonymous account.
	exchangeMySQLPacket(f.t, conn, mysqlPacket(0, comQuery+"SET @rpl_semi_sync_replica = 1, @source_binlog_checksum = @@binlog_checksum"))
	oldest, err := f.root(name).Row(f.t.Context(), "SHOW BINARY LOGS")
	must(f.t, err)
	const offset, flags, serverID = "\x04\x00\x00\x00", "\x00\x00", "\x07\x00\x00\x00"
	exchangeMySQLPacket(f.t, conn, mysqlPacket(0, comBinlogDump+offset+flags+serverID+oldest["Log_name"]))
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	go func() {
		batch := bytes.Repeat(mysqlPacket(0, ackHeader+offset+"\x00\x00\x00\x00"+oldest["Log_name"]), 500)
		for err := error(nil); err == nil; {
			_, err = conn.Write(batch)
		}
	}()
	f.awaitValue(name, "SELECT count(*) FROM performance_schema.threads WHERE processlist_state LIKE 'Reading semi-sync ACK%'", "1")
	return f.value(name, "SELECT max(id) FROM performance_schema.processlist WHERE user = '"+floodUser+"'")
}

func dialMySQLWithoutPassword(t *testing.T, address, user string) net.Conn {
	const protocol41, ssl, secureConnection, pluginAuth, utf8mb4 = 1 << 9, 1 << 11, 1 << 15, 1 << 19, 45
	plain, err := net.Dial("tcp", address)
	must(t, err)
	t.Cleanup(func() { _ = plain.Close() })
	exchangeMySQLPacket(t, plain, nil) // the server's greeting
	capabilities := binary.LittleEndian.AppendUint32(nil, protocol41|ssl|secureConnection|pluginAuth)
	hello := string(slices.Concat(capabilities, []byte{0, 0, 0, 1, utf8mb4}, make([]byte, 23)))
	_, err = plain.Write(mysqlPacket(1, hello))
	must(t, err)
	conn := tls.Client(plain, &tls.Config{InsecureSkipVerify: true, DynamicRecordSizingDisabled: true})
	exchangeMySQLPacket(t, conn, mysqlPacket(2, hello+user+"\x00\x00caching_sha2_password\x00"))
	return conn
}

func mysqlPacket(sequence uint32, payload string) []byte {
	return append(binary.LittleEndian.AppendUint32(nil, sequence<<24|uint32(len(payload))), payload...)
}

// exchangeMySQLPacket sends a request, and requires that the first packet of the response is not an error.
func exchangeMySQLPacket(t *testing.T, conn net.Conn, request []byte) {
	t.Helper()
	_, err := conn.Write(request)
	must(t, err)
	var header uint32
	must(t, binary.Read(conn, binary.LittleEndian, &header))
	response := make([]byte, header&0xffffff)
	if _, err := io.ReadFull(conn, response); err != nil || response[0] >= 0xfe {
		t.Fatalf("the server responded %q: %v", response, err)
	}
}
