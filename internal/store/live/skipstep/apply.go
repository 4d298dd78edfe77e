package skipstep

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// These statements use jobs_pkey, jobs_tree and results_pkey, and lock only rows that the transaction has inserted.
const (
	// childrenSQL lists the live jobs below the root $1.
	childrenSQL = `SELECT id, parent_id, coalesce(child_key, ''), ` + jobsql.After + `,
			kind = '` + tree.SignalKind + `' AND skip_on_timeout IS NOT TRUE, (` + jobsql.HasProducerKey + `) IS TRUE
		FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL ORDER BY id + 0`

	// passOnSQL gives the jobs $1 the dependencies $2, and records which of those are new. The metadata stays compact and sorted.
	passOnSQL = `UPDATE {s}.jobs j SET meta = (
			SELECT ('{' || string_agg(to_json(key)::text || ':' || value::text, ',' ORDER BY key COLLATE "C") || '}')::json FROM (
				SELECT * FROM json_each(j.meta) WHERE key NOT IN ('` + reserved.After + `', '` + reserved.PassedOn + `')
				UNION ALL SELECT '` + reserved.After + `', to_json(u.keys)
				UNION ALL SELECT '` + reserved.PassedOn + `', to_json(string_agg(to_json(k)::text, chr(10)))
				FROM json_array_elements_text(u.keys::json) AS k WHERE k <> ALL (` + jobsql.After + `)) e)
		FROM unnest($1::bigint[], $2::text[]) AS u(id, keys) WHERE j.id = ANY (ARRAY[u.id])`
)

// skipSQL moves the jobs $1 to the history as skipped. Those in $2 have parents that stay, and count as completed there. Their rows in
// results unblock their dependents. The indexes and locks are those above.
var skipSQL = sync.OnceValue(func() string {
	return `WITH removed AS (
		DELETE FROM {s}.jobs j USING unnest($1::bigint[]) AS u(id) WHERE j.id = ANY (ARRAY[u.id]) RETURNING j.*
	), steps AS (
		SELECT * FROM removed WHERE id = ANY ($2::bigint[])
	), archived AS (
		INSERT INTO {s}.history (` + jobsql.JobColumns + `, state, skipped, actor, error, finished_at)
		SELECT ` + jobsql.JobColumnsWith(map[string]string{"pending": `0`, "completed": `p.completed + p.pending`, "held": `false`}) + `,
			'completed', true, $3::text, concat_ws(': ', 'skipped by ' || $3::text, $4::text), statement_timestamp() FROM removed p
	), deleted_results AS (
		DELETE FROM {s}.results r USING removed g WHERE r.parent_id = ANY (ARRAY[g.id])
	), counted AS (
		UPDATE {s}.jobs p SET pending = pending - m.n, completed = completed + m.n,
			state = CASE WHEN pending > m.n OR NOT sealed THEN state WHEN run_at > clock_timestamp() THEN 'scheduled' ELSE 'ready' END
		FROM (SELECT parent_id, count(*) AS n FROM steps GROUP BY 1) m WHERE p.id = ANY (ARRAY[m.parent_id])
	), audited AS (
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT root_id, id, 'skip_step', queue, $3::text, $4::text, json_build_object('step', child_key) FROM steps
	)
	INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key, outcome)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key, 'skipped' FROM steps`
})

// Apply completes the steps with the keys as skipped, with their descendants. tx must have inserted the tree, so that no worker has
// seen them. Errors: [ErrRefused].
func Apply(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, keys []string, by storetype.By) error {
	if len(keys) == 0 {
		return nil
	}
	jobs, err := readJobs(ctx, db, tx, root)
	if err != nil {
		return err
	}
	steps, err := Find(jobs, keys)
	if err != nil {
		return err
	}
	return skip(ctx, db, tx, jobs, steps, by)
}

// ApplyTo is [Apply] for a caller that has found the steps.
func ApplyTo(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, steps []tree.ID, by storetype.By) error {
	if len(steps) == 0 {
		return nil
	}
	jobs, err := readJobs(ctx, db, tx, root)
	if err != nil {
		return err
	}
	return skip(ctx, db, tx, jobs, steps, by)
}

func readJobs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID) ([]Job, error) {
	jobs := []Job{{ID: root}}
	err := pgdb.QueryTx(ctx, tx, db.SQL(childrenSQL), []any{int64(root)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var j Job
		err := row.Scan(&j.ID, &j.Parent, &j.Key, &j.After, &j.Signal, &j.Producer)
		jobs = append(jobs, j)
		return err
	}))
	return jobs, err
}

func skip(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []Job, steps []tree.ID, by storetype.By) error {
	removed := map[int64]bool{}
	waitedFor := map[sibling][]string{}
	var topmost []int64
	var remaining []Job
	for _, j := range jobs {
		switch {
		case removed[int64(j.Parent)]:
			removed[int64(j.ID)] = true
		case slices.Contains(steps, j.ID):
			removed[int64(j.ID)] = true
			topmost = append(topmost, int64(j.ID))
			waitedFor[sibling{j.Parent, j.Key}] = j.After
		default:
			remaining = append(remaining, j)
		}
	}
	if err := passOn(ctx, db, tx, remaining, waitedFor); err != nil {
		return err
	}
	return db.ExecTx(ctx, tx, skipSQL(), pgdb.SortedKeys(removed), topmost, by.Actor, pgdb.OrNull(by.Reason))
}

// passOn makes the dependents of skipped steps wait for what those steps waited for. A skipped step ends at once, so they would
// otherwise start too early.
func passOn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []Job, waitedFor map[sibling][]string) error {
	var ids []int64
	var lists []string
	for _, j := range jobs {
		after := slices.Clone(j.After)
		for i := 0; i < len(after); i++ {
			for _, key := range waitedFor[sibling{j.Parent, after[i]}] {
				if !slices.Contains(after, key) {
					after = append(after, key)
				}
			}
		}
		if len(after) > len(j.After) {
			slices.Sort(after)
			list, _ := json.Marshal(after) // strings always encode
			ids = append(ids, int64(j.ID))
			lists = append(lists, string(list))
		}
	}
	if ids == nil {
		return nil
	}
	if err := db.ExecTx(ctx, tx, passOnSQL, ids, lists); err != nil {
		return err
	}
	// A job watches its last dependency by default, and that may now be one whose result was reused.
	return db.ExecTx(ctx, tx, `SELECT {s}.unblock({name}, $1::bigint[], '{}')`, ids)
}
