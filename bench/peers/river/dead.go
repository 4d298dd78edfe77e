package main

import (
	"context"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/rivertype"
	"golang.org/x/sync/errgroup"
)

// front is the queue beside the default one.
const front = "front"

// frontJob is a job of the front queue.
type frontJob struct {
	N int `json:"n"`
}

// Kind returns the job's kind.
func (frontJob) Kind() string { return "visit" }

func (s *system) InsertFront(ctx context.Context, n int) error {
	_, err := s.client.Insert(ctx, frontJob{n}, &river.InsertOpts{Queue: front})
	return err
}

const (
	page     = 10_000 // the maximum size of a list
	retriers = 20     // retries at once
)

// Restore lists what was discarded and retries each: there is no call for many.
func (s *system) Restore(ctx context.Context) (int, error) {
	for restored := 0; ; {
		found, err := s.client.JobList(ctx, river.NewJobListParams().States(rivertype.JobStateDiscarded).First(page))
		if err != nil || len(found.Jobs) == 0 {
			return restored, err
		}
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(retriers)
		for _, job := range found.Jobs {
			group.Go(func() error {
				_, err := s.client.JobRetry(ctx, job.ID)
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return restored, err
		}
		restored += len(found.Jobs)
	}
}
