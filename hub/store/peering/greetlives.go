package peering

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"tripod.dev/tripod/hub/store/admission"
)

// protocolLives is the ALPN name by which both ends of a Raft connection know that they
// tell each other of their starts after their levels.
const protocolLives = "tripod-raft/3"

// compareLives lets two members speak Raft if neither finds out, by what the other knows
// of it, that its disk has forgotten something. One that does ends.
func (i *Introduction) compareLives(conn net.Conn, peer string, deadline time.Time) error {
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	own := *i.Admission.Now.Load()
	life, of := own.Life(), i.Acquaintances.Of(peer)
	var hello []byte
	for _, n := range []uint64{life.Disk, life.Start, life.Mark, of.Disk, of.Start, of.Mark, of.Term, of.Index} {
		hello = binary.BigEndian.AppendUint64(hello, n)
	}
	if _, err := conn.Write(hello); err != nil {
		return fmt.Errorf("cannot send this member's restart history to hub member %q: %w", peer, err)
	}
	var answer [64]byte
	if _, err := io.ReadFull(conn, answer[:]); err != nil {
		return fmt.Errorf("cannot read the restart history of hub member %q: %w", peer, err)
	}
	n := func(at int) uint64 { return binary.BigEndian.Uint64(answer[8*at:]) }
	why := own.Contradiction(admission.Known{Disk: n(3), Start: n(4), Mark: n(5), Term: n(6), Index: n(7)})
	verdict := []byte{1}
	if why != "" {
		verdict[0] = 0
		i.Forget(fmt.Sprintf("%s, according to hub member %s", why, peer))
	}
	if _, err := conn.Write(verdict); err != nil {
		return fmt.Errorf("cannot send the result of the stale-disk check to hub member %q: %w", peer, err)
	}
	if why != "" {
		return admission.ErrUnadmitted
	}
	if _, err := io.ReadFull(conn, verdict); err != nil {
		return fmt.Errorf("cannot read the result of the stale-disk check from hub member %q: %w", peer, err)
	}
	if verdict[0] == 0 {
		return fmt.Errorf("hub member %q has lost writes that it had acknowledged, so it will restart and resynchronize from the other members automatically",
			peer)
	}
	if n(2) != 0 {
		if err := i.Acquaintances.Met(peer, admission.Known{Disk: n(0), Start: n(1), Mark: n(2)}); err != nil {
			return err
		}
	}
	return conn.SetDeadline(time.Time{})
}
