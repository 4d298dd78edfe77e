package main

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"

	"github.com/coppicehq/coppice/bench/drive"
)

// root is a job that inserts others.
type root struct {
	N int `json:"n"`
}

// Kind returns the job's kind.
func (root) Kind() string { return "root" }

// InsertTrees inserts the roots of a fan-out case.
func (s *system) InsertTrees(ctx context.Context, roots []drive.Node) error {
	jobs := make([]river.InsertManyParams, len(roots))
	for i, node := range roots {
		jobs[i].Args = root{node.N}
	}
	_, err := s.client.InsertManyFast(ctx, jobs)
	return err
}

// fanOut returns a worker that inserts a root's children in one call, and then completes it.
func (s *system) fanOut(h drive.Handler) river.Worker[root] {
	return river.WorkFunc(func(ctx context.Context, job *river.Job[root]) error {
		children := make([]river.InsertManyParams, s.env.Task.Children)
		for i := range children {
			children[i].Args = noop{N: job.Args.N + 1 + i}
		}
		if _, err := river.ClientFromContext[pgx.Tx](ctx).InsertMany(ctx, children); err != nil {
			return err
		}
		return h.Run(job.Args.N)
	})
}
