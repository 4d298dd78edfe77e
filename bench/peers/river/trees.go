package main

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/coppicehq/coppice/bench/drive"
)

// treeTables are what a River user adds for trees: each parent's count of pending children, and their results.
const treeTables = `
CREATE TABLE tree_parent (id bigint PRIMARY KEY, parent bigint, pending int NOT NULL);
CREATE TABLE tree_result (parent bigint, child bigint, size int NOT NULL, PRIMARY KEY (parent, child));`

// manualTrees implements trees on top of River. A parent's job is inserted when its last child has finished.
type manualTrees struct {
	*system
	inTx bool // a child's result is written in the transaction that completes it
}

func manualTreeOpener(config river.Config, inTx bool) func(context.Context, drive.Env) (drive.System, error) {
	return func(ctx context.Context, env drive.Env) (drive.System, error) {
		made, err := opener(config)(ctx, env)
		if err != nil {
			return nil, err
		}
		_, err = env.Pool.Exec(ctx, treeTables)
		return &manualTrees{made.(*system), inTx}, err
	}
}

// child is a job of a tree that has no children.
type child struct {
	N      int  `json:"n"`
	Parent *int `json:"parent"`
}

// Kind returns the job's kind.
func (child) Kind() string { return "child" }

// parent is a job that has children.
type parent struct {
	N      int  `json:"n"`
	Parent *int `json:"parent"`
}

// Kind returns the job's kind.
func (parent) Kind() string { return "parent" }

func (s *manualTrees) InsertTrees(ctx context.Context, roots []drive.Node) error {
	var parents [][]any
	var leaves []river.InsertManyParams
	var add func(n drive.Node, up *int)
	add = func(n drive.Node, up *int) {
		if len(n.Children) == 0 {
			leaves = append(leaves, river.InsertManyParams{Args: child{n.N, up}})
			return
		}
		parents = append(parents, []any{n.N, up, len(n.Children)})
		for _, c := range n.Children {
			add(c, &n.N)
		}
	}
	for _, root := range roots {
		add(root, nil)
	}
	return pgx.BeginFunc(ctx, s.env.Pool, func(tx pgx.Tx) error {
		_, err := tx.CopyFrom(ctx, pgx.Identifier{"tree_parent"}, []string{"id", "parent", "pending"}, pgx.CopyFromRows(parents))
		if err == nil {
			_, err = s.client.InsertManyFastTx(ctx, tx, leaves)
		}
		return err
	})
}

func (s *manualTrees) Work(ctx context.Context, h drive.Handler) (func(context.Context) error, error) {
	config := s.config
	config.Workers = river.NewWorkers()
	river.AddWorker(config.Workers, river.WorkFunc(func(ctx context.Context, job *river.Job[child]) error {
		if err := h.Run(job.Args.N); err != nil {
			return err
		}
		return end(ctx, s, job, job.Args.N, job.Args.Parent, 1)
	}))
	river.AddWorker(config.Workers, river.WorkFunc(func(ctx context.Context, job *river.Job[parent]) error {
		var results, sum int
		err := s.env.Pool.QueryRow(ctx, "SELECT count(*), sum(size) FROM tree_result WHERE parent = $1", job.Args.N).Scan(&results, &sum)
		if err == nil {
			err = h.Gather(job.Args.N, results, sum)
		}
		if err != nil {
			return err
		}
		return end(ctx, s, job, job.Args.N, job.Args.Parent, 1+sum)
	}))
	client, err := river.NewClient(riverpgxv5.New(s.env.Pool), &config)
	if err != nil {
		return nil, err
	}
	if err := client.Start(ctx); err != nil {
		return nil, err
	}
	return client.Stop, nil
}

// database is a pool or a transaction.
type database interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// childEndedSQL keeps a result, and counts the parent down.
const childEndedSQL = `WITH kept AS (INSERT INTO tree_result VALUES ($1, $2, $3))
	UPDATE tree_parent SET pending = pending - 1 WHERE id = $1 RETURNING pending, parent`

// end stores a job's result for its parent, and inserts the parent's job if this was the last child.
func end[T river.JobArgs](ctx context.Context, s *manualTrees, job *river.Job[T], n int, up *int, size int) error {
	if up == nil {
		return nil
	}
	recordResult := func(db database, insert func(parent) error) error {
		next := parent{N: *up}
		var pending int
		if err := db.QueryRow(ctx, childEndedSQL, *up, n, size).Scan(&pending, &next.Parent); err != nil || pending > 0 {
			return err
		}
		return insert(next)
	}
	if !s.inTx {
		return recordResult(s.env.Pool, func(next parent) error {
			_, err := s.client.Insert(ctx, next, nil)
			return err
		})
	}
	return pgx.BeginFunc(ctx, s.env.Pool, func(tx pgx.Tx) error {
		err := recordResult(tx, func(next parent) error {
			_, err := s.client.InsertTx(ctx, tx, next, nil)
			return err
		})
		_, completed := river.JobCompleteTx[*riverpgxv5.Driver](ctx, tx, job)
		return errors.Join(err, completed)
	})
}

// CommitTimes returns the commit time of each parent's last child, which was the last to update the parent's row.
func (s *manualTrees) CommitTimes(ctx context.Context) (map[int]time.Time, error) {
	rows, err := s.env.Pool.Query(ctx, "SELECT id, pg_xact_commit_timestamp(xmin) FROM tree_parent WHERE pending = 0")
	if err != nil {
		return nil, err
	}
	out := map[int]time.Time{}
	var n int
	var at time.Time
	_, err = pgx.ForEachRow(rows, []any{&n, &at}, func() error {
		out[n] = at
		return nil
	})
	return out, err
}
