package view

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// TreeLimit is the result of setting how many jobs of a tree may run at once.
type TreeLimit struct {
	Tree       tree.ID `json:"tree"`
	MaxRunning int     `json:"max_running"` // 0: no limit
	Before     int     `json:"before"`      // the previous limit; 0: none
	Changed    bool    `json:"changed"`     // or would change, in a dry run
	DryRun     bool    `json:"dry_run"`
}

// LimitTree sets the limit of the tree of a job, unless this is a dry run. Errors: as for store.Store.LimitTree.
func LimitTree(ctx context.Context, st *store.Store, id tree.ID, maxRunning int, dryRun bool, by store.By) (out TreeLimit, err error) {
	job, err := st.Job(ctx, id)
	if err != nil {
		return out, err
	}
	root, err := rootOf(ctx, st, job)
	if err != nil {
		return out, err
	}
	if root == nil || root.Place == storetype.PlaceHistory {
		return out, &store.NotLiveError{ID: job.RootID, Tree: true}
	}
	out = TreeLimit{Tree: root.ID, MaxRunning: maxRunning, Before: root.MaxRunning, Changed: maxRunning != root.MaxRunning, DryRun: dryRun}
	if !dryRun {
		out.Changed, err = st.LimitTree(ctx, root.ID, maxRunning, by)
	}
	return out, err
}

// maxRunningOf returns the limit of a job's tree, or 0.
func maxRunningOf(ctx context.Context, st *store.Store, job *store.JobRow) (int, error) {
	root, err := rootOf(ctx, st, job)
	if root == nil {
		return 0, err
	}
	return root.MaxRunning, nil
}

// rootOf returns the root of a job's tree, or nil if there is no record of it.
func rootOf(ctx context.Context, st *store.Store, job *store.JobRow) (*store.JobRow, error) {
	if job.ID == job.RootID {
		return job, nil
	}
	root, err := st.Job(ctx, job.RootID)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	return root, err
}
