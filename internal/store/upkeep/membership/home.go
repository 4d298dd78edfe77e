package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
)

// ErrFailedRuns is wrapped by the error for a home node that must stay so for now.
var ErrFailedRuns = errors.New("only the home node can keep a retried run from overlapping another")

// ErrRunsWithNeeds is like [ErrFailedRuns], for steps with needs that have not ended.
var ErrRunsWithNeeds = errors.New("only the home node can release their steps")

// Successor returns the node that is the home node once n has gone.
func (s *Survey) Successor(n Node) (Node, error) {
	for _, other := range s.Nodes {
		// Unless n is lost, the choice ignores which nodes are down, so that a repeated drain copies to the same one.
		eligible := other.InService() && other.Accepts && (n.Contents != nil || other.State != Down)
		if other.Number != n.Number && (other.Home || n.Home && eligible) {
			return other, nil
		}
	}
	return Node{}, errLast(n)
}

// MoveHome hands the schedules and credentials of the home node to its successor. They are frozen before they are copied, and copied
// before the catalog names their new home, so no tick can fire on both. After an interruption, a second call finishes the work.
// [Node.ClearHome] must follow. Errors: [ErrFailedRuns], [ErrRunsWithNeeds].
func MoveHome(ctx context.Context, db *pgdb.DB, number int, by storetype.By) error {
	return change(ctx, db, number, func(s *Survey, n Node) error {
		if err := s.CheckDrain(ctx, n); err != nil || !n.Home {
			return err
		}
		home, err := s.Successor(n)
		if err == nil && !n.HomeMoving {
			err = freeze(ctx, n.DB)
		}
		if err != nil {
			return fmt.Errorf("%v is still the home node: %w", n, err)
		}
		if err = copyHome(ctx, n.DB, home.DB); err == nil {
			err = s.update(ctx, n, home, false)
		}
		if err != nil {
			return fmt.Errorf("move schedules and tokens to %v: %w; no schedule runs until you repeat this command", home, err)
		}
		return audit(ctx, home, by, "home_move", map[string]any{"before": n.Number, "after": home.Number})
	})
}

// ClearHome deletes the copies that [MoveHome] left for the programs that had not seen the move.
func (n *Node) ClearHome(ctx context.Context) error {
	if n.Home || !n.HomeMoving {
		return nil
	}
	return alter(ctx, n.DB, cluster.ClearHomeSQL(), nil)
}

// failedRunsSQL counts the runs that may not overlap, and that can be retried or wait after a retry. It scans the dead letters, without
// locks. A schedule forgets old runs, so it also looks at their metadata.
const failedRunsSQL = `WITH names AS (SELECT name FROM {s}.schedules WHERE on_overlap <> 'allow')
	SELECT count(*) FROM (SELECT root_id FROM {s}.schedule_waits UNION
		SELECT root_id FROM (SELECT root_id, meta FROM {s}.dead_jobs UNION ALL SELECT root_id, meta FROM {s}.dismissed_jobs) d
		WHERE root_id IN (SELECT job_id FROM {s}.schedule_runs WHERE started_at IS NOT NULL AND schedule IN (TABLE names))
			OR CASE WHEN ` + jobsql.MayHaveSchedule + ` THEN meta ->> '` + reserved.Schedule + `' END IN (TABLE names)) r`

// runsWithNeedsSQL counts the runs in which a step waits for needs or may do so again, and those that a bulk operation will repeat.
// It takes no locks.
const runsWithNeedsSQL = `SELECT count(*) FROM (
	SELECT root_id FROM {s}.need_steps WHERE job_id IN (SELECT id FROM {s}.jobs UNION ALL SELECT id FROM {s}.dead_jobs)
	UNION SELECT p.root_id FROM {s}.need_repeats JOIN {s}.periods p USING (schedule, starts_at, position, kind)) r`

// freeze stops ticks and changes to credentials, after those in progress.
func freeze(ctx context.Context, node *pgdb.DB) error {
	return alter(ctx, node, cluster.NotHome.CloseSQL()+cluster.HomeMoving.CloseSQL(), func(tx pgx.Tx) error {
		var withNeeds, failed int
		if err := tx.QueryRow(ctx, node.SQL(runsWithNeedsSQL)).Scan(&withNeeds); err != nil {
			return err
		}
		if withNeeds > 0 {
			return fmt.Errorf("it has %s with needs to finish or delete first, because %w", human.Plural(withNeeds, "run"), ErrRunsWithNeeds)
		}
		if err := tx.QueryRow(ctx, node.SQL(failedRunsSQL)).Scan(&failed); err != nil || failed == 0 {
			return err
		}
		return fmt.Errorf("it has %s to finish or delete first, because %w", human.Plural(failed, "failed scheduled run"), ErrFailedRuns)
	})
}

const (
	// readRunsSQL scans schedule_runs, and looks up in history_id how those ended that no scheduler has seen end.
	readRunsSQL = `SELECT json_agg(to_jsonb(r) || jsonb_build_object('state', coalesce(
		(SELECT h.state FROM {s}.history h WHERE h.id = r.job_id AND r.started_at IS NOT NULL LIMIT 1), r.state)))::text FROM {s}.schedule_runs r`
	// writeRunsSQL gives the runs new ids, which order them. It skips the schedules that were copied before.
	writeRunsSQL = `INSERT INTO {s}.schedule_runs OVERRIDING USER VALUE
		SELECT * FROM json_populate_recordset(NULL::{s}.schedule_runs, $1::text::json)
		WHERE schedule NOT IN (SELECT name FROM {s}.schedules) ORDER BY id`
)

// copyHome copies what only the home node has, in one transaction.
func copyHome(ctx context.Context, from, to *pgdb.DB) error {
	return alter(ctx, to, cluster.NotHome.OpenSQL(), func(tx pgx.Tx) error {
		if err := copyPeriods(ctx, from, tx); err != nil {
			return err
		}
		if err := cluster.CopyRows(ctx, from, tx, readRunsSQL, writeRunsSQL); err != nil {
			return err
		}
		for _, table := range []string{"schedules", "api_tokens", "api_sessions", "api_nonces"} {
			if err := cluster.CopyTable(ctx, from, tx, table); err != nil {
				return err
			}
		}
		return nil
	})
}
