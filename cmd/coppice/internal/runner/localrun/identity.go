package localrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

// recordName returns the name of a record. One command may have several unfinished runs, with other params, other variables
// or unrelated rows, so its records are numbered.
func (r *Run) recordName(n int) string {
	if r.ByRows || n > 0 {
		return fmt.Sprintf("run %d %s", n, r.identity())
	}
	return "run " + r.identity()
}

// records returns the command's records in a database, by number.
func (r *Run) records(ctx context.Context, db *pgdb.DB) (all []*record, err error) {
	for {
		rec, err := load(ctx, db, r.recordName(len(all)))
		if err != nil || rec.stored == "" {
			return all, err
		}
		all = append(all, rec)
	}
}

// isOver reports whether a run has nothing left for this invocation to do.
func (r *Run) isOver(rec *record) bool {
	return rec.Finished && (len(r.From) == 0 || r.ByRows || rec.Tree == 0)
}

// BeganOn reports whether a node of a cluster has a run to continue, or with orFinished, any run of this name.
func (r *Run) BeganOn(ctx context.Context, node *pgdb.DB, orFinished bool) (bool, error) {
	if r.New {
		return false, nil
	}
	if r.Continue != 0 { // it may have begun on another host
		found, err := r.searchContinued(ctx, node)
		if len(found) > 0 || err != nil {
			return true, err
		}
		orFinished = false
	}
	all, err := r.records(ctx, node)
	return slices.ContainsFunc(all, func(rec *record) bool { return orFinished || !r.isOver(rec) }), err
}

// candidate is a run of the same command that is not over.
type candidate struct {
	*record
	difference
	root       *store.JobRow // nil: it is no longer stored
	live       bool          // its tree has not ended
	hasWork    bool          // some of its jobs are stored, so no other run may take its record
	common     int           // with ByRows, the rows that the invocation has too
	restricted bool          // it has a job that must not run again
	isLatest   bool          // no run of the command has a newer tree; if it has the invocation's params, only such runs count
}

// find locks the record of the run that the invocation continues or replaces, or else a free one.
func (r *Run) find(ctx context.Context) error {
	// The runs of a file share its directory, so they take turns unless their params differ. With ByRows, a process with the same
	// rows may not have inserted them yet.
	name := r.recordName(0)
	if r.ByRows {
		name = "run rows " + digest(r.identity(), fingerprintsOf(r.Steps[0], r.rows[r.Steps[0]]))
	} else if len(r.params) > 0 {
		name = "run params " + digest(r.identity(), r.params)
	}
	if err := r.lock(ctx, name); err != nil {
		return err
	}
	all, candidates, err := r.survey(ctx)
	if err != nil {
		return err
	}
	if len(all) > 0 {
		r.latest = slices.MaxFunc(all, func(a, b *record) int { return cmp.Compare(a.Tree, b.Tree) })
	}
	chosen, err := r.choose(ctx, candidates)
	if chosen == nil && !r.New && r.origin == "" && (err == nil || r.Continue != 0) {
		if found, err := r.findElsewhere(ctx); found || err != nil {
			return err
		}
	}
	if err != nil {
		return err
	}
	r.continues = chosen != nil && !r.New
	if chosen != nil {
		err = r.take(ctx, chosen)
	} else {
		err = r.takeFree(ctx, all, candidates)
	}
	// The records before it must not expire first, because a search ends at the first that is missing.
	for n := 0; err == nil && n < len(all) && all[n].name != r.record.name; n++ {
		_, err = idempotency.Swap(ctx, r.db, r.db.Autocommit(), all[n].name, all[n].stored, all[n].stored, memory)
	}
	return err
}

// survey returns the command's records, and the runs among them that are not over, with the best match first.
func (r *Run) survey(ctx context.Context) (all []*record, candidates []*candidate, err error) {
	if all, err = r.records(ctx, r.db); err != nil {
		return nil, nil, err
	}
	for _, rec := range slices.DeleteFunc(slices.Clone(all), r.isOver) {
		follows := func(other *record) bool { return other.Tree > rec.Tree && (r.isOtherRun(rec) || !r.isOtherRun(other)) }
		c := &candidate{record: rec, isLatest: !slices.ContainsFunc(all, follows)}
		if err := r.examine(ctx, c); err != nil {
			return nil, nil, err
		}
		candidates = append(candidates, c)
	}
	slices.SortFunc(candidates, func(a, b *candidate) int { return cmp.Or(b.common-a.common, cmp.Compare(b.Tree, a.Tree)) })
	return all, candidates, nil
}

// examine compares a run with the invocation.
func (r *Run) examine(ctx context.Context, c *candidate) (err error) {
	if c.difference, err = r.compareEnv(c.record); err != nil {
		return err
	}
	root, err := r.store.Job(ctx, c.Tree)
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	c.root = root
	c.live = err == nil && root.State.Live()
	refused, err := c.dismissed(ctx, r.db)
	c.restricted = len(refused) > 0
	c.hasWork = root != nil || c.restricted
	if err != nil || !r.ByRows {
		return err
	}
	err = r.countCommonRows(ctx, c, refused)
	if errors.Is(err, payload.ErrDecrypt) && (r.New || len(c.changed) > 0) { // it would not continue anyway
		return nil
	}
	return explainKeys(c.Tree, err)
}

