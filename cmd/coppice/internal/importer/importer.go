// Package importer inserts the rows of a table as the children of one parent, in a way that is safe to repeat.
// docs/internals/imports.md describes the protocol.
package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Memory is how long an import is remembered, beyond its parent's open period, after it began or was last continued.
const Memory = 30 * 24 * time.Hour

// chunkBytes is the size of args at which a chunk ends. The driver holds several copies of a chunk.
const chunkBytes = 512 << 10

// Request defines an import. Its jobs must be valid.
type Request struct {
	Table  *tabular.Table // the rows
	Path   string         // of the file, absolute; empty for a pipe
	Parent *treedoc.Job   // without children
	Child  *treedoc.Job   // without args and key
	Open   time.Duration  // how long the parent waits for more rows; zero is tree.DefaultSealBy
	// New inserts another tree although the import is done or cannot continue, or another one of its file or rows is unfinished.
	New bool
	// Wait says that the caller needs the outcome, so that a tree which is no longer stored will not do.
	Wait bool
	// Tenant keeps apart the imports of tenants that share a node of a cluster.
	Tenant string
	// Admit may refuse a new tree in some queues. It is not asked if the import finds its tree, and may be nil.
	Admit func(ctx context.Context, queues ...string) error
}

// recordName returns the name of one of the import's records.
func (r Request) recordName(format string, args ...any) string {
	name := fmt.Sprintf(format, args...)
	if r.Tenant != "" {
		name += fmt.Sprintf(" tenant %q", r.Tenant)
	}
	return name
}

func (r Request) rowsName() string {
	return r.recordName("import rows %q %q %x", r.Parent.Kind, r.Child.Kind, r.Table.Digest)
}

// BeganOn reports whether a node remembers an import of these rows, unless a new tree is wanted.
func (r Request) BeganOn(ctx context.Context, node *pgdb.DB) (bool, error) {
	if r.New {
		return false, nil
	}
	stored, err := idempotency.Load(ctx, node, r.rowsName())
	return stored != "", err
}

// Status is what an import found when it began.
type Status string

// The statuses.
const (
	Started Status = "inserted"  // nothing, so it inserted a parent
	Resumed Status = "resumed"   // its parent, still open
	Done    Status = "unchanged" // its tree, with all rows
)

// Import is an import that has begun.
type Import struct {
	ID     tree.ID // of the parent
	Status Status
	// Found is the parent as it was found. It is nil if it was inserted, or is no longer in the history.
	Found *store.JobRow
	// Replaces is an earlier tree of the import that was cancelled or deleted, and Unfinished is one that New left behind.
	Replaces, Unfinished tree.ID
	// Decision says what an operator has done to the tree that keeps its rows from running again, or is empty.
	Decision string
	// Rerun is the latest rerun of the tree, or zero.
	Rerun tree.ID

	Request
	client *engine.Client
	db     *pgdb.DB
	name   string   // of its record
	twin   string   // of the record that it has if encryption is switched on or off
	others []string // of the records by which imports that differ find it
}

// record is what the database remembers of an import.
type record struct {
	Tree     tree.ID `json:"tree"`
	Inserted bool    `json:"inserted,omitempty"`  // all of its rows are
	OnceOnly bool    `json:"once_only,omitempty"` // it was not replaced, because of its once-only effects
	// ExactCells is set in the records by which other imports find that of a workbook. A record of 0.3.0, which rounded cells, lacks it.
	ExactCells bool `json:"exact_cells,omitempty"`
}

func (r record) String() string {
	text, _ := json.Marshal(r) // numbers always encode
	return string(text)
}

// stage is how far a recorded tree is.
type stage int

const (
	absent      stage = iota // never inserted, cancelled, or deleted before it had all rows
	open                     // it takes rows
	dead                     // it takes rows again after a retry
	sealedEarly              // someone sealed it before it had all rows
	lost                     // it had all rows, is no longer stored, and may not have completed
	sealed
)

// found is a record, and its tree.
type found struct {
	record
	stored string
	job    *store.JobRow // nil if there is none
	stage  stage
}

