package attempt

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// InputsPage is a number of inputs whose values can be read together, whatever their sizes.
const InputsPage = 100

// InputsQuery asks for the inputs of a live job.
type InputsQuery struct {
	Job tree.ID
	Key string // "": all

	// Parent is the [Input.Parent] of Key, if it is known. The job's list of dependencies is then not read again.
	Parent tree.ID
	// FewValues omits the values of all but the first [InputsPage] dependencies of the job, and of each ancestor.
	FewValues bool
}

// Input is what became of one dependency.
type Input struct {
	Key, Kind  string
	ID, Parent tree.ID
	Outcome    string // completed, skipped or cancelled; "": there is no record of it
	Value      []byte // JSON, as stored; nil: none
	Omitted    bool   // it has a value, which FewValues left out
}

// inputsSQL reads the dependencies of each job, and then those of the ancestors that it was blocked with: those inserted as
// finalizers, whose first round it is in. It uses the primary keys and results_child, without locks. A step that was blocked
// only by its needs gives a row without a key.
const inputsSQL = `WITH RECURSIVE chain AS (
		SELECT q.n, q.key, q.few, j.* FROM unnest($1::bigint[], $2::text[], $3::bigint[], $4::boolean[]) WITH ORDINALITY AS q(id, key, parent, few, n)
		CROSS JOIN LATERAL (SELECT coalesce(nullif(q.parent, 0), parent_id) AS parent_id, parent_round,
				CASE WHEN q.parent = 0 THEN ` + jobsql.DeclaredAfter + ` ELSE ARRAY[q.key] END AS keys, ` + jobsql.HasNeeds + ` AS has_needs
			FROM {s}.jobs WHERE id = q.id AND CASE WHEN q.parent = 0 THEN ` + jobsql.HasInputs + ` ELSE true END OFFSET 0) j
		UNION ALL
		SELECT c.n, c.key, c.few, p.parent_id, p.parent_round, ` + jobsql.DeclaredAfter + `, ` + jobsql.HasNeeds + `
		FROM (SELECT * FROM chain WHERE key <> ALL (keys) AND coalesce(parent_round, 1) = 1 OFFSET 0) c CROSS JOIN LATERAL (
			SELECT parent_id, parent_round, meta FROM {s}.jobs WHERE id = c.parent_id
			UNION ALL SELECT parent_id, parent_round, meta FROM {s}.dead_jobs WHERE id = c.parent_id LIMIT 1) p
		WHERE ` + jobsql.HasInputs + ` AND ` + jobsql.StartsAsFinalizer + `
	)
	SELECT c.n, ` + inputColumns + `, CASE WHEN NOT c.few OR k.n <= $5::integer THEN r.value END, r.value IS NOT NULL
	FROM chain c CROSS JOIN LATERAL unnest(CASE WHEN c.has_needs AND c.keys = '{}' THEN '{""}' ELSE c.keys END) WITH ORDINALITY AS k(key, n)
	LEFT JOIN LATERAL (` + jobsql.ResultByKey + `) r ON true
	WHERE c.key IN ('', k.key)`

// knownInputsSQL is inputsSQL for queries that all have a Parent, with the same indexes.
const knownInputsSQL = `SELECT k.n, ` + inputColumns + `, r.value, r.value IS NOT NULL
	FROM unnest($1::bigint[], $2::text[], $3::bigint[]) WITH ORDINALITY AS k(id, key, parent, n)
	CROSS JOIN LATERAL (SELECT k.parent AS parent_id FROM {s}.jobs WHERE id = k.id OFFSET 0) c
	LEFT JOIN LATERAL (` + jobsql.ResultByKey + `) r ON true`

// inputColumns describe the dependency k of job c, whose row of results is r.
// A once-only step that is skipped has the result of the job that did its work, so its dependents see it as completed.
const inputColumns = `k.key, coalesce(r.kind, ''), coalesce(r.child_id, 0),
		CASE WHEN r.child_id IS NULL THEN '' WHEN r.value IS NOT NULL THEN 'completed' ELSE ` + jobsql.ChildOutcome + ` END, coalesce(c.parent_id, 0)`

// inputsStatement returns the cheapest statement that answers all the queries.
func inputsStatement(queries []InputsQuery) (text string, args []any) {
	args = []any{
		pgdb.Column(queries, func(q InputsQuery) int64 { return int64(q.Job) }),
		pgdb.Column(queries, func(q InputsQuery) string { return q.Key }),
		pgdb.Column(queries, func(q InputsQuery) int64 { return int64(q.Parent) }),
	}
	if !slices.ContainsFunc(queries, func(q InputsQuery) bool { return q.Parent == 0 }) {
		return knownInputsSQL, args
	}
	return inputsSQL, append(args, pgdb.Column(queries, func(q InputsQuery) bool { return q.FewValues }), int32(InputsPage))
}

// IsOnlyDependency reports whether a job's stored metadata is known to list just this dependency. It compares the text, and so is
// false for a key that JSON escapes.
func IsOnlyDependency(meta []byte, key string) bool {
	before, _, found := bytes.Cut(meta, []byte(`"`+reserved.After+`":"[\"`+key+`\"]"`))
	return found && !bytes.HasSuffix(before, []byte(`\`)) && !strings.ContainsAny(key, `"\`)
}

// queryKey is a key among the inputs for one query.
type queryKey struct {
	query int
	key   string
}

// Inputs returns the inputs for each query, in one round trip. Of several with one key, the nearest counts. A job that is no longer
// live gets nil. One that waited only for needs gets an empty list.
func Inputs(ctx context.Context, db *pgdb.DB, queries ...InputsQuery) (out [][]Input, err error) {
	text, args := inputsStatement(queries)
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts}, pgdb.Step{
		SQL: db.SQL(text), Args: args,
		Rows: func(rows pgx.Rows) error {
			out = make([][]Input, len(queries))
			var n int
			var in Input
			var hasValue bool
			seen := map[queryKey]bool{}
			_, err := pgx.ForEachRow(rows, []any{&n, &in.Key, &in.Kind, &in.ID, &in.Outcome, &in.Parent, &in.Value, &hasValue}, func() error {
				if out[n-1] == nil {
					out[n-1] = []Input{}
				}
				if key := (queryKey{n, in.Key}); in.Key != "" && !seen[key] {
					seen[key], in.Omitted = true, hasValue && in.Value == nil
					out[n-1] = append(out[n-1], in)
				}
				return nil
			})
			return err
		},
	})
	if err != nil {
		return nil, fmt.Errorf("read the inputs of job %d: %w", queries[0].Job, err)
	}
	return out, nil
}

// ReadOmitted fills in the omitted values of some inputs of a job. It returns false if the job is no longer live.
func ReadOmitted(ctx context.Context, db *pgdb.DB, job tree.ID, inputs []Input) (live bool, err error) {
	found, err := Inputs(ctx, db, pgdb.Column(inputs, func(in Input) InputsQuery { return InputsQuery{Job: job, Key: in.Key, Parent: in.Parent} })...)
	for i := range found {
		if len(found[i]) == 0 {
			return false, nil
		}
		inputs[i] = found[i][0]
	}
	return err == nil, err
}
