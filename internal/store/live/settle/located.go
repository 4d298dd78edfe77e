package settle

import (
	"cmp"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// MinLocated is the number of completions from which a batch is settled by location. Fewer would save less time than it
// takes to write the rest of the batch in a second transaction.
const MinLocated = 200

// Overrides lets tests settle smaller batches by location.
type Overrides struct{ MinLocated int }

// batchIndex is the 1-based position of row j in the ascending ids $1, by binary search. If j is not among them, it is
// that of another job, or 0.
const batchIndex = `width_bucket(j.id, $1::bigint[])`

// deleteLocatedSQL is deleteFencedSQL without its index lookups. It deletes the rows that are still at their locations
// ($4), under a valid fence, and not locked. It never waits for a row, so lock order does not matter.
const deleteLocatedSQL = `
	DELETE FROM {s}.jobs j
	WHERE j.ctid = ANY (ARRAY(
		SELECT j.ctid FROM {s}.jobs j
		WHERE j.ctid = ANY ($4::tid[]) AND j.worker_id + 0 = $3::bigint
			AND j.id + 0 = ($1::bigint[])[` + batchIndex + `] AND j.claim_seq = ($2::bigint[])[` + batchIndex + `]
		FOR UPDATE SKIP LOCKED))`

// locatedOutcome is the outcome of row j, in the columns of removeByIDSQL.
//
// A join with the batch would restart the scan for each row, which costs as much as the index. So each row looks up its
// values in the arrays. The results are one string of bytes ($6) with their starts ($7) and sizes ($8), because
// reaching the nth element of a text[] reads all elements before it.
const locatedOutcome = `($5::boolean[])[` + batchIndex + `] AS keep, 'completed'::text AS final_state,
		CASE WHEN $6::bytea IS NOT NULL THEN nullif(convert_from(
			substr($6::bytea, ($7::integer[])[` + batchIndex + `], ($8::integer[])[` + batchIndex + `]),
			pg_client_encoding()), '')::json END AS new_result,
		NULL::text AS note`

// completeLocatedSQL is completeByIDSQL for completions that are found by location.
//
// Handing some seventy columns from the DELETE to the INSERT takes a fifth of the statement's time. So the history of standalone jobs is copied
// from the deleted rows themselves, which the statement's snapshot still sees. That is safe only here: a DELETE that waits for a row may
// delete a newer version of it. Jobs in trees hand their columns on, because their parents need the results too. A second scan would
// compute those twice, and a join by ctid asks the kernel for the table's size at each row.
var completeLocatedSQL = sync.OnceValue(func() completeVariants {
	const (
		keys  = `, j.followed, j.limit_key, j.group_key, j.tree_limit, j.root_id, j.queue`
		ended = `(SELECT j.*, ` + locatedOutcome + `
		FROM {s}.jobs j WHERE j.ctid = ANY (ARRAY(SELECT place FROM removed))) ended`
	)
	with := func(columns string) string {
		return `WITH removed AS (` + deleteLocatedSQL + `
	RETURNING j.ctid AS place, j.id, j.claim_seq, j.awaited` + columns + `
), ` + historySQL(ended, workerVersion)
	}
	whole := `removed AS (` + deleteLocatedSQL + `
	RETURNING ` + locatedOutcome + `, ` + removedColumns + `
)`
	return completeVariants{
		standalone: with(``) + selectSettled,
		keyed:      with(keys) + `, ` + unparkSQL + selectSettled,
		trees:      newCompleteVariants(whole, unparkSQL, workerVersion).trees,
	}
})

// locatedCompletions returns the outcomes that completeLocatedSQL can write, or nil if they are too few to be worth it.
func locatedCompletions(db *pgdb.DB, batch []*Outcome) []*Outcome {
	threshold := cmp.Or(pgdb.StateOf[Overrides](db).MinLocated, MinLocated)
	if len(batch) < threshold {
		return nil
	}
	located := slices.DeleteFunc(slices.Clone(batch), func(o *Outcome) bool {
		return o.End != Completed || o.Error != "" || o.Location == jobsql.Location{}
	})
	if len(located) < threshold {
		return nil
	}
	return located
}

// locatedSteps returns the transaction that writes those sorted completions whose rows have not moved since their claims.
// Locks: the parents by ascending id, then the jobs with SKIP LOCKED.
func locatedSteps(db *pgdb.DB, worker tree.WorkerID, located []*Outcome, c *collector) (steps []pgdb.Step) {
	if parents := parentsOf(located); len(parents) > 0 {
		steps = LockSteps(db, parents, parents)
	}
	return append(steps, pgdb.Step{SQL: db.SQL(completeLocatedSQL().choose(located)), Args: locatedArgs(worker, located), Rows: c.read})
}

func locatedArgs(worker tree.WorkerID, outcomes []*Outcome) []any {
	var results []byte
	var starts, sizes []int32
	for i, o := range outcomes {
		if len(o.Result) == 0 {
			continue
		}
		if starts == nil {
			starts, sizes = make([]int32, len(outcomes)), make([]int32, len(outcomes))
		}
		starts[i], sizes[i] = int32(len(results)+1), int32(len(o.Result))
		results = append(results, o.Result...)
	}
	ids, seqs := fenceArgs(outcomes)
	return []any{
		ids, seqs, int64(worker),
		// pgx encodes plain slices of these types by reflection.
		pgtype.FlatArray[pgtype.TID](pgdb.Column(outcomes, func(o *Outcome) pgtype.TID { return jobsql.TID(o.Location) })),
		pgtype.FlatArray[bool](pgdb.Column(outcomes, func(o *Outcome) bool { return o.Keep })),
		results, starts, sizes,
	}
}
