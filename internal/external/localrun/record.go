package localrun

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/idempotency"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// memory is how long a run is remembered after it was last started.
const memory = 365 * 24 * time.Hour

var errRunning = errors.New("another process is running this pipeline; wait for it to end, or stop it")

// record is what the database remembers of a run.
type record struct {
	Tree     tree.ID               `json:"tree"`
	Shape    string                `json:"shape"` // a digest of the tree's definition
	Steps    map[string]stepRecord `json:"steps"`
	Failure  tree.ID               `json:"failure,omitempty"` // the job of on_failure, if the last invocation inserted one
	Finished bool                  `json:"finished"`          // it completed, and the user has been told
	// FailurePending is set while the last invocation has an on_failure that has not ended.
	FailurePending bool `json:"failure_pending,omitempty"`

	name, stored string
}

type stepRecord struct {
	Digest  string    `json:"digest"`            // of its definition when the run was last started
	Done    tree.ID   `json:"done,omitempty"`    // a completed job with its result
	Parents []tree.ID `json:"parents,omitempty"` // its jobs that fanned out, oldest first
}

func digest(values ...any) string { return fmt.Sprintf("%.12x", sha256.Sum256(encode(values))) }

func (r *Run) load(ctx context.Context, name string) (rec *record, err error) {
	rec = &record{name: name}
	if rec.stored, err = idempotency.Load(ctx, r.db, name); err != nil || rec.stored == "" {
		return rec, err
	}
	return rec, json.Unmarshal([]byte(rec.stored), rec)
}

// save writes the record. Once that has committed, the caller must update its stored text.
func (r *Run) save(ctx context.Context, tx pgdb.Tx) error {
	swapped, err := idempotency.Swap(ctx, r.db, tx, r.record.name, r.record.stored, string(encode(r.record)), memory)
	if !swapped {
		return cmp.Or(err, errRunning)
	}
	return err
}

// commit saves the record in a transaction of its own.
func (r *Run) commit(ctx context.Context) error {
	err := r.save(ctx, r.db.Autocommit())
	if err == nil {
		r.record.stored = string(encode(r.record))
	}
	return err
}

// Finish records that the run has completed, so that the next invocation starts from the beginning.
func (r *Run) Finish(ctx context.Context) error {
	r.record.Finished = true
	return r.commit(ctx)
}

// Close lets another process continue the run.
func (r *Run) Close() {
	for _, unlock := range r.unlock {
		unlock()
	}
}

// lock locks and then reads a record.
func (r *Run) lock(ctx context.Context, name string) (*record, error) {
	unlock, err := idempotency.Lock(ctx, r.db, name)
	if errors.Is(err, idempotency.ErrInUse) {
		return nil, errRunning
	} else if err != nil {
		return nil, err
	}
	r.unlock = append(r.unlock, unlock)
	return r.load(ctx, name)
}

// recordName returns the name of the run's record, or with ByRows, of its nth.
func (r *Run) recordName(n int) string {
	if r.ByRows {
		return fmt.Sprintf("run %d %s", n, r.Name)
	}
	return "run " + r.Name
}

// BeganOn reports whether a node of a cluster has a run to continue, or with orFinished, any run of this name.
func (r *Run) BeganOn(ctx context.Context, node *pgdb.DB, orFinished bool) (bool, error) {
	for n := 0; !r.New && (n == 0 || r.ByRows); n++ {
		rec, err := (&Run{db: node}).load(ctx, r.recordName(n))
		if err != nil || rec.stored == "" {
			return false, err
		}
		if !rec.Finished || orFinished || len(r.From) > 0 {
			return true, nil
		}
	}
	return false, nil
}

// find locks the record of the run. One command may have several unfinished runs over unrelated rows, so those are numbered.
func (r *Run) find(ctx context.Context) (*record, error) {
	if !r.ByRows {
		return r.lock(ctx, r.recordName(0))
	}
	s := r.Steps[0]
	prints := fingerprintsOf(s, r.rows[s])
	if _, err := r.lock(ctx, "run rows "+digest(r.Name, prints)); err != nil { // a twin may not have inserted its rows yet
		return nil, err
	}
	taken, best, most := map[int]bool{}, 0, 0
	for n := 0; ; n++ {
		rec, err := r.load(ctx, r.recordName(n))
		if err != nil {
			return nil, err
		} else if rec.stored == "" {
			break
		} else if rec.Finished {
			continue
		}
		jobs, err := r.jobsOf(ctx, rec.Tree)
		if err != nil {
			return nil, err
		}
		earlier, err := r.childrenOf(ctx, rec.Steps[s.Name].with(jobs[s.Name]).Parents)
		if err != nil {
			return nil, err
		}
		taken[n] = len(earlier) > 0
		common := slices.DeleteFunc(slices.Clone(prints), func(p fingerprint) bool { _, ok := earlier[p]; return !ok })
		if len(common) > most {
			best, most = n, len(common)
		}
	}
	if most > 0 {
		return r.lock(ctx, r.recordName(best))
	}
	for n := 0; ; n++ {
		if taken[n] {
			continue
		}
		if rec, err := r.lock(ctx, r.recordName(n)); !errors.Is(err, errRunning) {
			return rec, err
		}
	}
}
