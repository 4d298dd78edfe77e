package store

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// HistoryPages is the number of table pages, of 8 KiB and some thirty small rows each, that one pass of a
// reaper reads at most.
const HistoryPages = 8_192

const (
	// historyStep is how many pages one transaction of a walk looks at, unless the server cuts that off: some thousand rows.
	historyStep = 32
	// historyAgain is when a partition that may still get rows is walked again.
	historyAgain = `interval '1 hour'`
	// historyLater is when one is walked again that has a row h past its window whose tree is not over: the
	// older it is, the later, for there may be hundreds of such days, and reading all of them every hour
	// would leave no time for the others.
	historyLater = `greatest(` + historyAgain + `, (now() - h.finished_at) / 24)`
	// historyAtLeast is when a partition is walked again at the latest, whatever was seen of it: a restore
	// that detaches moves rows within it, behind a walk's back.
	historyAtLeast = `interval '7 days'`
	// historyOld is when a day of which few rows are left is joined with others.
	historyOld = `interval '30 days'`
)

// HistoryPurged is the result of [Store.PurgeHistory].
type HistoryPurged struct {
	Rows    int64 // that it deleted; those of dropped days are not counted
	Dropped int   // days' partitions that it dropped whole
	Pages   int   // that it walked
	More    bool  // there is more to do now; false also where it waits for a lock that others have
}

// historyKept says of a row h of the history, p.expiry being the end of its window, whether it must stay:
// before its window is over, and while anything of its tree is live or dead, for that can be reopened. By
// queues_pkey; jobs_pkey, jobs_tree and dead_jobs_tree, which only rows of trees ask.
const (
	historyKept = `(p.expiry >= now() OR ((h.parent_id IS NOT NULL OR h.round > 0) AND (
		EXISTS (SELECT FROM {s}.jobs j WHERE j.id = h.root_id)
		OR EXISTS (SELECT FROM {s}.jobs j WHERE j.root_id = h.root_id AND j.parent_id IS NOT NULL)
		OR EXISTS (SELECT FROM {s}.dead_jobs d WHERE d.root_id = h.root_id))))`
	historyExpiry = `CROSS JOIN LATERAL (SELECT h.finished_at + coalesce(h.keep_ms * interval '1 millisecond',
		(SELECT q.history_retention FROM {s}.queues q WHERE q.name = h.queue), {keep}) AS expiry OFFSET 0) p`

	// historyPartsSQL lists the partitions that have something to do now, the oldest first, and the default
	// one last; by the catalogue. The third column says that a partition may still get rows: those of a
	// transaction that began on its day come late. The fourth says that it is old. The second says that its
	// drop was begun and did not end; what somebody else detached is left alone, and what somebody attached
	// again is like any other.
	historyPartsSQL = `WITH all_of AS (
			SELECT c.relname AS name, false AS detached FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
			WHERE i.inhparent = $1::text::regclass
			UNION ALL
			SELECT h.name, true FROM {s}.history_parts h WHERE h.dropping AND NOT EXISTS (
				SELECT FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid WHERE i.inhparent = $1::text::regclass AND c.relname = h.name)
		), dated AS (
			SELECT name, detached, CASE WHEN name ~ '^history_[0-9]{8}$'
				THEN to_date(substr(name, 9), 'YYYYMMDD')::timestamp AT TIME ZONE 'UTC' END AS day
			FROM all_of
		)
		SELECT d.name, d.detached, d.day IS NULL OR d.day + interval '1 day 1 hour' > now(), coalesce(d.day + ` + historyOld + ` < now(), false), h.name IS NULL
		FROM dated d LEFT JOIN {s}.history_parts h ON h.name = d.name
		WHERE (d.day IS NULL OR d.day <= now()) AND (h.name IS NULL OR h.due_at <= now() OR d.detached)
		ORDER BY d.day NULLS LAST, d.name`

	// historyForgetSQL forgets the days that somebody else has detached, so that dropping them later is no damage. Reads history_parts whole, and
	// pg_class by its name index. Locks: the rows that it deletes, SKIP LOCKED.
	historyForgetSQL = `DELETE FROM {s}.history_parts WHERE name IN (SELECT h.name FROM {s}.history_parts h
		WHERE NOT h.dropping AND EXISTS (SELECT FROM pg_class c WHERE c.relname = h.name::name AND NOT c.relispartition
			AND c.relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = {history}))
		FOR UPDATE SKIP LOCKED)`

	// historyTurnSQL takes a partition's turn: its row of history_parts, SKIP LOCKED.
	historyTurnSQL = `SELECT page, pg_relation_size($2::text::regclass) / current_setting('block_size')::integer FROM {s}.history_parts
		WHERE name = $1::text AND due_at <= now() FOR UPDATE SKIP LOCKED`
	// historyStepSQL deletes what may go from some pages of one partition, by their addresses, which no index must be kept
	// for. Nobody else is after these rows: a restore moves and takes only rows of trees that have dead letters.
	historyStepSQL = `WITH seen AS MATERIALIZED (
			SELECT h.ctid AS at, CASE WHEN p.expiry < now() THEN now() + ` + historyLater + ` ELSE p.expiry END AS again, ` + historyKept + ` AS kept FROM {part} h ` + historyExpiry + `
			WHERE h.ctid >= $1::text::tid AND h.ctid < $2::text::tid
		), gone AS (
			DELETE FROM {part} h USING seen s WHERE h.ctid = s.at AND NOT s.kept RETURNING 1
		)
		SELECT (SELECT count(*) FROM gone),
			min(again) FILTER (WHERE kept) FROM seen`
	// historyTurnedSQL says how far a walk has come, by history_parts_pkey; the row is locked.
	historyTurnedSQL = `UPDATE {s}.history_parts SET dropping = false,
			page = CASE WHEN $3::boolean THEN 0 ELSE $2::bigint END,
			next_due = CASE WHEN NOT $3::boolean THEN least(next_due, $4::timestamptz) END,
			due_at = CASE WHEN NOT $3::boolean THEN due_at
				WHEN NOT $5::boolean AND least(next_due, $4::timestamptz) IS NULL THEN '-infinity' -- it is empty
				ELSE least(next_due, $4::timestamptz, now() + ` + historyAtLeast + `,
				CASE WHEN $5::boolean THEN now() + ` + historyAgain + ` END) END
		WHERE name = $1::text`
)

