package deadletter

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/tree"
)

// No index finds jobs by the value of a field. A retry with SupersededBy therefore compares its dead letters with all other jobs
// once, before it changes anything. Its batches look up the outcome: see superseded_values.go.

// keyField is the field of the key that names a job among its siblings.
const keyField = "key"

// valueHash identifies a kind together with a value of the field.
type valueHash [16]byte

func hashValue(kind, value string) valueHash {
	sum := sha256.Sum256([]byte(kind + "\x00" + value))
	return valueHash(sum[:len(valueHash{})])
}

// verdict is what a comparison found for one dead letter. The zero value means that it is retried.
type verdict struct {
	newer     tree.ID   // the job that supersedes it
	newerRoot int64     // that job's tree; only a plan has it
	hash      valueHash // what the two had in common
	obstacle  obstacle  // "": it was compared
}

// obstacle is why a dead letter cannot be compared with newer jobs. bulk_superseded stores it.
type obstacle string

const (
	ownValueUnreadable   obstacle = "own_value"
	newerValueUnreadable obstacle = "newer_value"
	historyExpired       obstacle = "history"
	completedByOperator  obstacle = "operator"
)

// refusal describes a dead letter that stays because of the obstacle.
func (o obstacle) refusal(id tree.ID) Refusal {
	const (
		useAnotherField = "; compare by a field that identifies the item and is not encrypted, such as one of its metadata"
		check           = "; check that it is current, and retry it without comparing"
	)
	why := map[obstacle]string{
		ownValueUnreadable:   "its value is hidden or encrypted" + useAnotherField,
		newerValueUnreadable: "the value of a newer job of its kind is hidden or encrypted" + useAnotherField,
		historyExpired:       "the history since its insert has expired" + check,
		completedByOperator:  "an operator completed a newer job with its value, which may not have been done" + check,
	}[o]
	return Refusal{ID: id, Because: RefusedUnreadable, Detail: fmt.Sprintf("dead letter %d stays, since it may be out of date: %s", id, why)}
}

// comparison is the outcome of comparing the dead letters of a request. It does not change once it is made.
type comparison struct {
	verdicts     map[int64]verdict
	noValues     bool      // there are dead letters, and none has the field
	missingSince time.Time // when the oldest of those without it was inserted
}

// position orders jobs from old to new. Times are in microseconds.
type position struct {
	asOf int64 // the tick of its scheduled run, so that a backfill is not newer than last night's run; otherwise firstCreated
	// A rerun repeats old work, so all runs of a tree have these of the original's root. Other jobs have their own.
	firstCreated, firstID int64
	id                    int64
}

func (p position) after(o position) bool {
	return cmp.Or(cmp.Compare(p.asOf, o.asOf), cmp.Compare(p.firstCreated, o.firstCreated), cmp.Compare(p.firstID, o.firstID),
		cmp.Compare(p.id, o.id)) > 0
}

// comparedJob is a job with a readable value.
type comparedJob struct {
	position
	root     int64
	hash     valueHash
	isParent bool
	expired  bool // the history since its insert is not complete
}

// comparer holds the state of a comparison. Its memory grows with the dead letters, and not with the history.
type comparer struct {
	field  where.Field
	queues []string // in which newer jobs count; nil: all

	dead         map[string][]comparedJob // by kind
	newest       map[valueHash]comparedJob
	byOperator   map[valueHash]position // the newest job that an operator has completed, which may or may not have been done
	unreadable   map[string]position    // the newest such job of each kind
	since        time.Time              // of the oldest dead letter
	missingSince time.Time              // of the oldest dead letter without a value, if there is one
	verdicts     map[int64]verdict
}

// Compare returns options that remember which dead letters are superseded by o.SupersededBy, among those in the trees of f's
// matches. Pass them to the plan and to each part of the retry. It does nothing without that option, or if it was done before.
// Only newer jobs in queues count, unless that is nil. In a cluster, it needs every node. It takes no locks.
// Errors: [jobsql.ErrBadFilter] if none of the dead letters has the field, which is then probably misspelled.
func Compare(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions, queues []string) (RestoreOptions, error) {
	return compareTx(ctx, db, nil, f, o, queues)
}

// compareTx is Compare. It reads db's own jobs in tx, unless that is nil.
func compareTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f DeadFilter, o RestoreOptions, queues []string) (_ RestoreOptions, err error) {
	if o.SupersededBy == "" || o.compared != nil {
		return o, nil
	}
	if o.compared, err = newComparison(ctx, db, tx, f, o.SupersededBy, queues); err != nil || !o.compared.noValues {
		return o, err
	}
	continues, err := continuesRetry(ctx, db, tx, o, queues)
	if err == nil && !continues {
		err = fmt.Errorf("%w: none of the dead letters has a value for %s, so none can be superseded by it", jobsql.ErrBadFilter, o.SupersededBy)
		if knownField(o.SupersededBy).String() == keyField {
			err = fmt.Errorf("%w; the number of a row does not identify its item, so compare by a field of its args", err)
		}
	}
	return o, err
}

