package summary

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// newestDeadRuns selects the trees of the newest $2 dead letters that are in the queues $1. A subquery follows it.
const newestDeadRuns = `SELECT d.root_id FROM (SELECT DISTINCT root_id
		FROM (SELECT root_id, queue FROM {s}.dead_jobs ORDER BY id DESC LIMIT $2::integer) d
		WHERE ` + inQueues + ` AND (SELECT true FROM {s}.period_runs ORDER BY root_id DESC LIMIT 1)) d
	CROSS JOIN LATERAL `

// supersededSQL lists up to 100 trees that have a later run, and dead letters in the queues $1. It reads the newest $2 entries of
// reruns_pkey and of dead_jobs_pkey, and uses dead_jobs_tree, reruns_original and the indexes of [endstate.PeriodOf].
var supersededSQL = `SELECT root_id FROM (SELECT root_id, original_id FROM {s}.reruns ORDER BY root_id DESC LIMIT $2::integer) r
	WHERE CASE WHEN (SELECT true FROM (SELECT queue FROM {s}.dead_jobs WHERE root_id = r.root_id LIMIT $2::integer) d WHERE ` + inQueues + ` LIMIT 1)
		THEN (SELECT max(root_id) FROM {s}.reruns WHERE original_id = r.original_id) > r.root_id END
	UNION ` + newestDeadRuns + endstate.PeriodOf("d.root_id") + ` p WHERE p.superseded_by > d.root_id OR ` + endstate.SupersededInPeriod("d.root_id", "p") + `
	ORDER BY root_id DESC LIMIT 100`

// unfinishedSuccessorSQL finds a live or dead tree among the latest runs of the trees $1. It uses the primary keys, reruns_original and
// the indexes of [endstate.PeriodOf].
func unfinishedSuccessorSQL() string {
	return `SELECT coalesce(max(latest.id), 0) FROM unnest($1::bigint[]) AS u(root)
	CROSS JOIN LATERAL (SELECT greatest((SELECT p.superseded_by FROM ` + endstate.PeriodOf("u.root") + ` p),
		(SELECT max(root_id) FROM {s}.reruns WHERE original_id = (SELECT original_id FROM {s}.reruns WHERE root_id = u.root))) AS id OFFSET 0) latest
	WHERE (SELECT true FROM {s}.jobs WHERE id = latest.id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = latest.id LIMIT 1)`
}

// UnfinishedSuccessor returns a run that supersedes dead letters and has not completed, or zero. Those are needed again if it is cancelled.
func UnfinishedSuccessor(s *Status) tree.ID { return s.successor }

// MergeSuccessor adds the [UnfinishedSuccessor] of one node to the status of a cluster.
func MergeSuccessor(sum, node *Status) { sum.successor = max(sum.successor, node.successor) }

// readSuperseded counts the dead letters that a retry by filter would leave, because a later run has replaced their tree.
// The status suggests deleting them, so it omits trees with rows that the later run did not repeat.
func (s *Status) readSuperseded(ctx context.Context, db *pgdb.DB, queues []string, limit int) error {
	if s.DeadLetters == 0 {
		return nil
	}
	roots, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[tree.ID], supersededSQL, queues, int32(limit))
	if err != nil {
		return err
	}
	unrepeated, err := deadletter.FindUnrepeated(ctx, db, roots, nil)
	for _, u := range unrepeated {
		roots = pgdb.Without(roots, func(root tree.ID) bool { return root == u.Tree })
	}
	if err != nil || len(roots) == 0 {
		return err
	}
	list, err := deadletter.DeadCauses(ctx, db, deadletter.DeadFilter{Queues: queues, RootIDs: roots}, 0)
	if err != nil {
		return err
	}
	s.SupersededTrees, s.SupersededLetters, s.SupersededCauses = roots, list.Total, map[string]int64{}
	for _, c := range list.Causes {
		s.SupersededCauses[c.ID] = c.Count
	}
	s.successor, err = pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[tree.ID], unfinishedSuccessorSQL(), pgdb.Bigints(roots))
	return err
}