// historyPart is a partition of the history that has something to do.
type historyPart struct {
	name           string
	detached, open bool
	old            bool // few rows are reason enough to join it with others
	unknown        bool // it has no row of its own yet
}

// PurgeHistory removes finished jobs that are past their retention: their tree.KeepFor, or else their
// queue's history retention. Jobs of a tree in which anything is live or dead stay. When all rows of a day
// may go, its partition is dropped; before that, rows are deleted. A row goes within about an hour after its
// retention ends.
//
// It begins with the oldest day and reads at most pages table pages (at least 1), in transactions of some
// thousand rows. Any number of processes may purge at once. An error in one partition does not stop the
// others; the result has what was done in any case.
//
// docs/internals-dlq.md, Retention, has the protocol. Locks: one row of history_parts, SKIP LOCKED, and an advisory lock, without waiting; to drop a
// day, the history for as long as it takes to detach a partition, waiting at most brieflyOnly.
func (s *Store) PurgeHistory(ctx context.Context, pages int) (*HistoryPurged, error) {
	out := &HistoryPurged{}
	parts, err := s.historyParts(ctx)
	if err != nil {
		return out, fmt.Errorf("purge the history: %w", err)
	}
	var failed []error
	if _, err := s.pool.Exec(ctx, s.sql(historyForgetSQL)); err != nil {
		failed = append(failed, fmt.Errorf("forget detached days of the history: %w", err))
	}
	for _, p := range parts {
		if out.Pages >= max(pages, 1) {
			out.More = true
			break
		}
		if err := s.purgePart(ctx, p, max(pages, 1), out); err != nil {
			failed = append(failed, fmt.Errorf("purge %s: %w", p.name, err))
			if ctx.Err() != nil || (!IsRefused(err) && !IsStatementCancelled(err)) {
				break // the database is away
			}
		}
	}
	return out, errors.Join(failed...)
}

