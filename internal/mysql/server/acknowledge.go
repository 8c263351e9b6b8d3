package server

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"
)

// Acknowledge tells a primary that its standby has the binlog up to an offset in a file, which ends
// the wait of the commits below it. The caller must have proof of that. The login must be Local.
//
// MariaDB has no statement for this. But it takes the position from which a semi-synchronous
// replica asks for the binlog as acknowledged (Repl_semi_sync_master::dump_start), so this function
// asks as one and hangs up. MySQL does the same, with other names for the variables.
func Acknowledge(ctx context.Context, l Login, file string, offset int64) error {
	if offset > math.MaxUint32 {
		return fmt.Errorf("cannot send the semi-synchronous acknowledgment for binlog file %s, because offset %d is out of range for the replication protocol",
			file, offset)
	}
	var raw net.Conn
	cfg := l.config()
	cfg.DialFunc = func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		raw, err = new(net.Dialer).DialContext(ctx, network, address)
		return raw, err
	}
	c := open(cfg)
	defer c.Close()
	if err := c.Exec(ctx, `SET @rpl_semi_sync_slave = 1, @master_binlog_checksum = @@binlog_checksum, @mariadb_slave_capability = 4,
		@rpl_semi_sync_replica = 1, @source_binlog_checksum = @@binlog_checksum`); err != nil {
		return err
	}
	// COM_BINLOG_DUMP has the offset, flags, the replica's server ID and the file.
	const binlogDump, nonBlocking, noServerID, errorPacket = 0x12, 1, 0, 0xff
	command := binary.LittleEndian.AppendUint32([]byte{binlogDump}, uint32(offset))
	command = binary.LittleEndian.AppendUint16(command, nonBlocking)
	command = append(binary.LittleEndian.AppendUint32(command, noServerID), file...)
	packet := append(binary.LittleEndian.AppendUint32(nil, uint32(len(command))), command...)
	var answer [5]byte
	err := raw.SetDeadline(time.Now().Add(dialTimeout))
	if err == nil {
		_, err = raw.Write(packet)
	}
	if err == nil {
		_, err = io.ReadFull(raw, answer[:])
	}
	if err == nil && answer[4] == errorPacket {
		err = errors.New("the server rejected the binlog position")
	}
	if err != nil {
		return fmt.Errorf("cannot send the semi-synchronous acknowledgment for binlog file %s up to offset %d: %w", file, offset, err)
	}
	return nil
}
