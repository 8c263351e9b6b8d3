package peering

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/fsm"
)

// protocolLevels is the ALPN name by which both ends of a Raft connection know
// that they tell each other their levels after their lineages. A build that knows
// no levels offers and takes none, and understands the first.
const protocolLevels = "tripod-raft/2"

// compareLevels lets a member speak Raft only if it understands what is in force at
// the other end. One that learns that it is too old itself stops; what it has
// applied stays good.
func (i *Introduction) compareLevels(conn net.Conn, peer string, extended bool) error {
	mine := i.Levels()
	theirs := fsm.TellLevels{Member: peer, Level: commandset.FirstLevel, Understands: commandset.FirstLevel}
	if extended {
		hello := binary.BigEndian.AppendUint32(nil, mine.Level)
		hello = binary.BigEndian.AppendUint32(hello, mine.Understands)
		if _, err := conn.Write(hello); err != nil {
			return fmt.Errorf("cannot send the feature level to hub member %q: %w", peer, err)
		}
		var answer [8]byte
		if _, err := io.ReadFull(conn, answer[:]); err != nil {
			return fmt.Errorf("cannot read the feature level of hub member %q: %w", peer, err)
		}
		theirs.Level, theirs.Understands = binary.BigEndian.Uint32(answer[:]), binary.BigEndian.Uint32(answer[4:])
	}
	if mine.Understands < theirs.Level {
		err := &commandset.TooOldError{Member: mine.Member, Understands: mine.Understands, Level: theirs.Level, Met: "hub member " + peer}
		mine.Stop(fmt.Errorf("this hub member must stop: %w", err))
		return err
	}
	if theirs.Understands < mine.Level {
		return &commandset.TooOldError{Member: peer, Understands: theirs.Understands, Level: mine.Level, Met: "the hub"}
	}
	return nil
}