func (s *Store) historyParts(ctx context.Context) ([]historyPart, error) {
	rows, err := s.pool.Query(ctx, s.sql(historyPartsSQL), s.quoted+".history")
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (p historyPart, err error) {
		return p, row.Scan(&p.name, &p.detached, &p.open, &p.old, &p.unknown)
	})
}

func (s *Store) purgePart(ctx context.Context, p historyPart, pages int, out *HistoryPurged) error {
	if p.unknown {
		// Naming the partition locks it against a drop: a row for one that another purge has dropped would look like damage.
		_, err := s.pool.Exec(ctx, s.ofPart(`INSERT INTO {s}.history_parts (name)
			SELECT {name} WHERE NOT EXISTS (SELECT FROM {part} WHERE false) ON CONFLICT DO NOTHING`, p.name))
		if undefinedTable(err) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	if p.detached {
		return s.dropPart(ctx, p, out)
	}
	var refused error
	if !p.open {
		whole, almost, taken, err := s.mayDrop(ctx, p)
		if err != nil || taken {
			return err
		}
		if almost && !whole {
			if joined, err := s.joinPart(ctx, p, out); err != nil || joined {
				return err
			}
		}
		if whole {
			detached, err := s.detachPart(ctx, p)
			switch {
			case notAllowed(err):
				refused = err // its rows can go all the same
			case err != nil || !detached:
				return err
			default:
				return s.dropPart(ctx, p, out)
			}
		}
	}
	for out.Pages < pages {
		done, err := s.walkPart(ctx, p, out)
		if err != nil || done {
			return errors.Join(refused, err)
		}
	}
	out.More = true
	return refused
}

// walkPart is one transaction of a walk. It returns true if there is no more to do, or others are at it.
func (s *Store) walkPart(ctx context.Context, p historyPart, out *HistoryPurged) (done bool, err error) {
	var gone int64
	walked, step := false, s.most.history.Of(historyStep)
	err = s.atomically(ctx, func(tx pgx.Tx) error {
		done, walked, gone = true, false, 0
		var page, size int64
		err := tx.QueryRow(ctx, s.sql(historyTurnSQL), p.name, s.part(p.name)).Scan(&page, &size)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		walked = true
		var next *time.Time
		err = tx.QueryRow(ctx, s.ofPart(historyStepSQL, p.name), pageAddress(page), pageAddress(page+int64(step))).Scan(&gone, &next)
		if err != nil {
			return err
		}
		done = page+int64(step) >= size
		_, err = tx.Exec(ctx, s.sql(historyTurnedSQL), p.name, page+int64(step), done, next, p.open)
		return err
	})
	if undefinedTable(err) {
		return true, nil // somebody else has dropped it
	}
	if IsStatementCancelled(err) && step > 1 && ctx.Err() == nil {
		s.most.history.CutOff(step)
		return false, nil
	}
	if err == nil && walked {
		s.most.history.Through(step)
		out.Rows += gone
		out.Pages += step
	}
	return done, err
}

// part is a partition's name as SQL.
func (s *Store) part(name string) string { return s.quoted + "." + pgx.Identifier{name}.Sanitize() }

// ofPart is sql for statements that also leave open a partition's name, as SQL and as a literal, and how
// long history is kept unless somebody says otherwise. All goes in at once: a schema may be called {part}.
func (s *Store) ofPart(text, name string) string {
	return strings.NewReplacer(append(s.placeholders(false), "{part}", s.part(name), "{name}", literal(name),
		"{keep}", "interval '"+strconv.Itoa(int(tree.DefaultHistoryRetention.Seconds()))+" seconds'")...).Replace(text)
}

// pageAddress is the address of the first row of a page.
func pageAddress(page int64) string { return "(" + strconv.FormatInt(page, 10) + ",0)" }
