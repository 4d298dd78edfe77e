// Package localrun finds the run that an invocation of "coppice run" belongs to, and which of its steps have changed. Package
// pipelinefile makes the tree and its handlers, and the engine's retry and rerun continue it. See docs/internals/programs.md.
package localrun

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Run is one invocation of a pipeline. Set the fields of the first group, and call [Run.Check], [Run.Open] and [Run.Begin].
type Run struct {
	*workconfig.Pipeline
	Host     string            // the name of this machine
	Identity string            // invocations with the same identity and host continue each other
	ByRows   bool              // but only if their one step has a row in common
	New      bool              // nothing of an earlier run is reused
	From     []string          // steps that run again although they have completed
	Env      []string          // NAME=VALUE for every program; another value makes it another run
	Values   map[string]string // of the params, set by [Run.Resolve]; another value makes it another run
	FileName string            // the base name of the file, if there is one
	// RepeatOnce names the once-only steps of a new run that run although their work has happened.
	RepeatOnce []string
	// Allow may let steps run without the expired result of a once-only step.
	Allow tree.Allow
	// Continue is the tree of the run to continue, whatever its variables. Zero leaves the choice to [Run.Open].
	Continue tree.ID
	// Repeat tells an operator which command continues the run. It is stored as plaintext.
	Repeat string
	// Ask puts a question to the user. It is nil if nobody can answer.
	Ask func(ctx context.Context, question string) (yes bool, err error)
	// ReadFile returns the rows of a step that takes them from a file.
	ReadFile func(context.Context, *workconfig.Each) ([]tabular.Row, error)
	// Note tells the user something.
	Note func(format string, args ...any)

	ID    tree.ID // of the tree
	Queue string  // which no other run uses

	store   *store.Store
	db      *pgdb.DB
	rows    map[*workconfig.Step][]tabular.Row // of the steps whose rows no other step produces
	file    *pipelinefile.File
	secrets secret.Masker
	record  *record
	latest  *record           // of the command's last run before this invocation, or nil
	unlock  map[string]func() // by the names that it has locked

	origin     string            // the host on which the run began, if that is not Host
	continues  bool              // the record is that of an earlier invocation of this run
	env        variables         // of Env
	params     variables         // of Values
	hashes     map[string]string // by NAME=VALUE
	badInput   *InputError       // set if the run exists only to report this
	unreadable sync.Map          // the error of each step job that has fanned out without its file, by ID

	results       resultCache
	completedRows sync.Map // see CompletedRows
	copies        sync.Map // how many jobs this invocation has copied below a job, by its ID
}

// Check reads the rows that exist before the run, and checks the commands with them. It needs no database.
func (r *Run) Check(ctx context.Context) error {
	r.rows = map[*workconfig.Step][]tabular.Row{}
	r.translate()
	if err := r.CheckValues(r.Values); err != nil {
		return err
	}
	for _, s := range r.Steps {
		if s.Each == nil {
			continue
		}
		for _, inner := range s.Steps {
			if err := inner.CheckPlaces(); err != nil {
				return fmt.Errorf("%s: %w", inner.Position, err)
			}
		}
		err := s.CheckPlaces()
		if err == nil && s.Each.Step == "" && (s.Each.File == "" || (len(s.Job.After) == 0 && !s.Optional)) {
			r.rows[s], err = r.readRows(ctx, s)
			if err != nil && s.Each.File != "" {
				err = &InputError{s, err}
			}
		}
		if err != nil && s.Position != "" {
			return fmt.Errorf("%s: %w", s.Position, err)
		} else if err != nil {
			return err
		}
		if rows := r.rows[s]; len(rows) > 0 && s.Steps == nil && s.IgnoresRow(rows[0].Args) {
			r.Note("note: the command of %s has no {}, so it gets each row only as JSON on standard input", s.Name)
		}
	}
	return nil
}

// Ordered returns the steps, each after its dependencies.
func (r *Run) Ordered() []*workconfig.Step { return ordered(r.Steps, r.Step) }

// OrderedInner does the same for the inner steps of a step.
func OrderedInner(s *workconfig.Step) []*workconfig.Step { return ordered(s.Steps, s.Inner) }

func ordered(all []*workconfig.Step, byName func(string) *workconfig.Step) (steps []*workconfig.Step) {
	seen := map[*workconfig.Step]bool{}
	var add func(*workconfig.Step)
	add = func(s *workconfig.Step) {
		if !seen[s] {
			seen[s] = true
			for _, name := range s.Job.After {
				add(byName(name))
			}
			steps = append(steps, s)
		}
	}
	for _, s := range all {
		add(s)
	}
	return steps
}

// Rows returns the rows of a step, if [Run.Check] has read them.
func (r *Run) Rows(s *workconfig.Step) (rows []tabular.Row, known bool) {
	rows, known = r.rows[s]
	return rows, known
}

// readRows returns the rows of a step that takes them from a file or a list.
func (r *Run) readRows(ctx context.Context, s *workconfig.Step) ([]tabular.Row, error) {
	return r.file.Rows(secret.With(ctx, &r.secrets), s, workconfig.Values{Params: r.Values})
}

func fingerprintsOf(s *workconfig.Step, rows []tabular.Row) (prints []rerun.Fingerprint) {
	seen := rerun.Siblings{}
	for _, row := range rows {
		prints = append(prints, seen.Next(s.Kind.Name, row.Args))
	}
	return prints
}

// encode returns the JSON of a value that always has one.
func encode(v any) json.RawMessage {
	text, _ := json.Marshal(v)
	return text
}

// Jobs returns the jobs of the steps, by name.
func (r *Run) Jobs(ctx context.Context) (map[string]store.ChildRow, error) {
	jobs := map[string]store.ChildRow{}
	for after := tree.ID(0); ; {
		page, next, err := r.store.Children(ctx, r.ID, r.ID, after, store.MaxPage)
		for _, job := range page {
			jobs[job.ChildKey] = job
		}
		if after = next; err != nil || next == 0 {
			return jobs, err
		}
	}
}
