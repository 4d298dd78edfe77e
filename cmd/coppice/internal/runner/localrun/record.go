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

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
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

	// A record of 0.3.0 lacks the following. They come from the pipeline's file and the host, so no migration can add them.
	Pipeline   string            `json:"pipeline,omitempty"`   // the name in the file
	Params     variables         `json:"params,omitempty"`     // of any invocation
	Env        variables         `json:"env"`                  // of --env, in any invocation
	Passed     variables         `json:"passed,omitempty"`     // of pass_env, in the last invocation
	Commands   map[string]string `json:"commands"`             // digests, by kind
	Encrypted  bool              `json:"encrypted,omitempty"`  // an invocation had keys
	Restricted []tree.ID         `json:"restricted,omitempty"` // replaced trees with jobs that must not run again

	// A record of 0.4.0 lacks these too.
	Identity string `json:"identity,omitempty"`  // a digest of [Run.Identity]
	Origin   string `json:"origin,omitempty"`    // the host on which the run began
	LastHost string `json:"last_host,omitempty"` // the host of the last invocation

	Once *standing.Identity `json:"once,omitempty"` // of its once-only work; nil: that of its first tree

	name, stored string
}

type stepRecord struct {
	rerun.Work
	Digest string  `json:"digest"`           // of its definition when the run was last started
	Source *string `json:"source,omitempty"` // the step that lists its rows; "": a file or list does; nil: not known
	Mixed  bool    `json:"mixed,omitempty"`  // it has rows that completed before an edit
}

// workOf returns what a step has done in the record's tree, whose steps are given, and before.
func (rec *record) workOf(ctx context.Context, steps *rerun.Steps, s *workconfig.Step) (rerun.Work, error) {
	var rowKind string
	if s.Each != nil {
		rowKind = s.Kind.Name
	}
	return steps.Add(ctx, rec.Steps[s.Name].Work, s.Name, rowKind)
}

// dismissed returns the dismissed jobs of all the trees that the run has had.
func (rec *record) dismissed(ctx context.Context, db *pgdb.DB) ([]rerun.Dismissed, error) {
	return rerun.ReadDismissed(ctx, db, append(slices.Clone(rec.Restricted), rec.Tree))
}

func digest(values ...any) string { return fmt.Sprintf("%.12x", sha256.Sum256(encode(values))) }

func load(ctx context.Context, db *pgdb.DB, name string) (rec *record, err error) {
	rec = &record{name: name}
	if rec.stored, err = idempotency.Load(ctx, db, name); err != nil || rec.stored == "" {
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

// lock excludes other processes from a name until [Run.Close].
func (r *Run) lock(ctx context.Context, name string) error {
	if r.unlock[name] != nil {
		return nil
	}
	unlock, err := idempotency.Lock(ctx, r.db, name, queueOf(name)) // reapers know a run only by its queue
	if errors.Is(err, idempotency.ErrInUse) {
		return errRunning
	} else if err == nil {
		r.unlock[name] = unlock
	}
	return err
}