func newComparison(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f DeadFilter, field string, queues []string) (_ *comparison, err error) {
	c := &comparer{
		queues: queues, dead: map[string][]comparedJob{}, newest: map[valueHash]comparedJob{},
		byOperator: map[valueHash]position{}, unreadable: map[string]position{}, verdicts: map[int64]verdict{},
	}
	if c.field, err = where.ParseField(field); err != nil {
		return nil, err
	}
	if queues != nil && c.field.ReadsOtherJobs() {
		return nil, fmt.Errorf("%w: credentials that are limited to queues cannot compare by %s, which may come from other queues",
			jobsql.ErrBadFilter, field)
	}
	if tx != nil { // the caller may hold the pool's only connection
		err = queryBuilt(ctx, db, tx, c.selectDead(&f), c.scan(c.addDead))
	} else {
		err = eachNode(ctx, db, func(node *pgdb.DB) error {
			own := f
			return readDead(ctx, node, &own, false, func() sq.Sqlizer { return c.selectDead(&own) },
				func(rows pgx.Rows) error { return c.scan(c.addDead)(rows) })
		})
	}
	if err == nil && len(c.dead) > 0 {
		err = c.readOthers(ctx, db, tx)
	}
	if err != nil {
		return nil, fmt.Errorf("compare jobs by %s: %w", field, err)
	}
	c.decide()
	noValues := !c.missingSince.IsZero() && len(c.dead)+len(c.verdicts) == 0
	return &comparison{verdicts: c.verdicts, noValues: noValues, missingSince: c.missingSince}, nil
}

// eachNode calls read for one node of db after another, or for db itself if it is not a coordinator.
func eachNode(ctx context.Context, db *pgdb.DB, read func(*pgdb.DB) error) error {
	nodes, err := cluster.Nodes(ctx, db)
	for _, node := range nodes {
		if err := node.Ping(ctx); err != nil {
			return node.Wrap(err)
		}
		if err := read(node.DB); err != nil {
			return node.Wrap(err)
		}
	}
	return err
}

// readOthers reads the jobs that may be newer than the dead letters, on all nodes of db's cluster.
func (c *comparer) readOthers(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) error {
	if tx != nil && cluster.Coordinator(db) == nil {
		return queryBuilt(ctx, db, tx, c.selectOthers(), c.scan(c.addOther))
	}
	return eachNode(ctx, cmp.Or(cluster.Coordinator(db), db), func(node *pgdb.DB) error {
		return node.Read(ctx, func(tx pgx.Tx) error {
			return queryBuilt(ctx, node, pgdb.PgxTx(tx), c.selectOthers(), c.scan(c.addOther))
		})
	})
}

// valueColumns adds the id, kind, presence of children and value of job r, and whether the value is unreadable. The value is text, so
// that 7 and "7" are the same. It is empty if it is missing, or is a row's number, which another tree gives to another item.
func valueColumns(q sq.SelectBuilder, field where.Field, table where.Table) sq.SelectBuilder {
	value := field.Value(table, "r")
	if field.String() == keyField {
		value = sq.ConcatExpr("CASE WHEN NOT "+hasRowNumber+" THEN ", value, " END")
	}
	return q.Columns("r.id", "r.kind", "r.round > 0").
		Column(sq.ConcatExpr("coalesce((", value, ") #>> '{}', '')")).
		Column(sq.ConcatExpr("(", field.Unknown(table, "r"), ") IS TRUE"))
}

// firstCreatedExpr is the value of [position.firstCreated] for job r.
const firstCreatedExpr = "least(r.created_at, original.at)"

// columns selects what scan reads. The query must have originalJoin.
func (c *comparer) columns(table where.Table, expired string) sq.SelectBuilder {
	byOperator := "false"
	if table == where.History {
		byOperator = "r.actor IS NOT NULL AND r.kind <> '" + tree.SignalKind + "'"
	}
	return valueColumns(sq.Select(), c.field, table).Columns("r.root_id", firstCreatedExpr, "coalesce(original.id, r.id)", expired, byOperator).
		Column(sq.ConcatExpr("coalesce((", knownField("tick").Value(table, "r"), ")::text, '')"))
}

// knownField parses the name of a field that always exists.
func knownField(name string) where.Field {
	field, err := where.ParseField(name)
	if err != nil {
		panic(err)
	}
	return field
}

