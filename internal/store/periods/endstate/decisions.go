package endstate

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// IsDecision reports whether an operator has said that a job in this state is not to run.
func (s State) IsDecision() bool { return s == CompletedByOperator || s == Dismissed }

// JobStatesWith returns the states of a job for which the table gives an operation a verdict.
func JobStatesWith(op Operation, verdict Verdict) []State {
	states := States()
	states = states[:slices.Index(states, Purged)+1] // the states of trees follow
	return slices.DeleteFunc(states, func(s State) bool { return Decide(s, op) != verdict })
}

// wasRerunSQL reads the audit log, which outlasts the history and the records of reruns. It uses audit_tree, without locks.
const wasRerunSQL = `SELECT EXISTS (SELECT FROM {s}.audit WHERE root_id = $1::bigint AND CASE action WHEN 'rerun' THEN detail -> 'to' IS NOT NULL END)`

// WasRerun reports whether a rerun has superseded a tree, even if both have expired.
func WasRerun(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID) (was bool, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(wasRerunSQL), []any{int64(root)}, pgdb.ScanTxRow(&was))
	return was, err
}

// onceOnlySQL uses audit_tree, the primary keys, history_id and the three indexes of trees, without locks.
const onceOnlySQL = `SELECT NOT EXISTS (SELECT FROM {s}.audit WHERE root_id = $1::bigint AND CASE action
		WHEN 'cancel' THEN job_id = $1::bigint AND actor <> 'coppice' WHEN 'delete' THEN (detail -> 'jobs')::jsonb @> to_jsonb($1::bigint) END)
	AND EXISTS (SELECT FROM (
		SELECT steps, effect FROM {s}.jobs WHERE id = $1::bigint
		UNION ALL SELECT steps, effect FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL
		UNION ALL SELECT steps, effect FROM {s}.dead_jobs WHERE root_id = $1::bigint
		UNION ALL SELECT steps, effect FROM {s}.history WHERE id = $1::bigint
		UNION ALL SELECT steps, effect FROM {s}.history WHERE root_id = $1::bigint AND parent_id IS NOT NULL
	) j WHERE steps IS NOT NULL OR effect IS NOT NULL)`

// RepeatNeedsDecision reports whether a tree has begun once-only effects, and no operator has given it up by cancelling or deleting
// its root. A deadline or a missing child is no decision to run those steps again.
func RepeatNeedsDecision(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID) (needs bool, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(onceOnlySQL), []any{int64(root)}, pgdb.ScanTxRow(&needs))
	return needs, err
}
