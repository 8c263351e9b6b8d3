package fsm

import (
	"context"
	"crypto/ed25519"
	"sync/atomic"

	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/settings"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// Book is the address book of the members: committed records first, and what
// this member's configuration says of those that have none yet, as in a new hub
// before its first leader.
type Book struct {
	Machine *Machine
	First   []settings.Member
	// heard is a leader of whom another member has told this one, which has no data.
	heard atomic.Pointer[settings.Member]
}

// Lookup finds a member by name.
func (b *Book) Lookup(name string) (settings.Member, bool) {
	if record := b.Record(name); record != nil {
		return MemberOf(record), true
	}
	for _, m := range b.First {
		if m.Name == name {
			return m, true
		}
	}
	if heard := b.heard.Load(); heard != nil && heard.Name == name {
		return *heard, true
	}
	return settings.Member{}, false
}

// Hear notes where a leader is found that nothing here names.
func (b *Book) Hear(m settings.Member) {
	if _, known := b.Lookup(m.Name); !known {
		b.heard.Store(&m)
	}
}

// Named are the names of the members of the first configuration, and of a leader that was
// heard of.
func (b *Book) Named() []string {
	var names []string
	for _, m := range b.First {
		names = append(names, m.Name)
	}
	if heard := b.heard.Load(); heard != nil {
		names = append(names, heard.Name)
	}
	return names
}

// NameAt is the name of the member whose Raft listener is at address; empty if
// it is nobody's.
func (b *Book) NameAt(address string) string {
	for _, record := range b.Records() {
		if record.GetRaftAddress() == address {
			return record.GetName()
		}
	}
	for _, m := range b.First {
		if m.RaftAddress == address {
			return m.Name
		}
	}
	return ""
}

// Record is the committed record of a member; nil if it has none.
func (b *Book) Record(name string) *raftlogv1.MemberRecord {
	for _, r := range b.read(commandset.MembersPrefix+name, nil) {
		return r
	}
	return nil
}

// Records are all committed ones, by name.
func (b *Book) Records() []*raftlogv1.MemberRecord {
	return b.read(commandset.MembersPrefix, prefixEnd(commandset.MembersPrefix))
}

func (b *Book) read(key string, end []byte) []*raftlogv1.MemberRecord {
	var out []*raftlogv1.MemberRecord
	for _, value := range b.Machine.Values(key, end) {
		record := &raftlogv1.MemberRecord{}
		if err := proto.Unmarshal(value, record); err != nil {
			// Only this package writes them; a newer build may have changed them.
			b.Machine.log.Error("cannot read a hub member's addresses from the hub's database", "key", key, "error", err)
			continue
		}
		out = append(out, record)
	}
	return out
}

// Values are those of the keys in a range, as applied on this member.
func (s *Machine) Values(key string, end []byte) [][]byte {
	if err := s.Readers.Enter(); err != nil {
		return nil
	}
	defer s.Readers.Leave()
	result, err := s.KV.Range(context.Background(), []byte(key), end, mvcc.RangeOptions{})
	if err != nil {
		s.log.Error("cannot read internal metadata from the hub's database", "key", key, "error", err)
		return nil
	}
	out := make([][]byte, 0, len(result.KVs))
	for _, kv := range result.KVs {
		out = append(out, kv.Value)
	}
	return out
}

// MemberOf returns the names and addresses in a record.
func MemberOf(r *raftlogv1.MemberRecord) settings.Member {
	return settings.Member{
		Name: r.GetName(), Region: r.GetRegion(), Center: r.GetCenter(), Address: r.GetAddress(),
		RaftAddress: r.GetRaftAddress(), PeerAddress: r.GetPeerAddress(),
	}
}

func RecordOf(m settings.Member, replaces string) *raftlogv1.MemberRecord {
	return &raftlogv1.MemberRecord{
		Name: m.Name, Region: m.Region, Center: m.Center, Address: m.Address,
		RaftAddress: m.RaftAddress, PeerAddress: m.PeerAddress, Replaces: replaces,
	}
}

// Admission is the record of a member that is being let in; nil if there is none.
func (b *Book) Admission(name string) *raftlogv1.AdmissionRecord {
	values := b.Machine.Values(commandset.AdmissionPrefix+name, nil)
	if len(values) == 0 {
		return nil
	}
	record := &raftlogv1.AdmissionRecord{}
	if err := proto.Unmarshal(values[0], record); err != nil {
		b.Machine.log.Error("cannot read the resynchronization state of a hub member from the hub's database", "peer", name, "error", err)
	}
	return record
}

func (s *Machine) Sealed() bool { return len(s.Values(commandset.SealKey, nil)) > 0 }

// Operators are the registered keys, by operator.
func (s *Machine) Operators() map[string]ed25519.PublicKey {
	keys := map[string]ed25519.PublicKey{}
	for _, value := range s.Values(commandset.OperatorsPrefix, prefixEnd(commandset.OperatorsPrefix)) {
		record := &raftlogv1.OperatorKey{}
		if err := proto.Unmarshal(value, record); err != nil || len(record.GetPublicKey()) != ed25519.PublicKeySize {
			s.log.Error("an operator's public key for signing hub recoveries is unreadable and is ignored", "operator", record.GetOperator(), "error", err)
			continue
		}
		keys[record.GetOperator()] = record.GetPublicKey()
	}
	return keys
}
