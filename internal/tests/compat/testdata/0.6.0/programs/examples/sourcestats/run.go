package sourcestats

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// RunConfig configures a run.
type RunConfig struct {
	Root  string // the folder to count
	Files int    // the maximum number of files to count; 0: all
	Queue string // of the jobs and the worker; "": tree.DefaultQueue
	// Inserted, if not nil, is called with the root's id after the tree is inserted.
	Inserted func(id tree.ID, counts Counts)
	// Progress, if not nil, is called several times a second with the number of completed jobs.
	Progress func(completed int64)
	// Outage takes one top-level folder in the second half of the tree offline until no other work is left. The jobs
	// of its files die, and the finalizers above them wait. It has no effect on a tree that is too small. It needs Mend.
	Outage bool
	// Mend is the repair callback: it should restore the jobs that died with ErrAway. It is called at most once, when
	// jobs are dead and all live ones are waiting. The folder that was offline is readable again by then. If Mend is
	// nil, a dead job ends the run.
	Mend func(ctx context.Context, root tree.ID, folder string) error
}

const (
	// pollInterval is how often Run polls the tree.
	pollInterval = 200 * time.Millisecond
	// grace is how long running jobs may continue when Run is interrupted. A file takes milliseconds.
	grace = 2 * time.Second
	// lease is short, so that the jobs of a killed run are rescued soon.
	lease = 10 * time.Second
)

// Run starts a worker, inserts the tree of a folder, waits until the root completes, and returns the root's
// result. It fails if a job dies that Mend does not restore, with a [*DeadError], since the root would
// then wait for an operator. It also fails when ctx ends. The tree remains, and [Resume] can continue it.
func Run(ctx context.Context, client *engine.Client, config RunConfig) (Report, error) {
	queue := cmp.Or(config.Queue, tree.DefaultQueue)
	b, err := build(config.Root, config.Files, tree.Queue(queue))
	if err != nil {
		return Report{}, err
	}
	var d disk
	if config.Outage {
		d.takeOffline(b.outage())
	}
	return work(ctx, client, config, queue, &d, func() (tree.ID, error) {
		receipt, err := client.Insert(ctx, b.folders[0].node)
		if err == nil && config.Inserted != nil {
			config.Inserted(receipt.ID, b.counts)
		}
		return receipt.ID, err
	})
}

// Resume continues a tree whose Run was interrupted or killed, in the tree's queue, and returns the
// root's result as Run does. It uses only Progress and Mend of config, and any outage is over. The
// jobs of a killed worker run again once its lease has expired and a reaper has rescued them.
func Resume(ctx context.Context, client *engine.Client, root tree.ID, config RunConfig) (Report, error) {
	job, err := client.Store().Job(ctx, root)
	if err != nil {
		return Report{}, err
	}
	var d disk
	if config.Root, config.Files, d.folder, err = origin(job); err != nil {
		return Report{}, err
	}
	return work(ctx, client, config, job.Queue, &d, func() (tree.ID, error) { return root, nil })
}

// work serves the queue until the tree that begin returns has completed.
func work(
	ctx context.Context, client *engine.Client, config RunConfig, queue string, d *disk, begin func() (tree.ID, error),
) (report Report, err error) {
	reg := engine.NewRegistry()
	if err := register(reg, d); err != nil {
		return Report{}, err
	}
	worker, err := engine.NewWorker(client, reg, engine.WorkerConfig{
		Name: "sourcestats", Queues: map[string]engine.QueueConfig{queue: {}}, Lease: lease, Grace: grace,
	})
	if err != nil {
		return Report{}, err
	}
	if err := worker.Start(ctx); err != nil {
		return Report{}, err
	}
	defer func() { err = errors.Join(err, worker.Stop(context.WithoutCancel(ctx))) }()
	root, err := begin()
	if err != nil {
		return Report{}, err
	}
	return config.report(ctx, client.Store(), root, d)
}

// Count is like [Run] for a program that already runs the handlers of [Register]. It ignores Outage.
func Count(ctx context.Context, client *engine.Client, config RunConfig) (Report, error) {
	node, counts, err := Tree(config.Root, config.Files, tree.Queue(cmp.Or(config.Queue, tree.DefaultQueue)))
	if err != nil {
		return Report{}, err
	}
	receipt, err := client.Insert(ctx, node)
	if err != nil {
		return Report{}, err
	}
	if config.Inserted != nil {
		config.Inserted(receipt.ID, counts)
	}
	return config.report(ctx, client.Store(), receipt.ID, new(disk))
}

// report waits for the tree and returns its root's result.
func (config *RunConfig) report(ctx context.Context, st *store.Store, root tree.ID, d *disk) (report Report, err error) {
	job, err := config.await(ctx, st, root, d)
	if err != nil {
		return Report{}, err
	}
	report.Root, report.Limit = config.Root, config.Files
	if err := json.Unmarshal(job.Result, &report.FolderStats); err != nil {
		return Report{}, fmt.Errorf("result of job %d: %w", job.ID, err)
	}
	return report, nil
}

// DeadError reports that jobs of the tree died, and why the first of them did.
type DeadError struct {
	Jobs   int64   // the number of dead jobs so far
	First  tree.ID // the first of them
	Reason string  // the error of First, which names the file
	Root   tree.ID
}

func (e *DeadError) Error() string {
	text := fmt.Sprintf("job %d died: %s", e.First, e.Reason)
	if e.Jobs > 1 {
		text = fmt.Sprintf("%d jobs died, the first of them %s", e.Jobs, text)
	}
	return text + fmt.Sprintf(" (coppice tree show %d)", e.Root)
}

// await polls the tree until its root has completed and none of its jobs is dead.
func (config *RunConfig) await(ctx context.Context, st *store.Store, root tree.ID, d *disk) (*store.JobRow, error) {
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for repaired := false; ; {
		counts, err := st.TreeCounts(ctx, root)
		if err != nil {
			return nil, err
		}
		if config.Progress != nil {
			config.Progress(counts.States[tree.Completed])
		}
		dead := counts.States[tree.Dead] > 0
		switch {
		case dead && (config.Mend == nil || repaired):
			return nil, deadError(ctx, st, root)
		case dead && counts.States[tree.Ready]+counts.States[tree.Running]+counts.States[tree.Scheduled] == 0:
			d.bringOnline()
			repaired = true
			if err := config.Mend(ctx, root, d.folder); err != nil {
				return nil, err
			}
			continue
		}
		job, err := st.Job(ctx, root)
		switch {
		case err != nil:
			return nil, err
		case dead: // the root may have completed without it
		case job.State == tree.Completed:
			return job, nil
		case !job.State.Live():
			return nil, fmt.Errorf("the tree ended as %s: coppice tree show %d", job.State, root)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-poll.C:
		}
	}
}

// deadError returns the error for a tree with dead jobs.
func deadError(ctx context.Context, st *store.Store, root tree.ID) error {
	tally, err := st.TreeTally(ctx, root)
	if err != nil {
		return err
	}
	job, err := st.Job(ctx, tally.FirstDead)
	if err != nil {
		return err
	}
	return &DeadError{Jobs: tally.Dead, First: job.ID, Reason: job.Error, Root: root}
}
