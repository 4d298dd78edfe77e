package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// LaggingSequence is an id sequence whose value is below an id in use, so it will produce duplicate ids.
type LaggingSequence struct {
	Sequence string // as SQL
	Taken    int64  // the highest id in use
}

// behindSQL compares each sequence with the highest id in use, read from the ends of jobs_pkey, dead_jobs_pkey, every
// partition's history_id, workers_pkey and jobs_running. It skips sequences that the role cannot read, and takes no
// locks.
const behindSQL = `SELECT name, taken FROM (
	SELECT 'job_ids' AS name, {seq} AS seq, greatest((SELECT max(id) FROM {s}.jobs), (SELECT max(id) FROM {s}.dead_jobs), (SELECT max(id) FROM {s}.history)) AS taken
	UNION ALL
	SELECT 'worker_ids', {workers}, greatest((SELECT max(id) FROM {s}.workers), (SELECT max(worker_id) FROM {s}.jobs WHERE state = 'running'))
) s WHERE taken > CASE WHEN has_sequence_privilege(seq, 'SELECT, USAGE') THEN coalesce(pg_sequence_last_value(seq), 0) END`

// LaggingSequences lists the id sequences that are below the ids in use. This happens when rows are copied without
// their sequences, as in logical replication; new jobs would then get duplicate ids.
func (s *Store) LaggingSequences(ctx context.Context) ([]LaggingSequence, error) {
	rows, err := s.pool.Query(ctx, s.sql(behindSQL))
	if err != nil {
		return nil, fmt.Errorf("compare ids: %w", err)
	}
	behind, err := pgx.CollectRows(rows, pgx.RowToStructByPos[LaggingSequence])
	if err != nil {
		return nil, fmt.Errorf("compare ids: %w", err)
	}
	for i := range behind {
		behind[i].Sequence = s.quoted + "." + behind[i].Sequence
	}
	return behind, nil
}
