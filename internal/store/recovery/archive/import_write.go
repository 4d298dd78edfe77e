package archive

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
)

const (
	importLockSQL = `SELECT pg_advisory_xact_lock(hashtextextended('coppice import ' || {name}, 7305))`
	startSQL      = `SELECT clock_timestamp(), coalesce(pg_sequence_last_value({seq}), 0)`

	// findSQL looks up the jobs $1, which were created at $2, and omits those of which nothing is known. It uses the primary keys and
	// history_id, without locks. One snapshot sees a job that is moving in exactly one table.
	findSQL = `SELECT u.n, coalesce(j.place, ''), (j.created_at = u.created_at) IS TRUE, i.imported_at
	FROM unnest($1::bigint[], $2::timestamptz[]) WITH ORDINALITY AS u(id, created_at, n)
	LEFT JOIN LATERAL (SELECT 'live' AS place, created_at FROM {s}.jobs WHERE id = u.id
		UNION ALL SELECT 'dead', created_at FROM {s}.dead_jobs WHERE id = u.id
		UNION ALL SELECT 'dismissed', created_at FROM {s}.dismissed_jobs WHERE id = u.id
		UNION ALL SELECT 'ended', created_at FROM {s}.history WHERE id = u.id LIMIT 1) j ON true
	LEFT JOIN LATERAL (SELECT imported_at FROM {s}.imported_records WHERE id = u.id AND created_at = u.created_at OFFSET 0) i ON true
	WHERE j.place IS NOT NULL OR i.imported_at IS NOT NULL`

	// parentsSQL reads the jobs $1, and the dependents below them. It uses the primary keys, history_id and the indexes of
	// [deadletter.DependentsSQL], without locks.
	parentsSQL = `WITH parents AS MATERIALIZED (
		SELECT u.id, p.* FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
			SELECT 'live' AS place, ` + parentColumns + `, state = 'running' OR closing IS NOT NULL AS busy FROM {s}.jobs WHERE id = u.id
			UNION ALL SELECT 'dead', ` + parentColumns + `, false FROM {s}.dead_jobs WHERE id = u.id
			UNION ALL SELECT 'ended', ` + parentColumns + `, false FROM {s}.history WHERE id = u.id LIMIT 1) p
	), entries AS (
		SELECT root_id, id AS parent_id, '' AS child_key FROM parents WHERE place <> 'ended'
	), ` + deadletter.DependentsSQL + `
	SELECT *, CASE WHEN row_number() OVER () = 1 THEN (SELECT counts FROM dependents) END FROM parents`
	parentColumns = `root_id, created_at, started_at, round, removed`

	newIDsSQL = `SELECT array_agg(id ORDER BY id) FROM (SELECT nextval({seq}) AS id FROM generate_series(1, $1::integer)) ids`

	// clearSQL deletes the attempts and logs that are left under the ids $1, of jobs that have ended without a history. It uses job_errors_job
	// and job_logs_pkey.
	clearSQL = `WITH u AS (SELECT unnest($1::bigint[]) AS id), errors AS (DELETE FROM {s}.job_errors e USING u WHERE e.job_id = ANY (ARRAY[u.id]))
		DELETE FROM {s}.job_logs l USING u WHERE l.job_id = ANY (ARRAY[u.id])`

	// recordSQL remembers the import at $3 of the jobs $1, which were created at $2. It uses imported_records_pkey.
	recordSQL = `INSERT INTO {s}.imported_records (id, created_at, imported_at) SELECT *, $3::timestamptz FROM unnest($1::bigint[], $2::timestamptz[])
		ON CONFLICT (id, created_at) DO UPDATE SET imported_at = excluded.imported_at`

	// keepSQL lets the keep of the dead letters $1 outlast a retry. It uses keeps_pkey.
	keepSQL = `INSERT INTO {s}.keeps (job_id) SELECT unnest($1::bigint[]) ON CONFLICT DO NOTHING`

	// auditSQL writes a row for each tree $2 and queue $3 of the dead letters $1. $4 is true for those that have rejoined their parents, and
	// $5 for the orphans that have kept their ids. $6 has the ids in the records.
	auditSQL = `INSERT INTO {s}.audit (root_id, action, queue, actor, reason, detail)
		SELECT root, 'import', queue, $7::text, $8::text, CASE WHEN bool_or(rejoined OR orphan OR id <> was) THEN json_strip_nulls(json_build_object(
				'jobs', json_agg(id), 'rejoined', nullif(count(*) FILTER (WHERE rejoined), 0), 'orphans', nullif(count(*) FILTER (WHERE orphan), 0),
				'from', CASE WHEN bool_or(id <> was) THEN json_agg(was) END))
			ELSE json_build_object('jobs', json_agg(id)) END
		FROM unnest($1::bigint[], $2::bigint[], $3::text[], $4::boolean[], $5::boolean[], $6::bigint[]) AS u(id, root, queue, rejoined, orphan, was)
		GROUP BY root, queue`

	// notePeriodsSQL has the records of periods read the dead letters $1 again. It uses the primary keys.
	notePeriodsSQL = `WITH entries AS (
		SELECT d.* FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT id, root_id, meta FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) d
	), ` + deadletter.NoteDismissalsSQL + ` SELECT`
)

