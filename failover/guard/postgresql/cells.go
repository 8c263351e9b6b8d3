package postgresql

import (
	"context"
	"encoding/json"
	"fmt"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/postgresql/internal/cell"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// cellRules precede a dataset's own rules in pg_hba.conf. The database "all" does not match physical replication.
const cellRules = "local     all          " + cell.RowsUser + "  trust\n" +
	"hostssl   all          " + cell.MoveUser + "," + cell.ReferenceUser + "  all  scram-sha-256\n" +
	"host      all,replication " + cell.RowsUser + "," + cell.MoveUser + "," + cell.ReferenceUser + " all reject\n"

// cellService implements guard.Cell.
type cellService struct {
	*cell.Service
	log    *cell.ServerLog
	volume string
}

func newCellService(p *place) cellService {
	log := &cell.ServerLog{}
	return cellService{log: log, volume: p.volume.Path(), Service: cell.New(cell.Config{
		SocketDirectory: p.volume.Path("run"), Port: p.cfg.Port, Passfile: p.volume.Path("tripod", "move-passfile"),
		WriteFile: func(path string, content []byte) error { return p.writeOwned(path, content, 0o600) },
		FreeBytes: func() int64 {
			_, free := diskSpace(p.data())
			return free
		},
		RunTool: func(ctx context.Context, name string, args ...string) ([]byte, error) {
			return p.tool(ctx, "", name, args...)
		},
		Log: log,
	})}
}

func (s cellService) Do(ctx context.Context, encoded []byte) ([]byte, error) {
	var request cellcommand.Request
	if err := json.Unmarshal(encoded, &request); err != nil {
		return nil, fmt.Errorf("tripod-guard cannot decode the hub's KeySpace command (%w). Check that both run the same Tripod version: %w",
			err, guard.ErrRefused)
	}
	var err error
	response := cellcommand.Response{Outcome: cellcommand.Done, Protocol: cellcommand.Protocol}
	if request.Step == cellcommand.SpoolPoint {
		err = spoolPoint(s.volume, request.PointName, request.Point)
	} else {
		response, err = s.Service.Do(ctx, request)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(response)
}