// errRaced rolls back a parent because another import has changed one of the records.
var errRaced = errors.New("another import has begun")

// Begin finds the tree of an earlier run of the import, or inserts its parent. The client must be the import's own.
func Begin(ctx context.Context, client *engine.Client, r Request) (*Import, error) {
	im := &Import{Request: r, client: client, db: pgdb.Of(client.Store())}
	im.Open = cmp.Or(im.Open, tree.DefaultSealBy)
	options, err := json.Marshal([]any{r.Parent, r.Child, im.db.Cipher().Encrypts()})
	if err != nil {
		return nil, err
	}
	switched, _ := json.Marshal([]any{r.Parent, r.Child, !im.db.Cipher().Encrypts()}) // the same has just been encoded
	im.twin = r.recordName("import %x %s", r.Table.Digest, switched)
	kinds := fmt.Sprintf("%q %q", r.Parent.Kind, r.Child.Kind)
	im.name = r.recordName("import %x %s", r.Table.Digest, options)
	im.others = []string{ // a pipe has no name, so its options stand in
		r.recordName("import file %s %q", kinds, cmp.Or(r.Path, string(options))), r.rowsName(),
	}
	for {
		if err := im.begin(ctx); !errors.Is(err, errRaced) {
			return im, err
		}
	}
}

func (im *Import) begin(ctx context.Context) error {
	// The others are read first: they commit with the import's own record, so a concurrent run of it is not taken for one.
	others := make([]found, len(im.others))
	for i, name := range im.others {
		var err error
		if others[i], err = im.find(ctx, name); err != nil {
			return err
		}
	}
	own, err := im.find(ctx, im.name)
	if err != nil {
		return err
	}
	twin, err := im.find(ctx, im.twin)
	if err != nil {
		return err
	}
	// Only an unfinished tree depends on the setting, since it must not mix encrypted rows with others.
	if twin.Tree > own.Tree && own.stage != open && twin.stage != open && twin.stage != dead {
		own.record, own.job, own.stage = twin.record, twin.job, twin.stage
	}
	im.ID, im.Found, im.Replaces, im.Unfinished = own.Tree, own.job, 0, 0
	im.Decision, im.Rerun = "", 0
	if own.Tree != 0 && !im.New && (own.stage == absent || own.stage == sealed) {
		if err := im.findDecision(ctx, own.Tree); err != nil {
			return err
		}
	}
	switch {
	case im.Decision != "":
		return im.respect(ctx, own)
	case own.stage == open:
		im.Status = Resumed
		_, err := idempotency.Swap(ctx, im.db, im.db.Autocommit(), im.name, own.stored, own.stored, im.Open+Memory)
		return err
	case own.stage == absent, own.OnceOnly:
		if err := im.checkOnceOnly(ctx, own); err != nil {
			return err
		}
		im.Replaces = own.Tree
	case im.New:
	case own.stage == sealed && (own.job != nil || !im.Wait):
		im.Status = Done
		return nil
	default:
		return im.explain(own)
	}
	if ofFile, ofRows := others[0], others[1]; !im.New && ofRows.Tree == 0 && im.wasReadDifferently(ofFile) {
		return stopped("tree %d has %s of this workbook, from a release that rounded cells such as long integers and hidden times; "+
			"the rows now differ, so nothing was inserted; to insert all of them into a new tree, and repeat their work, add --new",
			ofFile.Tree, human.Plural(Children(ofFile.job), "row"))
	}
	for _, other := range others {
		if other.stage != open && other.stage != dead {
			continue
		}
		if im.Unfinished = other.Tree; !im.New {
			return im.conflict(other, others[len(others)-1].Tree == other.Tree)
		}
	}
	im.Status, im.Found = Started, nil
	return im.insertParent(ctx, own, others)
}

// wasReadDifferently reports whether the last import of the file, which had other rows, was release 0.3.0's reading of the same
// workbook. Only the file can tell, so no migration converts such a record.
func (im *Import) wasReadDifferently(last found) bool {
	if im.Table.Format != tabular.XLSX || last.ExactCells || last.job == nil || last.stage == absent {
		return false
	}
	file, err := os.Stat(im.Path)
	return err == nil && file.ModTime().Before(last.job.CreatedAt) && (!last.job.Sealed || Children(last.job) == im.Table.Count)
}