// letter is a record that becomes a dead letter.
type letter struct {
	*incoming

	fate      fate
	id, root  int64
	parent    *int64
	createdAt time.Time
	claimSeq  int64
}

// importer is one transaction of an import.
type importer struct {
	db *pgdb.DB
	tx pgx.Tx

	now        time.Time
	lastID     int64 // that the database has issued
	parents    map[int64]*parent
	dependents map[string]int // as in deadletter.DependentsSQL
	letters    []*letter
	counts     Imported
}

// store imports the records of one node in a transaction. A dry run takes no locks.
func store(ctx context.Context, db *pgdb.DB, records []*incoming, dryRun bool, by storetype.By) (Imported, error) {
	var m *importer
	for try := 1; ; try++ {
		err := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error {
			m = &importer{db: db, tx: tx, parents: map[int64]*parent{}, dependents: map[string]int{}}
			return m.run(ctx, records, dryRun, by)
		})
		if err == nil {
			return m.counts, nil
		}
		if !deadletter.ShouldRetry(err, try) {
			return Imported{}, err
		}
	}
}

func (m *importer) query(ctx context.Context, text string, read func(pgdb.RowScanner) error, args ...any) error {
	return pgdb.QueryTx(ctx, pgdb.PgxTx(m.tx), m.db.SQL(text), args, read)
}

func (m *importer) run(ctx context.Context, records []*incoming, dryRun bool, by storetype.By) (err error) {
	var parents []int64
	for _, r := range records {
		if r.Parent != nil {
			parents = append(parents, *r.Parent)
		}
	}
	parents = pgdb.SortedUnique(parents)
	var locked map[int64]bool
	if !dryRun {
		if locked, err = m.lock(ctx, parents); err != nil {
			return err
		}
	}
	if err := m.readParents(ctx, parents); err != nil {
		return err
	}
	if !dryRun && len(locked) < len(m.parents) { // one was moving between two tables
		return pgdb.ErrTreeChanged
	}
	if err := m.decideAll(ctx, records); err != nil || dryRun || len(m.letters) == 0 {
		return err
	}
	if err := m.assignIDs(ctx); err != nil {
		return err
	}
	return m.write(ctx, by)
}

// lock takes the locks of an import, and returns the parents that it has found.
func (m *importer) lock(ctx context.Context, parents []int64) (map[int64]bool, error) {
	if err := m.query(ctx, importLockSQL, pgdb.DiscardRows); err != nil || len(parents) == 0 {
		return nil, err
	}
	if _, err := schedule.LockStoppedRuns(ctx, m.db, pgdb.PgxTx(m.tx), parents); err != nil {
		return nil, err
	}
	locked := map[int64]bool{}
	for _, table := range []string{"jobs", "dead_jobs", "history"} {
		var id int64
		text := `SELECT u.id FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT FROM {s}.` + table + ` WHERE id = u.id FOR UPDATE) l`
		if err := m.query(ctx, text, pgdb.ScanEach([]any{&id}, func() { locked[id] = true }), parents); err != nil {
			return nil, err
		}
	}
	return locked, nil
}

func (m *importer) readParents(ctx context.Context, ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	var roots []int64
	err := m.query(ctx, parentsSQL, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		var dependents map[string]int
		p := &parent{}
		err := row.Scan(&id, (*string)(&p.place), &p.root, &p.createdAt, &p.startedAt, &p.round, &p.removed, &p.busy, &dependents)
		m.parents[id], roots = p, append(roots, p.root)
		maps.Copy(m.dependents, dependents)
		return err
	}), ids)
	if err != nil {
		return err
	}
	trees, err := endstate.OfTrees(ctx, m.db, pgdb.PgxTx(m.tx), pgdb.SortedUnique(roots))
	for _, p := range m.parents {
		p.busy = p.busy || trees[p.root].Obstacle(endstate.Undismiss, false) != nil
	}
	return err
}

