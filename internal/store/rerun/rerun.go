// Package rerun inserts a new tree that repeats all or part of one that has ended. docs/internals/reruns.md has the protocol.
//
//   - read.go: the shape of the old tree
//   - decide.go: which of its jobs run again, are reused or are left out
//   - undone.go: work that a failure job has undone
//   - describe.go: the counts and warnings
//   - copy.go: the new rows
package rerun

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/backlog"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/overlap"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// ErrRefused means that a tree cannot be repeated correctly.
var ErrRefused = errors.New("refused")

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// Options select what is repeated. Package store documents the fields.
type Options struct {
	From    tree.ID         // zero: none
	FromKey string          // "": none
	FansOut map[string]bool // by kind
	DryRun  bool            // nothing is written
}

// Job is a job of the old tree.
type Job struct {
	ID        tree.ID
	Kind, Key string
}

// Result describes a rerun. Package store documents the fields.
type Result struct {
	Tree, Source, From         tree.ID
	Repeated, Reused, OnceOnly int
	Jobs                       []Job
	Queues, Warnings           []string
}

// Run repeats the tree of job id, in one transaction. After a broken connection, the old tree's audit log tells whether it
// committed. Locks: the row of the tree's schedule, if that allows no overlap; then only new rows.
func Run(ctx context.Context, db *pgdb.DB, id tree.ID, o Options, by jobsql.By) (out Result, err error) {
	if err := by.Check(); err != nil && !o.DryRun {
		return out, err
	}
	named, err := jobsql.ReadJob(ctx, db, id)
	if err != nil {
		return out, err
	}
	switch {
	case strings.HasPrefix(named.Queue, backlog.LocalRunPrefix):
		err = refuse("only its pipeline has the programs, so no worker would run a copy; use coppice run FILE --from STEP, or --new")
	case named.RootID != id && o.From == 0 && o.FromKey == "":
		err = refuse("job %d is not the root; rerun tree %d, either whole or from that job", id, named.RootID)
	default:
		err = db.Transact(ctx, pgdb.TxOptions{Snapshot: o.DryRun}, func(tx pgx.Tx) (err error) {
			out, err = run(ctx, db, pgdb.PgxTx(tx), named.RootID, o, by)
			return err
		})
	}
	if err != nil {
		return Result{}, fmt.Errorf("rerun tree %d: %w", named.RootID, err)
	}
	return out, nil
}

func run(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, o Options, by jobsql.By) (out Result, err error) {
	jobs, err := read(ctx, db, tx, root)
	if err != nil {
		return out, err
	}
	from, err := find(jobs, o)
	if err != nil {
		return out, err
	}
	if err := decide(jobs, from, o.FansOut); err != nil {
		return out, err
	}
	if err := checkNotUndone(ctx, db, tx, jobs[0]); err != nil {
		return out, err
	}
	runs, err := overlap.Find(ctx, db, tx, []int64{int64(root)}, !o.DryRun)
	if err != nil {
		return out, err
	}
	runs = overlap.Turns{}.Assign(runs, []tree.ID{root})
	out = describe(jobs, from, runs)
	if o.DryRun {
		return out, nil
	}
	if out.Tree, err = insert(ctx, db, tx, jobs); err != nil {
		return out, err
	}
	err = db.ExecTx(ctx, tx, auditSQL, int64(root), int64(out.Tree), int64(from.ID), jobs[0].queue, by.Actor, pgdb.OrNull(by.Reason),
		int32(out.Repeated), int32(out.Reused))
	if err != nil {
		return out, err
	}
	for i := range runs {
		runs[i].RootID = out.Tree
	}
	return out, overlap.Record(ctx, db, tx, runs)
}

// auditSQL records the rerun of tree $1 from job $3 as tree $2, for both trees.
const auditSQL = `INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
	SELECT root, job, 'rerun', $4::text, $5::text, $6::text, json_build_object(link, other, 'jobs', $7::integer, 'reused', $8::integer)
	FROM (VALUES ($1::bigint, $3::bigint, 'to', $2::bigint), ($2::bigint, $2::bigint, 'from', $1::bigint)) AS r(root, job, link, other)`
