package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
)

// maxNotes bounds the notes of one sort: there may be ten thousand queues.
const maxNotes = 20

// reaperMissed is how long nobody needs to miss a reaper, which looks for lost jobs every ten seconds unless
// told otherwise.
const reaperMissed = 10 * time.Minute

// notes looks for what is no damage and still keeps work from being done. now is the database's.
func notes(ctx context.Context, st *store.Store, now time.Time) ([]string, error) {
	var out []string
	for _, look := range []func(context.Context, *store.Store, time.Time) ([]string, error){workerNotes, queueNotes, treeNotes} {
		found, err := look(ctx, st, now)
		if err != nil {
			return nil, err
		}
		if more := len(found) - maxNotes; more > 0 {
			found = append(found[:maxNotes], fmt.Sprintf("%s similar notes omitted", count(more)))
		}
		out = append(out, found...)
	}
	return out, nil
}

// lockNotes are about other people's transactions that keep rows of jobs locked, as a session does that
// somebody has left open. blocked: one of them lets nobody even read. It reads pg_locks and
// pg_stat_activity, which say nothing of other roles' transactions to most roles.
func lockNotes(ctx context.Context, db *database) (notes []string, blocked bool, err error) {
	rows, err := db.pool.Query(ctx, `
		SELECT a.pid, coalesce(a.usename, ''), coalesce(a.application_name, ''), coalesce(a.state, ''),
			greatest(extract(epoch FROM now() - a.xact_start), 0)::float8, bool_or(l.mode = 'AccessExclusiveLock'),
			bool_or(l.mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock'))
		FROM pg_locks l JOIN pg_class c ON c.oid = l.relation JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_stat_activity a ON a.pid = l.pid
		WHERE n.nspname = $1::text AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
			AND l.granted AND l.mode <> 'AccessShareLock' AND a.backend_type = 'client backend'
			AND (l.mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock') OR a.xact_start < now() - interval '1 minute')
		GROUP BY 1, 2, 3, 4, 5 ORDER BY 5 DESC`, db.schema)
	if err != nil {
		return nil, false, err
	}
	var (
		pid             int
		who, app, state string
		seconds         float64
		all, writers    bool
	)
	_, err = pgx.ForEachRow(rows, []any{&pid, &who, &app, &state, &seconds, &all, &writers}, func() error {
		what := "holds locks on the rows it changed"
		switch {
		case all:
			what, blocked = "blocks reads of a table", true
		case writers:
			what = "blocks writes to a table"
		}
		notes = append(notes, fmt.Sprintf("the transaction of %s (%s, %s) has been open for %s, and %s; to end it, run SELECT pg_terminate_backend(%d)",
			oneLine(who, 60), oneLine(app, 60), state, duration(time.Duration(seconds*float64(time.Second))), what, pid))
		return nil
	})
	return notes, blocked, err
}

// oldSnapshot is the age from which a transaction is noted for keeping the rows of finished jobs.
const oldSnapshot = 5 * time.Minute

// snapshotNotes names the database's oldest transaction if it has kept vacuum from removing rows for longer than age. It
// reads pg_stat_activity, like lockNotes.
func snapshotNotes(ctx context.Context, db *database, age time.Duration) ([]string, error) {
	rows, err := db.pool.Query(ctx, `
		SELECT pid, coalesce(usename, ''), coalesce(application_name, ''), coalesce(state, ''), extract(epoch FROM now() - xact_start)::float8
		FROM pg_stat_activity
		WHERE datname = current_database() AND pid <> pg_backend_pid() AND backend_type = 'client backend'
			AND (backend_xmin IS NOT NULL OR backend_xid IS NOT NULL) AND xact_start < now() - $1::bigint * interval '1 microsecond'
		ORDER BY xact_start LIMIT 1`, age.Microseconds())
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) {
		var pid int
		var who, app, state string
		var seconds float64
		err := row.Scan(&pid, &who, &app, &state, &seconds)
		return fmt.Sprintf("the transaction of %s (%s, %s) has been open for %s, so vacuum cannot remove finished jobs and claims may slow down; to end it, run SELECT pg_terminate_backend(%d)",
			oneLine(who, 60), oneLine(app, 60), state, duration(time.Duration(seconds*float64(time.Second))), pid), err
	})
}

// pages reads a list to its end, each page behind the last row of the one before.
func pages[T any](read func(last *T) ([]T, error)) (all []T, err error) {
	for last := (*T)(nil); ; last = &all[len(all)-1] {
		page, err := read(last)
		if all = append(all, page...); err != nil || len(page) < store.MaxPage {
			return all, err
		}
	}
}

