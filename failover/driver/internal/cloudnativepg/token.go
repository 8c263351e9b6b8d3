package cloudnativepg

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/driver"
)

// A token is base64-encoded JSON that describes the shutdown checkpoint in the control file of a demoted primary. The hub passes
// only positions between agents, so the target reads these values from that control file again.
const tokenQuery = `SELECT json_build_object('databaseSystemIdentifier', system_identifier::text, 'latestCheckpointTimelineID', timeline_id::text,
	'latestCheckpointREDOLocation', redo_lsn, 'redoWalFile', redo_wal_file, 'timeOfLatestCheckpoint', checkpoint_time, 'operatorVersion', 'tripod')
	FROM pg_control_system(), pg_control_checkpoint()`

// finalPosition returns the first position that only a replica with the token's shutdown checkpoint reaches.
func finalPosition(token string) (driver.Position, error) {
	var content struct {
		Timeline string `json:"latestCheckpointTimelineID"`
		Redo     string `json:"latestCheckpointREDOLocation"`
	}
	if err := json.NewDecoder(base64.NewDecoder(base64.StdEncoding, strings.NewReader(token))).Decode(&content); err != nil {
		return driver.Position{}, fmt.Errorf("cannot decode the Cluster's status.demotionToken: %w", err)
	}
	position, err := parsePosition(content.Timeline, content.Redo)
	position.Bytes++
	return position, err
}

// promotionToken fails until this member has replayed all WAL of the demoted source. The operator then accepts the token at once,
// which matters because the switchover can no longer roll back when the token is used.
func (m *member) promotionToken(ctx context.Context, sourceName string) (string, error) {
	if m.isDelayed() {
		return "", refuse(delayedReplica)
	}
	local, source, err := m.inspectWith(ctx, sourceName)
	if err != nil {
		return "", err
	}
	if !source.inRecovery || !local.inRecovery {
		return "", refuse("PostgreSQL is running as a primary in this cluster or in cluster %s", sourceName)
	}
	var content, replayed string
	if err := source.query(ctx, tokenQuery, &content); err != nil {
		return "", err
	}
	if err := local.query(ctx, fmt.Sprintf("SELECT pg_last_wal_replay_lsn() = '%s'", source.flushed), &replayed); err != nil {
		return "", err
	}
	if replayed != "t" || local.systemID != source.systemID || local.history.Current != source.history.Current {
		return "", fmt.Errorf("the replica has not replayed the WAL of cluster %s up to %s on timeline %d", sourceName, source.flushed, source.history.Current)
	}
	return base64.StdEncoding.EncodeToString([]byte(content)), nil
}
