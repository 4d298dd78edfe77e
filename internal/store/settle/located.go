package settle

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// MinLocated is the number of completions from which a batch is settled by location. Fewer would save less time than it
// takes to write the rest of the batch in a second transaction.
const MinLocated = 200

// Overrides lets tests settle smaller batches by location.
type Overrides struct{ MinLocated int }

// inBatch is the 1-based position of row j in the ascending ids $1, by binary search. If j is not among them, it is
// that of another job, or 0.
const inBatch = `width_bucket(j.id, $1::bigint[])`

// completeLocatedSQL is completeByIDSQL without its index lookups. It deletes the rows that are still at their locations
// ($4), under a valid fence, and not locked. It never waits for a row, so lock order does not matter.
//
// A join with the batch would restart the scan for each row, which costs as much as the index. So each row looks up its
// values in the arrays. The results are one string of bytes ($6) with their starts ($7) and sizes ($8), because
// reaching the nth element of a text[] reads all elements before it.
var completeLocatedSQL = `gone AS (
	DELETE FROM {s}.jobs j
	WHERE j.ctid = ANY (ARRAY(
		SELECT j.ctid FROM {s}.jobs j
		WHERE j.ctid = ANY ($4::tid[]) AND j.worker_id + 0 = $3::bigint
			AND j.id + 0 = ($1::bigint[])[` + inBatch + `] AND j.claim_seq = ($2::bigint[])[` + inBatch + `]
		FOR UPDATE SKIP LOCKED))
	RETURNING ($5::boolean[])[` + inBatch + `] AS keep, 'completed'::text AS became,
		CASE WHEN $6::bytea IS NOT NULL THEN nullif(convert_from(
			substr($6::bytea, ($7::integer[])[` + inBatch + `], ($8::integer[])[` + inBatch + `]), pg_client_encoding()), '')::json END AS new_result,
		NULL::text AS note, ` + goneSQL + `
)`

// located reports whether completeLocatedSQL can write the outcome.
func (e *Outcome) located() bool {
	return e.End == Completed && e.Error == "" && e.Location != jobsql.Location{}
}

// settleLocated writes the completions of a sorted batch whose rows have not moved since their claims, in one
// transaction, and reports all other outcomes as lost. It returns nil if there are too few to be worth it.
//
// Locks: the parents by ascending id, then the jobs with SKIP LOCKED.
func settleLocated(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, batch []*Outcome) (*Result, error) {
	threshold := cmp.Or(pgdb.StateOf[Overrides](db).MinLocated, MinLocated)
	if len(batch) < threshold {
		return nil, nil //nolint:nilnil // nothing was tried
	}
	located := slices.DeleteFunc(slices.Clone(batch), func(e *Outcome) bool { return !e.located() })
	if len(located) < threshold {
		return nil, nil //nolint:nilnil // nothing was tried
	}
	done := NewSettleReader(len(located))
	var steps []pgdb.Step
	if parents := parentsOf(located); len(parents) > 0 {
		steps = append(steps, pgdb.Step{SQL: db.SQL(LockSQL), Args: []any{parents}}, pgdb.Step{SQL: db.SQL(LockDeadSQL), Args: []any{parents}})
	}
	steps = append(steps, pgdb.Step{SQL: db.SQL(completionsLocatedSQL.Of(located)), Args: locatedArgs(worker, located), Rows: done.Read})
	if err := db.Batch(ctx, done.options(), steps...); err != nil {
		return nil, err
	}
	settled := done.Settled(batch)
	settled.Woken = pgdb.Union(settled.Woken, markedQueues(located))
	return settled, nil
}

// locatedArgs returns the parameters of completeLocated.
func locatedArgs(worker tree.WorkerID, endings []*Outcome) []any {
	var results []byte
	var starts, sizes []int32
	for i, e := range endings {
		if len(e.Result) == 0 {
			continue
		}
		if starts == nil {
			starts, sizes = make([]int32, len(endings)), make([]int32, len(endings))
		}
		starts[i], sizes[i] = int32(len(results)+1), int32(len(e.Result))
		results = append(results, e.Result...)
	}
	ids, seqs := FenceArgs(endings)
	return []any{
		ids, seqs, int64(worker),
		pgdb.Column(endings, func(e *Outcome) pgtype.TID { return jobsql.TID(e.Location) }),
		pgdb.Column(endings, func(e *Outcome) bool { return e.Keep }),
		results, starts, sizes,
	}
}