// workerNotes are about workers that died, whose jobs are lost for as long as no reaper runs.
func workerNotes(ctx context.Context, st *store.Store, now time.Time) (out []string, err error) {
	workers, err := pages(func(last *store.WorkerRow) ([]store.WorkerRow, error) {
		if last == nil {
			last = &store.WorkerRow{}
		}
		return st.Workers(ctx, last.ID, store.MaxPage)
	})
	if err != nil {
		return nil, err
	}
	passes, err := st.Passes(ctx, reaper.PassRescue, 1)
	if err != nil {
		return nil, err
	}
	last, since := "none has run yet", time.Time{}
	if len(passes) > 0 {
		since = passes[0].StartedAt
		last = "the last pass was " + duration(max(now.Sub(since), 0)) + " ago"
		if passes[0].Error != "" {
			last += " and failed, see \"coppice reaper status\""
		}
	}
	missed := false
	for _, w := range workers {
		if w.Lease != store.LeaseOver {
			missed = missed || now.Sub(since) > reaperMissed && now.Sub(w.StartedAt) > reaperMissed
			continue
		}
		note := fmt.Sprintf("worker %d (%s, process %d on %s) has been silent for %s", w.ID, oneLine(w.Name, 60), w.PID, oneLine(w.Host, 60), duration(w.SilentFor))
		if w.Running > 0 {
			note += fmt.Sprintf("; its %s will be rescued by a reaper: %s; to do it now, run \"coppice reaper run\"",
				plural(w.Running, "running job", "running jobs"), last)
		}
		out = append(out, note)
	}
	if missed {
		out = append(out, "workers are running but no reaper is: "+last+"; without one, nothing rescues the jobs of dead workers, enforces deadlines, applies retention or continues bulk operations: see \"coppice reaper\"; "+
			"if a reaper is running but cannot record its passes, check its log")
	}
	return out, nil
}

// queueNotes are about due jobs that do not start: of paused queues, held, behind open circuits, and those
// that nobody takes.
func queueNotes(ctx context.Context, st *store.Store, _ time.Time) (out []string, err error) {
	queues, err := pages(func(last *store.QueueRow) ([]store.QueueRow, error) {
		if last == nil {
			last = &store.QueueRow{}
		}
		return st.Queues(ctx, store.QueueFilter{After: last.Name, Limit: store.MaxPage})
	})
	if err != nil {
		return nil, err
	}
	untaken, err := st.Unserved(ctx)
	if err != nil {
		return nil, err
	}
	paused, unserved := map[string]bool{}, map[string]bool{}
	for _, q := range queues {
		if due := q.Ready + q.Due; q.PausedAt != nil && due > 0 {
			paused[q.Name] = true
			out = append(out, fmt.Sprintf("queue %q is paused with %s; resume it with \"coppice queue resume\"", q.Name, plural(due, "due job", "due jobs")))
		}
		if q.Held > 0 {
			out = append(out, fmt.Sprintf("queue %q has %s; see \"coppice audit --action hold\"", q.Name, plural(q.Held, "held job", "held jobs")))
		}
		for _, c := range q.Circuits {
			out = append(out, fmt.Sprintf("queue %q is deferring jobs because its circuit %s is not closed: %s", q.Name, oneLine(c.Name, 60), oneLine(c.Error, 200)))
		}
	}
	served := func(u store.Unserved) string {
		handler := "Work"
		if u.Finalizes {
			handler = "Finalize"
		}
		return fmt.Sprintf("queue %q has %s of kind %s, but none of its workers has a %s handler for it", u.Queue, plural(u.Jobs, "due job", "due jobs"), oneLine(u.Kind, 60), handler)
	}
	waiting := map[string]int64{}
	for _, u := range untaken {
		waiting[u.Queue] += u.Jobs
	}
	for _, u := range untaken {
		switch {
		case paused[u.Queue], unserved[u.Queue]:
		case u.Served:
			out = append(out, served(u))
		default:
			unserved[u.Queue] = true
			out = append(out, fmt.Sprintf("queue %q has %s and no worker", u.Queue, plural(waiting[u.Queue], "due job", "due jobs")))
		}
	}
	return out, nil
}

// treeNotes say that trees wait for a person.
func treeNotes(ctx context.Context, st *store.Store, _ time.Time) ([]string, error) {
	const most = 100
	trees, next, err := st.Trees(ctx, store.TreeFilter{StalledOnly: true, Limit: most})
	if err != nil || len(trees) == 0 {
		return nil, err
	}
	more := ""
	if next != 0 {
		more = "more than "
	}
	return []string{fmt.Sprintf("%s%s stalled by dead letters: see \"coppice tree list --stalled\" and \"coppice dlq groups\"",
		more, plural(len(trees), "tree is", "trees are"))}, nil
}
