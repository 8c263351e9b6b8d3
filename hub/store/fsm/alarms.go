package fsm

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3alarm"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// loadAlarms reads the committed alarms of a database.
func (s *Machine) loadAlarms(be backend.Backend) error {
	alarms, err := v3alarm.NewAlarmStore(s.zap, schema.NewAlarmBackend(s.zap, be))
	if err != nil {
		return fmt.Errorf("cannot read the alarms: %w", err)
	}
	s.Alarms.Store(alarms)
	s.Full.Store(len(s.Alarms.Load().Get(pb.AlarmType_NOSPACE)) > 0)
	return nil
}

// alarm applies a command. While NOSPACE of any member stands, what grows is
// refused on every member alike when it is applied; see execute.
func (s *Machine) alarm(r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	response := &pb.AlarmResponse{Header: s.header()}
	switch r.Action {
	case pb.AlarmRequest_ACTIVATE:
		response.Alarms = append(response.Alarms, s.Alarms.Load().Activate(types.ID(r.MemberID), r.Alarm))
	case pb.AlarmRequest_DEACTIVATE:
		if taken := s.Alarms.Load().Deactivate(types.ID(r.MemberID), r.Alarm); taken != nil {
			response.Alarms = append(response.Alarms, taken)
		}
	}
	s.Full.Store(len(s.Alarms.Load().Get(pb.AlarmType_NOSPACE)) > 0)
	return response, nil
}
