package mariadb

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
)

// This file makes mariadb-dump write FLOAT values exactly. MariaDB's text protocol rounds
// them to six digits, so a dump stores 16777215 as 16777200. The tool has no option for that, and no
// other session can share its snapshot. So its one connection passes through this proxy, which
// casts FLOAT columns to DOUBLE in the queries that read the rows. The proxy also applies
// server.SessionSettings, for which the tool has no option either.

// dumpColumns are the names of the FLOAT columns of each table. Tables and columns are quoted as
// sqlquote.MySQLIdentifier does it, and a table has its database.
type dumpColumns map[string][]string

// serveDumpProxy relays one connection from listener to the server of login, over TLS, and returns when
// the client has hung up. It fails if the client has not read every table of floats.
func serveDumpProxy(ctx context.Context, listener net.Listener, login server.Login, floats dumpColumns) error {
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	client, err := listener.Accept()
	if err != nil {
		return err
	}
	defer client.Close()
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", login.Address)
	if err != nil {
		return err
	}
	var answers sync.WaitGroup
	defer answers.Wait()
	defer plain.Close()
	defer context.AfterFunc(ctx, func() { _ = plain.Close() })()
	source, err := logInForDump(client, plain, login.Trust.ClientConfig(login.Address))
	if err != nil {
		return fmt.Errorf("cannot log in to the source database at %s for the dump: %w", login.Address, err)
	}
	answers.Go(func() {
		_, _ = io.Copy(client, source) // the client reports an answer that is cut short
		_ = client.Close()
	})
	r := dumpRewriter{floats: floats, unread: maps.Clone(floats)}
	for {
		p, err := readPacket(client)
		if err != nil {
			return r.checkComplete()
		}
		if p.sequence == 0 {
			p.payload = r.rewrite(p.payload)
		}
		if err := p.write(source); err != nil {
			return errors.Join(err, client.Close())
		}
	}
}

const okPacket, errorPacket = 0x00, 0xff

// packet is one of MariaDB's client/server protocol.
type packet struct {
	sequence byte
	payload  []byte
}

func readPacket(from io.Reader) (packet, error) {
	var header [4]byte
	if _, err := io.ReadFull(from, header[:]); err != nil {
		return packet{}, err
	}
	p := packet{sequence: header[3], payload: make([]byte, binary.LittleEndian.Uint32(header[:])&0xffffff)}
	_, err := io.ReadFull(from, p.payload)
	return p, err
}

func (p packet) write(to io.Writer) error {
	_, err := to.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(p.payload))|uint32(p.sequence)<<24), p.payload...))
	return err
}

// relayDump passes one packet on, with shift added to its sequence number.
func relayDump(from io.Reader, to io.Writer, shift int) ([]byte, error) {
	p, err := readPacket(from)
	if err != nil {
		return nil, err
	}
	p.sequence += byte(shift)
	return p.payload, p.write(to)
}

// logInForDump relays the handshake of a client without TLS. It inserts the request for TLS, which is the
// beginning of the client's response, so the server counts one packet more than the client.
func logInForDump(client, plain net.Conn, config *tls.Config) (net.Conn, error) {
	const clientSSL, requestSize = 0x800, 32
	if _, err := relayDump(plain, client, 0); err != nil {
		return nil, err
	}
	response, err := readPacket(client)
	if err != nil || len(response.payload) < requestSize {
		return nil, errors.Join(errors.New("mariadb-dump did not answer the connection handshake"), err)
	}
	binary.LittleEndian.PutUint32(response.payload, binary.LittleEndian.Uint32(response.payload)|clientSSL)
	if err := (packet{response.sequence, response.payload[:requestSize]}).write(plain); err != nil {
		return nil, err
	}
	source := tls.Client(plain, config)
	response.sequence++
	for err = response.write(source); err == nil; _, err = relayDump(client, source, 1) {
		answer, err := relayDump(source, client, -1)
		if err != nil || len(answer) == 0 || answer[0] == errorPacket {
			return source, err
		}
		if answer[0] == okPacket {
			return source, applySessionSettings(source)
		}
	}
	return nil, err
}

func applySessionSettings(source net.Conn) error {
	if err := (packet{payload: []byte(comQuery + "SET " + server.SessionSettings)}).write(source); err != nil {
		return err
	}
	answer, err := readPacket(source)
	if err == nil && !bytes.HasPrefix(answer.payload, []byte{okPacket}) {
		return fmt.Errorf("the server rejected the session's settings: %q", answer.payload)
	}
	return err
}

// dumpRewriter follows the commands of one session.
type dumpRewriter struct {
	floats, unread dumpColumns
	database       string
}

const (
	quotedName = "`(?:[^`]|``)+`"
	// readRows begins each query for a table's rows (dump_table in MariaDB's client/mysqldump.c).
	readRows = comQuery + "SELECT /*!40001 SQL_NO_CACHE */ "
	comQuery = "\x03"
	initDB   = "\x02"
)

var (
	name      = regexp.MustCompile(quotedName)
	rowsQuery = regexp.MustCompile("(?s)^((?:" + quotedName + "|[^`])+?)( FROM (" + quotedName + ").*)$")
)

func (r *dumpRewriter) rewrite(command []byte) []byte {
	if database, changes := bytes.CutPrefix(command, []byte(initDB)); changes {
		r.database = sqlquote.MySQLIdentifier(string(database))
	}
	query, reads := strings.CutPrefix(string(command), readRows)
	parts := rowsQuery.FindStringSubmatch(query)
	if !reads || parts == nil {
		return command
	}
	table, cast := r.database+"."+parts[3], 0
	columns := name.ReplaceAllStringFunc(parts[1], func(column string) string {
		if !slices.Contains(r.floats[table], column) {
			return column
		}
		cast++
		return "CAST(" + column + " AS DOUBLE) AS " + column
	})
	if cast == len(r.floats[table]) {
		delete(r.unread, table)
	}
	return []byte(readRows + columns + parts[2])
}

func (r *dumpRewriter) checkComplete() error {
	if len(r.unread) > 0 {
		return fmt.Errorf("cloning failed, because the dump may have rounded the FLOAT columns of table %s",
			slices.Min(slices.Collect(maps.Keys(r.unread))))
	}
	return nil
}
