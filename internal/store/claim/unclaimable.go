package claim

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	// unclaimableLook is how many plain, keyed and due jobs are tried, each: as many as a claim may reach.
	unclaimableLook = 2_000
	// unclaimableMost bounds the jobs reported. With more, the problem is not specific to individual jobs.
	unclaimableMost = 100
)

// inLineSQL lists the jobs that a claim may touch, using the same indexes: ready plain jobs, keyed jobs and due
// scheduled jobs. It takes no locks.
var inLineSQL = `SELECT id FROM (` + search{limit: `$4::integer`}.text(0) + `) plain
UNION ALL SELECT id FROM (` + search{keyed: true, limit: `$4::integer`}.text(0) + `) keyed
UNION ALL (SELECT d.id FROM {s}.jobs d WHERE d.queue = $1::text AND d.state = 'scheduled' AND NOT d.held AND d.run_at <= now() ORDER BY d.run_at, d.id LIMIT $4::integer)`

// tryClaimSQL simulates a claim, to be rolled back: it claims the given jobs, or parks those blocked by their group. It
// uses jobs_pkey and jobs_group, and skips locked rows.
var tryClaimSQL = `WITH line AS MATERIALIZED (
	SELECT j.id, ` + jobsql.IsGroupHead + ` AS its FROM {s}.jobs j WHERE j.id = ANY ($1::bigint[]) AND j.state IN ('ready', 'scheduled') FOR UPDATE OF j SKIP LOCKED
), parked AS (
	UPDATE {s}.jobs j SET parked = j.state = 'ready' FROM line l WHERE j.id = ANY (ARRAY[l.id]) AND NOT l.its
)
UPDATE {s}.jobs j SET worker_id = $2::bigint, ` + claimed("false") + `
FROM line l
WHERE j.id = ANY (ARRAY[l.id]) AND l.its
RETURNING ` + claimedColumns

// Unclaimable finds jobs whose claim times out or is rejected ([pgdb.IsRefused]), for example by a trigger or because the
// row is damaged. One such job blocks its whole queue until it is listed in [ClaimRequest.Except]. Unclaimable bisects
// with trial claims and rolls them all back.
func Unclaimable(ctx context.Context, db *pgdb.DB, r ClaimRequest) ([]tree.ID, error) {
	line, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[tree.ID], inLineSQL, r.Queue, r.WorkKinds, r.FinalizeKinds, int32(unclaimableLook))
	if err != nil {
		return nil, fmt.Errorf("look for jobs that cannot be claimed: %w", err)
	}
	line = slices.DeleteFunc(line, func(id tree.ID) bool { return slices.Contains(r.Except, id) })
	var found []tree.ID
	err = pgdb.InBatches(&pgdb.StateOf[claimSizes](db).trial, line, func(ids []tree.ID) error {
		err := db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, db.SQL(tryClaimSQL), pgdb.Column(ids, func(id tree.ID) int64 { return int64(id) }), int64(r.WorkerID)); err != nil {
				return err
			}
			return pgdb.ErrRollback
		})
		if errors.Is(err, pgdb.ErrRollback) {
			return nil
		}
		return err
	}, func(id tree.ID, _ error) error {
		if found = append(found, id); len(found) == unclaimableMost {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, fmt.Errorf("look for jobs that cannot be claimed: %w", err)
	}
	return found, nil
}

var (
	errEnough = errors.New("enough")
)

var notHeld = regexp.MustCompile(`NOT (\w)\.held`)

// but rewrites a claim statement to skip the jobs given to claimOptions. If there are none, the text and therefore the
// plan are unchanged.
func but(text string, except []tree.ID) string {
	if len(except) == 0 {
		return text
	}
	return notHeld.ReplaceAllString(text, `NOT $1.held AND $1.id <> ALL (current_setting('coppice.except')::bigint[])`)
}

// claimOptions returns the options of a claim's transaction, which include the jobs to skip.
func claimOptions(except []tree.ID) pgdb.TxOptions {
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, Commit: pgdb.AsyncCommit}
	if len(except) == 0 {
		return o
	}
	ids := make([]string, len(except))
	for i, id := range except {
		ids[i] = strconv.FormatInt(int64(id), 10)
	}
	o.Set, o.SetArgs = `set_config('coppice.except', $1::text, true)`, []any{"{" + strings.Join(ids, ",") + "}"}
	return o
}

// claimSizes holds the batch sizes of the claim protocol.
type claimSizes struct {
	trial  pgdb.BatchSize // jobs in a trial claim
	unpark pgdb.BatchSize // jobs unparked
}
