package rerun

import (
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Dismissed is a job that no continuation may run again.
type Dismissed struct{ *storetype.JobRow }

// ReadDismissed returns the dismissed jobs of some trees. It leaves out copies, so that deleting a dismissed job is enough to let it run.
func ReadDismissed(ctx context.Context, db *pgdb.DB, roots []tree.ID) (jobs []Dismissed, _ error) {
	decisions, err := standing.ReadDecisions(ctx, db, db.Autocommit(), roots...)
	for _, made := range pgdb.Without(decisions, func(d standing.Decision) bool { return d.Kind != standing.Dismissal || d.Copied }) {
		if j, err := jobsql.ReadJob(ctx, db, made.Job); err == nil {
			jobs = append(jobs, Dismissed{j})
		} else if !errors.Is(err, jobsql.ErrNotFound) { // a decision can outlast its job
			return nil, err
		}
	}
	return jobs, err
}

// Fingerprint returns the fingerprint of the first child with the job's kind and args.
func (j Dismissed) Fingerprint(db *pgdb.DB) (Fingerprint, error) {
	args, err := db.Cipher().Decrypt(payload.Args(j.Kind), j.Args)
	return Siblings{}.Next(j.Kind, args), err
}

// Remaining describes the work that a new tree has yet to do.
type Remaining struct {
	Steps map[string]bool                 // by key
	Rows  map[string]map[Fingerprint]bool // by the kinds of those steps; nil: the rows are not known yet
	// MayAdd reports whether a step could fan out to children of a kind other than its own.
	MayAdd func(kind string) bool
}

// Check fails if the new tree could run one of the jobs again.
func (r Remaining) Check(ctx context.Context, db *pgdb.DB, jobs []Dismissed) error {
	for _, j := range jobs {
		switch repeats, err := r.couldRepeat(ctx, db, j.JobRow); {
		case err != nil:
			return err
		case repeats:
			return fmt.Errorf("job %d (%s) is dismissed, and continuing could run it again; remove its step or row, "+
				"or to run it after all, run coppice dlq delete --dismissed --tree %d", j.ID, j.Kind, j.RootID)
		}
	}
	return nil
}

func (r Remaining) couldRepeat(ctx context.Context, db *pgdb.DB, j *storetype.JobRow) (bool, error) {
	switch rows, isRow := r.Rows[j.Kind]; {
	case j.ParentID == 0:
		return true, nil
	case j.ParentID == j.RootID:
		return r.Steps[j.ChildKey], nil
	case isRow:
		row, err := Dismissed{j}.Fingerprint(db)
		return rows == nil || rows[row], err
	}
	parent, err := jobsql.ReadJob(ctx, db, j.ParentID)
	if errors.Is(err, jobsql.ErrNotFound) { // any step may have added it
		return r.MayAdd(j.Kind), nil
	} else if err != nil {
		return false, err
	}
	return r.couldRepeat(ctx, db, parent)
}