// find reads a record and its tree.
func (im *Import) find(ctx context.Context, name string) (f found, err error) {
	if f.stored, err = idempotency.Load(ctx, im.db, name); err != nil || f.stored == "" {
		return f, err
	}
	if err := json.Unmarshal([]byte(f.stored), &f.record); err != nil {
		return f, err
	}
	err = im.inspect(ctx, &f)
	return f, err
}

// inspect sets the job and the stage of a record.
func (im *Import) inspect(ctx context.Context, f *found) error {
	job, err := im.client.Store().Job(ctx, f.Tree)
	switch f.job = job; {
	case errors.Is(err, store.ErrNotFound) && f.Inserted:
		f.stage, err = im.stageOfPurged(ctx, f.Tree)
		return err
	case errors.Is(err, store.ErrNotFound):
		f.stage = absent
	case err != nil:
		return err
	case isReplaceable(job):
		f.stage = absent
	case job.Sealed && (f.Inserted || Children(job) >= im.Table.Count):
		f.stage = sealed
	case job.Sealed:
		f.stage = sealedEarly
	case job.State == tree.Dead || job.Closing != "":
		f.stage = dead
	default:
		f.stage = open
	}
	return nil
}

// isReplaceable reports whether a parent has ended, or is ending, in a way that lets the same rows go into a new tree.
func isReplaceable(job *store.JobRow) bool {
	state := job.State
	if job.Closing == string(tree.Cancelled) {
		state = tree.Cancelled
	}
	return !state.Live() && endstate.Decide(endstate.State(state), endstate.Import).Allows()
}

// stageOfPurged returns the stage of a tree that had all rows and is no longer stored. That the audit log does not mention
// its end counts only if the log is kept for as long as the import is remembered.
func (im *Import) stageOfPurged(ctx context.Context, id tree.ID) (stage, error) {
	state, err := retention.Trace(ctx, im.db, id, id)
	if err != nil || state == tree.Cancelled {
		return absent, err
	}
	audit, err := retention.ReadPeriod(ctx, im.db, retention.Audit)
	if state == tree.Dead || audit.Keep > 0 && audit.Keep < im.Open+Memory {
		return lost, err
	}
	return sealed, err
}

// Children returns how many children a job has had.
func Children(job *store.JobRow) int {
	return job.Pending + job.Completed + job.Dead + job.Cancelled + job.Removed
}

// insertParent commits the parent with the import's records, unless one has changed since it was read.
func (im *Import) insertParent(ctx context.Context, own found, others []found) error {
	node, err := im.Parent.Node()
	if err != nil {
		return err
	}
	parent, err := tree.NewPlan(node.With(tree.Open(im.Open)))
	if err != nil {
		return err
	}
	if im.Admit != nil {
		if err := im.Admit(ctx, append(parent.Queues(), *cmp.Or(im.Child.Queue, new(tree.DefaultQueue)))...); err != nil {
			return err
		}
	}
	return im.db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error {
		rows, err := enqueue.InsertTx(ctx, im.db, pgdb.PgxTx(tx), parent)
		if err != nil {
			return err
		}
		im.ID = rows[0].ID
		stored := record{Tree: im.ID}
		swap := func(name, old string) (bool, error) {
			return idempotency.Swap(ctx, im.db, pgdb.PgxTx(tx), name, old, stored.String(), im.Open+Memory)
		}
		if swapped, err := swap(im.name, own.stored); err != nil || !swapped {
			return cmp.Or(err, errRaced)
		}
		stored.ExactCells = im.Table.Format == tabular.XLSX
		for i, name := range im.others { // in one order, so that imports cannot deadlock
			if swapped, err := swap(name, others[i].stored); err != nil || !swapped {
				return cmp.Or(err, errRaced)
			}
		}
		return im.supersede(ctx, pgdb.PgxTx(tx), parent.Specs[0].Queue)
	})
}