func (r *Run) countCommonRows(ctx context.Context, c *candidate, refused []rerun.Dismissed) error {
	s := r.Steps[0]
	jobs, err := rerun.ReadSteps(ctx, r.db, c.Tree)
	if err != nil {
		return err
	}
	work, err := c.workOf(ctx, jobs, s)
	if err != nil {
		return err
	}
	earlier, err := work.Outcomes(ctx, r.db)
	if err != nil {
		return err
	}
	for _, job := range refused { // these outlive their tree
		row, err := job.Fingerprint(r.db)
		if err != nil {
			return err
		}
		earlier[row] = 0
	}
	c.hasWork = len(earlier) > 0
	for _, row := range fingerprintsOf(s, r.rows[s]) {
		if _, ok := earlier[row]; ok {
			c.common++
		}
	}
	return nil
}

// choose returns the run that the invocation belongs to, or nil if it is a new one. Earlier candidates are preferred.
func (r *Run) choose(ctx context.Context, candidates []*candidate) (*record, error) {
	candidates, err := r.withSameParams(ctx, candidates)
	if err != nil {
		return nil, err
	}
	var compatible, others []*candidate
	for _, c := range candidates {
		current := c.live || c.isLatest // otherwise it has ended, and the user has gone on to other runs
		switch {
		case r.Continue == c.Tree:
			return c.record, nil
		case r.Continue != 0, r.ByRows && c.common == 0:
		case c.isEmpty() && maps.Equal(c.Params, r.params):
			return c.record, nil
		case len(c.changed) == 0 && (current || c.restricted):
			compatible = append(compatible, c)
		case current && c.hasWork:
			others = append(others, c)
		}
	}
	switch {
	case r.Continue != 0 && len(candidates) == 0:
		return nil, fmt.Errorf("tree %d is not an unfinished run of this command; leave out --continue to start a new run", r.Continue)
	case r.Continue != 0:
		return nil, fmt.Errorf("tree %d is not an unfinished run of this command; it can continue %s", r.Continue, treesOf(candidates))
	case len(compatible) == 1:
		return compatible[0].record, nil
	case r.New, len(compatible)+len(others) == 0:
		return nil, nil
	case len(compatible) > 1:
		return nil, fmt.Errorf("several runs could continue (%s); give the --env of one of them, or add --continue TREE or --new", treesOf(compatible))
	}
	return r.offer(ctx, others)
}

// offer tells the user of runs with other values, and returns the first if it is to continue all the same.
func (r *Run) offer(ctx context.Context, others []*candidate) (*record, error) {
	c, state := others[0], "is unfinished"
	if c.Finished {
		state = "has completed"
	}
	situation := fmt.Sprintf("tree %d %s, but ran with another value of %s", c.Tree, state, strings.Join(c.changed, ", "))
	if r.Ask != nil {
		r.Note("%s", situation)
		yes, err := r.Ask(ctx, fmt.Sprintf("Continue tree %d and reuse its results, instead of starting a separate run?", c.Tree))
		if yes || err != nil {
			return c.record, err
		}
	} else {
		r.Note("%s, so this is a separate run", situation)
	}
	r.Note("to continue tree %d, give its --env again; to continue it with the new values, add --continue %[1]d", c.Tree)
	if c.live {
		r.Note("to abandon it, run coppice tree cancel %d", c.Tree)
	}
	if len(others) > 1 {
		r.Note("other runs with different values: %s", treesOf(others[1:]))
	}
	return nil, nil
}

func treesOf(candidates []*candidate) string {
	names := pgdb.Column(candidates, func(c *candidate) string { return "tree " + c.Tree.String() })
	return human.OneLine(strings.Join(names, ", "), 200)
}

// takeFree takes the first record that no other run needs, which may be a new one.
func (r *Run) takeFree(ctx context.Context, all []*record, candidates []*candidate) error {
	for n := 0; ; n++ {
		rec := &record{name: r.recordName(n)}
		if n < len(all) {
			rec = all[n]
		}
		if slices.ContainsFunc(candidates, func(c *candidate) bool { return c.record == rec && c.hasWork }) {
			continue
		}
		if err := r.take(ctx, rec); !errors.Is(err, errRunning) {
			return err
		}
	}
}

// take makes a record the run's own, unless another process has locked it, or changed it since it was read.
func (r *Run) take(ctx context.Context, rec *record) (err error) {
	if err := r.lock(ctx, rec.name); err != nil {
		return err
	}
	if r.record, err = load(ctx, r.db, rec.name); err == nil && r.record.stored != rec.stored {
		r.unlock[rec.name]()
		delete(r.unlock, rec.name)
		return errRunning
	}
	if err == nil && rec.stored == "" && len(r.params) > 0 {
		// A run with other params may now take the next record. It must be found again even if this invocation inserts no tree.
		return r.Finish(ctx)
	}
	return err
}
