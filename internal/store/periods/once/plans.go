package once

import (
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// Prospect is a run that an action would start or continue.
type Prospect struct {
	Tree    tree.ID    // the tree that it continues or copies; 0: it is New
	InPlace bool       // it continues Tree
	New     period.Run // with the time of the request as its tick
	Args    []byte     // of the root of a new run, unencrypted; they matter if it has other params than its tick
	Steps   []string   // the once-only steps that would run; "" is the root
}

// Foresee returns what [Start] would answer now for each of the steps, so that a plan says what will happen. A step with rows
// gets the answer of its finalizer. It takes no locks.
func Foresee(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, p Prospect) (answers []Answer, err error) {
	r := &run{Run: p.New, readable: true}
	if p.Tree != 0 {
		r, err = readRun(ctx, db, tx, p.Tree)
	} else {
		err = r.identify(ctx, db, tx, tree.Spec{Args: p.Args})
	}
	if err != nil {
		return nil, err
	}
	var own tree.ID
	if p.InPlace {
		own = p.Tree
	}
	jobs := pgdb.Column(p.Steps, func(name string) *job {
		return &job{root: own, run: r, step: name, isStep: true, stepIsOnce: true, work: work{Identity: r.identity, name: name}}
	})
	if err := readRecords(ctx, db, tx, jobs); err != nil {
		return nil, err
	}
	if err := readPastSteps(ctx, db, tx, jobs); err != nil {
		return nil, err
	}
	if err := readOtherNames(ctx, db, tx, jobs); err != nil {
		return nil, err
	}
	if err := readForgotten(ctx, db, tx, jobs); err != nil {
		return nil, err
	}
	if p.InPlace {
		if err := readOwnSteps(ctx, db, tx, own, jobs); err != nil {
			return nil, err
		}
	}
	answers = pgdb.Column(jobs, (*job).decide)
	for i, a := range answers {
		if a.Verdict == Skip && a.cause.unknownRows { // the rows come before the finalizer, and none of them is known to have been done
			answers[i].Verdict = Ask
		}
	}
	if !p.InPlace {
		if err := readRowsOfSteps(ctx, db, tx, jobs, answers); err != nil {
			return nil, err
		}
	}
	stored, err := db.QueryIDsTx(ctx, tx, storedSQL, pgdb.Column(answers, func(a Answer) int64 { return int64(a.cause.job) }))
	for i, a := range answers {
		answers[i].ResultLost = a.Verdict == Skip && !slices.Contains(stored, int64(a.cause.job)) && !jobs[i].hadNoResult(a.cause)
	}
	return answers, err
}

// IdentityOf returns the identity of a stored tree's work. It takes no locks.
func IdentityOf(ctx context.Context, db *pgdb.DB, root tree.ID) (standing.Identity, error) {
	r, err := readRun(ctx, db, db.Autocommit(), root)
	if err != nil {
		return standing.Identity{}, err
	}
	return r.identity, nil
}

// ownStepsSQL reads the live and dead root $1, and its steps. It uses the primary keys and the indexes of trees, without locks.
const ownStepsSQL = `SELECT CASE WHEN id = $1::bigint THEN '' ELSE coalesce(child_key, kind) END, coalesce(once_repeat_at, 'epoch'), round > 0 AND NOT blocked
	FROM (SELECT id, child_key, kind, once_repeat_at, round, ` + jobsql.Blocked + ` AS blocked FROM {s}.jobs
			WHERE id = ANY ($1::bigint || ARRAY(SELECT id FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id = $1::bigint))
		UNION ALL SELECT id, child_key, kind, once_repeat_at, round, ` + jobsql.Blocked + ` FROM {s}.dead_jobs
			WHERE id = ANY ($1::bigint || ARRAY(SELECT id FROM {s}.dead_jobs WHERE root_id = $1::bigint AND parent_id = $1::bigint))) j`

// readOwnSteps adds what the jobs of a tree that goes on already have. One that was inserted to be repeated still is. One that has listed
// its rows goes on with those, and each of them has an answer of its own.
func readOwnSteps(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, steps []*job) error {
	var name string
	var repeatAt time.Time
	var hasRows bool
	return pgdb.QueryTx(ctx, tx, db.SQL(ownStepsSQL), []any{int64(root)}, pgdb.ScanEach([]any{&name, &repeatAt, &hasRows}, func() {
		for _, j := range steps {
			if (name == "" || name == j.step) && repeatAt.After(j.repeatAt) {
				j.repeatAt = repeatAt
			}
			if name == j.step && hasRows {
				j.events = nil
			}
		}
	}))
}

// storedSQL lists those of the jobs $1 that are in the history, using history_id, without locks.
const storedSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id) WHERE (SELECT true FROM {s}.history WHERE id = u.id LIMIT 1)`

// repeatSQL uses jobs_pkey and jobs_tree. The transaction has inserted the rows.
const repeatSQL = `UPDATE {s}.jobs SET once_repeat_at = clock_timestamp() WHERE id = ANY (ARRAY(
	SELECT id FROM {s}.jobs WHERE id = $1::bigint AND kind = ANY ($2::text[])
	UNION ALL SELECT id FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND coalesce(child_key, kind) = ANY ($2::text[])) || $3::bigint[])`

// decideCopiesSQL gives each new job $2 what a retry by id would have left in its original $1, if that is an undecided dead letter. It uses
// the primary keys.
const decideCopiesSQL = `UPDATE {s}.jobs j SET once_decided_at = clock_timestamp(), once_repeat_at = d.once_repeat_at
	FROM unnest($1::bigint[], $2::bigint[]) AS u(original, copy) CROSS JOIN LATERAL (SELECT once_repeat_at FROM {s}.dead_jobs
		WHERE id = u.original AND starts_with(effect, '` + reserved.OnceEffect + `') OFFSET 0) d WHERE j.id = ANY (ARRAY[u.copy])`

// DecideCopies follows [Repeat] for the jobs that an operator has named by id. To name an undecided dead letter is to say that this job did
// not do its work, as a retry by id does. That says nothing of other jobs, so the copy is still skipped if one of them has paid meanwhile.
func DecideCopies(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, originals, copies []tree.ID) error {
	if len(originals) == 0 {
		return nil
	}
	return db.ExecTx(ctx, tx, decideCopiesSQL, pgdb.Bigints(originals), pgdb.Bigints(copies))
}

// Repeat lets the named jobs of a tree that tx has inserted, and the jobs below them, do their work although it has happened. A name is a
// key, or the kind of a job without one. Further jobs may be given by their ids.
func Repeat(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, names []string, ids ...tree.ID) error {
	if len(names) == 0 {
		return nil
	}
	return db.ExecTx(ctx, tx, repeatSQL, int64(root), names, append([]int64{}, pgdb.Bigints(ids)...))
}