// Run inserts the rows that the parent does not have, seals it, and returns how many it inserted. It calls progress with
// the number of rows read. After an error, the parent is not sealed, unless the answer to the seal was lost.
func (im *Import) Run(ctx context.Context, progress func(rows int)) (inserted int, err error) {
	if im.Status == Done {
		return 0, nil
	}
	enqueue.StreamBytes(im.db).Store(chunkBytes)
	streamed, err := im.client.AddStream(ctx, im.ID, func(yield func(*tree.Node, error) bool) {
		child, n := *im.Child, 0
		for row, err := range im.Table.Rows(ctx) {
			var node *tree.Node
			if err == nil {
				child.Args, child.Key, child.Share = row.Args, &row.Key, pgdb.OrNull(row.Share)
				node, err = child.Node()
			}
			if !yield(node, err) {
				return
			}
			n++
			progress(n)
		}
	})
	if stopped, ok := errors.AsType[*engine.StreamError](err); ok {
		err = stopped.Err // its advice is for Go programs
	}
	if err == nil {
		// Before the seal, because the tree may end and leave no history at any time after it.
		_, err = idempotency.Swap(ctx, im.db, im.db.Autocommit(), im.name,
			record{Tree: im.ID}.String(), record{Tree: im.ID, Inserted: true}.String(), im.Open+Memory)
	}
	if err == nil {
		err = im.client.Seal(ctx, im.ID)
	}
	if _, ok := errors.AsType[*engine.NotOpenError](err); ok {
		err = im.explainNotOpen(ctx, err)
	}
	return streamed.Made, err
}

// explainNotOpen returns why the parent has stopped taking rows, or nil if another run has finished the import.
func (im *Import) explainNotOpen(ctx context.Context, cause error) error {
	f, err := im.find(ctx, im.name)
	if err == nil && f.Tree != im.ID {
		f = found{record: record{Tree: im.ID}}
		err = im.inspect(ctx, &f)
	}
	switch {
	case err != nil || f.stage == open:
		return cause
	case f.stage == sealed:
		return nil
	}
	return im.explain(f)
}

// StoppedError means that an import cannot continue by being repeated. Its text says what to do.
type StoppedError struct{ text string }

func (e *StoppedError) Error() string { return e.text }

func stopped(format string, args ...any) error { return &StoppedError{fmt.Sprintf(format, args...)} }

// explain says why the import's own tree takes no rows.
func (im *Import) explain(f found) error {
	if f.stage == absent {
		return stopped("tree %d was cancelled or deleted during the import; the same command now inserts all rows into a new tree", f.Tree)
	}
	const hint = "to insert all rows into a new tree, add --new"
	if f.job == nil {
		return stopped("tree %d had these rows, but was deleted or purged, so it is not known which of them ran; %s", f.Tree, hint)
	}
	part := human.Count(Children(f.job)) + " of " + human.Plural(im.Table.Count, "row")
	if f.stage == sealedEarly {
		return stopped("tree %d was sealed with only %s, and takes no more; %s", f.Tree, part, hint)
	}
	return stopped("tree %d died (%s) with %s; to continue it, run coppice dlq retry %d, and then this command again; %s",
		f.Tree, cmp.Or(string(f.job.Reason), f.job.Closing), part, f.Tree, hint)
}

// conflict explains an unfinished import of the same file or rows.
func (im *Import) conflict(other found, sameRows bool) error {
	what, remedy := "of this file, whose rows or options were different", "restore them"
	switch {
	case sameRows:
		what, remedy = "of these rows with other options or encryption settings", "use the same"
	case im.Path == "":
		what, remedy = "from a pipe with these options, whose rows were different", "give it the same rows"
	}
	drop := "tree cancel"
	if other.stage == dead {
		drop = "dlq delete --tree"
	}
	return stopped("tree %d is an unfinished import %s, so nothing was inserted; it has %s; to continue it, %s; "+
		"to abandon it, run coppice %s %d; to insert a separate tree, add --new",
		other.Tree, what, human.Plural(Children(other.job), "row"), remedy, drop, other.Tree)
}