// selectDead selects all dead letters in the trees of f's matches, since any of them may return. It uses dead_jobs_tree.
func (c *comparer) selectDead(f *DeadFilter) sq.Sqlizer {
	return c.columns(where.DeadJobs, firstCreatedExpr+" <= "+historyStart("r")).PlaceholderFormat(sq.Dollar).
		FromSelect(f.withQueueAndTimes(f.selectFrom("DISTINCT d.root_id")), "t").
		JoinClause("CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE root_id = t.root_id OFFSET 0) r").JoinClause(originalJoin)
}

// selectOthers scans jobs, dead_jobs, and the history's partitions since the oldest dead letter. It is one statement, so that a job
// that ends meanwhile is found in one of the tables.
func (c *comparer) selectOthers() sq.Sqlizer {
	from := func(table where.Table) sq.SelectBuilder {
		q := c.columns(table, "false").From("{s}."+string(table)+" r").JoinClause(originalJoin).
			Where("r.kind = ANY (?::text[]) AND r.created_at >= ?", slices.Collect(maps.Keys(c.dead)), c.since)
		if c.queues != nil {
			q = q.Where("r.queue = ANY (?::text[])", c.queues)
		}
		return q
	}
	return from(where.DeadJobs).Where("NOT " + undone("r", "r.failed_at")).PlaceholderFormat(sq.Dollar).SuffixExpr(sq.ConcatExpr(
		"UNION ALL ", from(where.Jobs).Where("r.closing IS NULL"),
		" UNION ALL ", from(where.History).Where("r.state = 'completed' AND r.finished_at >= ?", c.since).Where(stands("r"))))
}

// comparedRow is a row of [comparer.columns].
type comparedRow struct {
	comparedJob
	kind, value string
	unreadable  bool
	byOperator  bool
}

func (c *comparer) scan(add func(*comparedRow)) rowReader {
	var r comparedRow
	var created, tick time.Time
	var tickJSON string
	targets := []any{&r.id, &r.kind, &r.isParent, &r.value, &r.unreadable, &r.root, &created, &r.firstID, &r.expired, &r.byOperator, &tickJSON}
	return pgdb.ScanEach(targets, func() {
		r.firstCreated = created.UnixMicro()
		r.asOf = r.firstCreated
		r.hash = hashValue(r.kind, r.value)
		if tickJSON != "" && json.Unmarshal([]byte(tickJSON), &tick) == nil {
			r.asOf = min(r.asOf, tick.UnixMicro())
		}
		add(&r)
	})
}

func (c *comparer) addDead(r *comparedRow) {
	switch {
	case r.unreadable:
		c.verdicts[r.id] = verdict{obstacle: ownValueUnreadable}
	case r.value == "":
		if at := time.UnixMicro(r.firstCreated); c.missingSince.IsZero() || at.Before(c.missingSince) {
			c.missingSince = at
		}
	default:
		c.dead[r.kind], c.newest[r.hash] = append(c.dead[r.kind], r.comparedJob), comparedJob{}
		if at := time.UnixMicro(r.asOf); c.since.IsZero() || at.Before(c.since) {
			c.since = at
		}
	}
}

func (c *comparer) addOther(r *comparedRow) {
	if r.unreadable && r.after(c.unreadable[r.kind]) {
		c.unreadable[r.kind] = r.position
	}
	switch newest, wanted := c.newest[r.hash]; {
	case !wanted:
	case r.byOperator && r.after(c.byOperator[r.hash]):
		c.byOperator[r.hash] = r.position
	case !r.byOperator && r.after(newest.position):
		c.newest[r.hash] = r.comparedJob
	}
}

// decide compares each dead letter with the newest job that has its value. Within one tree, that job does not supersede a parent,
// which would be cancelled with its own children. Nor does it count if the whole tree shares the field.
func (c *comparer) decide() {
	name, _, _ := strings.Cut(c.field.String(), ".")
	ofTree := name == "root" || name == "schedule" || name == "tick"
	for kind, jobs := range c.dead {
		for _, job := range jobs {
			switch newest := c.newest[job.hash]; {
			case newest.after(job.position) && (newest.root != job.root || !job.isParent && !ofTree):
				c.verdicts[job.id] = verdict{newer: tree.ID(newest.id), newerRoot: newest.root, hash: job.hash}
			case c.byOperator[job.hash].after(job.position):
				c.verdicts[job.id] = verdict{obstacle: completedByOperator}
			case job.expired:
				c.verdicts[job.id] = verdict{obstacle: historyExpired}
			case c.unreadable[kind].after(job.position):
				c.verdicts[job.id] = verdict{obstacle: newerValueUnreadable}
			}
		}
	}
}