// decideAll counts the records, and lists those that become dead letters.
func (m *importer) decideAll(ctx context.Context, records []*incoming) error {
	if err := m.query(ctx, startSQL, pgdb.ScanTxRow(&m.now, &m.lastID)); err != nil {
		return err
	}
	known := make([]found, len(records))
	var n int
	var f found
	read := pgdb.ScanEach([]any{&n, (*string)(&f.place), &f.isSameJob, &f.importedAt}, func() { known[n-1] = f })
	ids := pgdb.Column(records, func(r *incoming) int64 { return r.ID })
	if err := m.query(ctx, findSQL, read, ids, pgdb.Column(records, func(r *incoming) time.Time { return r.CreatedAt })); err != nil {
		return err
	}
	for i, r := range records {
		if r.Options.BlockedOn != nil && known[i].place == nowhere {
			for _, key := range r.after {
				m.dependents[r.siblingKey(key)]++
			}
		}
	}
	newest := newestRecords(records)
	taken, takenIDs := map[job]bool{}, map[int64]bool{} // by earlier records of the batch
	for i, r := range records {
		f, key := known[i], r.job()
		f.issued = r.ID <= m.lastID && cluster.NumberOf(r.ID) == cluster.NumberOf(m.lastID)
		if takenIDs[r.ID] && !f.isSameJob {
			f.place, f.isSameJob = inDead, taken[key]
		}
		p := &parent{}
		if r.Parent != nil {
			p = cmp.Or(m.parents[*r.Parent], p)
		}
		if r.Key != nil {
			f.dependents = m.dependents[r.siblingKey(*r.Key)]
		}
		fate := decide(r, f, *p)
		if !fate.isSkipped() && newest[key] != r {
			fate = skipStored
		}
		if m.counts.count(r, fate); fate.isSkipped() {
			continue
		}
		l := &letter{incoming: r, fate: fate, id: r.ID, root: r.Root, parent: r.Parent, createdAt: r.CreatedAt}
		if fate == rejoins {
			p.removed--
		}
		if fate != becomesOrphan {
			l.root = cmp.Or(p.root, r.Root) // an ancestor may have been detached
		}
		m.letters, taken[key], takenIDs[r.ID] = append(m.letters, l), true, true
	}
	return nil
}

// siblingKey names a child of the job's parent, as [deadletter.DependentsSQL] does.
func (r *incoming) siblingKey(key string) string {
	return strconv.FormatInt(*cmp.Or(r.Parent, new(int64)), 10) + " " + key
}

// assignIDs gives new ids to the letters that cannot have their own.
//
// They count as created a microsecond later. The jobs of one insert have the same time, so otherwise a letter that has got the id of
// another record of that insert would pass for its job.
func (m *importer) assignIDs(ctx context.Context) error {
	needed := m.counts.NewRoots
	for _, l := range m.letters {
		if l.fate == becomesOrphan {
			needed += 2
		}
	}
	if needed == 0 {
		return nil
	}
	var ids []int64
	if err := m.query(ctx, newIDsSQL, pgdb.ScanTxRow(&ids), int32(needed)); err != nil {
		return err
	}
	for _, l := range m.letters {
		switch l.fate {
		case becomesRoot:
			l.id, l.root, l.parent, ids = ids[0], ids[0], nil, ids[1:]
		case becomesOrphan:
			l.parent, l.id, ids = &ids[0], ids[1], ids[2:]
		default:
			continue
		}
		l.createdAt = l.createdAt.Add(time.Microsecond)
	}
	return nil
}

// write stores the letters with their attempts and logs.
func (m *importer) write(ctx context.Context, by storetype.By) error {
	ids := pgdb.Column(m.letters, func(l *letter) int64 { return l.id })
	recordIDs := pgdb.Column(m.letters, func(l *letter) int64 { return l.ID })
	names := pgdb.Column(m.letters, func(l *letter) string { return l.Queue })
	if err := queues.Ensure(ctx, m.db, m.tx, pgdb.SortedUnique(slices.Clone(names))); err != nil {
		return err
	}
	if err := m.query(ctx, clearSQL, pgdb.DiscardRows, ids); err != nil {
		return err
	}
	if err := m.copyRows(ctx); err != nil {
		return err
	}
	audited := []any{
		ids, pgdb.Column(m.letters, func(l *letter) int64 { return l.root }), names,
		pgdb.Column(m.letters, func(l *letter) bool { return l.fate == rejoins }),
		pgdb.Column(m.letters, func(l *letter) bool { return l.fate == returnsAsOrphan }), recordIDs, by.Actor, pgdb.OrNull(by.Reason),
	}
	err := pgdb.ExecSteps(ctx, pgdb.PgxTx(m.tx), []pgdb.Step{
		{SQL: m.db.SQL(recordSQL), Args: []any{recordIDs, pgdb.Column(m.letters, func(l *letter) time.Time { return l.CreatedAt }), m.now}},
		{SQL: m.db.SQL(auditSQL), Args: audited},
	})
	if err != nil {
		return err
	}
	return m.rejoin(ctx)
}

// rejoin tells the parents and the periods of the letters that these are back, and lists those that are kept.
func (m *importer) rejoin(ctx context.Context) error {
	var children, scheduled, kept []int64
	regained := map[int64]int32{}
	for _, l := range m.letters {
		if l.fate == rejoins {
			children = append(children, l.id)
			regained[*l.parent]++
		}
		if l.isScheduled && l.id == l.ID {
			scheduled = append(scheduled, l.id)
		}
		if l.Kept {
			kept = append(kept, l.id)
		}
	}
	if len(kept) > 0 {
		if err := m.query(ctx, keepSQL, pgdb.DiscardRows, kept); err != nil {
			return err
		}
	}
	if len(scheduled) > 0 {
		if err := m.query(ctx, notePeriodsSQL, pgdb.DiscardRows, scheduled); err != nil {
			return err
		}
	}
	if len(children) == 0 {
		return nil
	}
	parents := pgdb.SortedKeys(regained)
	counts := pgdb.Column(parents, func(id int64) int32 { return regained[id] })
	return deadletter.ReturnToParents(ctx, m.db, pgdb.PgxTx(m.tx), "removed", children, parents, counts)
}
