package deadletter

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// mustStaySQL is true if an operator has set what happens to the dead letters of the queue $1, or has yet to decide about one of the tree $2.
// It uses queues_pkey and dead_jobs_tree, without locks.
const mustStaySQL = `SELECT EXISTS (SELECT FROM {s}.queues WHERE name = $1::text AND (archive OR dead_retention IS NOT NULL OR dead_floor IS NOT NULL))
	OR EXISTS (SELECT FROM {s}.dead_jobs d WHERE d.root_id = $2::bigint AND ` + Undecided + `)`

// DeleteReplaced deletes the dead letters of a tree that a new one replaces, and returns how many stay. No operator has asked for
// this delete, so it leaves those of a queue with a retention or an archive to the reaper, and all if one is [Undecided].
// Locks: as [DeleteDead].
func DeleteReplaced(ctx context.Context, db *pgdb.DB, root tree.ID, queue string, by storetype.By) (left int64, err error) {
	mustStay, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[bool], mustStaySQL, queue, int64(root))
	var ids []tree.ID
	if err == nil && !mustStay {
		ids, err = endstate.JobsIn(ctx, db, db.Autocommit(), root, endstate.JobStatesWith(endstate.StartOver, endstate.Yes)...)
	}
	var skipped Skipped
	for chunk := range slices.Chunk(ids, MaxDeleteEntries) {
		if err == nil { // the filter is checked under the lock, in case one has been kept since
			_, err = DeleteStillMatching(ctx, db, DeadFilter{RootID: root, Queue: queue, Kept: new(false)}, chunk, by, &skipped)
		}
	}
	if err := errors.Join(err, skipped.Err("delete dead letters")); err != nil {
		return 0, err
	}
	return CountDead(ctx, db, DeadFilter{RootID: root})
}
