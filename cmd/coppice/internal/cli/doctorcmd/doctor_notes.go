package doctorcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
)

// maxNotes limits the notes of each type, since there may be thousands of queues.
const maxNotes = 20

// reaperTimeout is the time without a rescue pass after which no reaper is assumed to be running. By default, the pass
// runs every ten seconds.
const reaperTimeout = 10 * time.Minute

// workNotes reports conditions that are not damage but keep jobs from running or expiring. now is the database's time.
func workNotes(ctx context.Context, st *store.Store, now time.Time) ([]string, error) {
	var out []string
	checks := []func(context.Context, *store.Store, time.Time) ([]string, error){
		workerNotes, queueNotes, treeNotes, scheduleNotes,
	}
	for _, check := range checks {
		found, err := check(ctx, st, now)
		if err != nil {
			return nil, err
		}
		if more := len(found) - maxNotes; more > 0 {
			found = append(found[:maxNotes], fmt.Sprintf("%s similar notes omitted", human.Count(more)))
		}
		out = append(out, found...)
	}
	return out, nil
}

// readAllPages reads every page of a list. read gets the last row of the previous page, or a zero row at first.
func readAllPages[T any](read func(last T) ([]T, error)) (all []T, err error) {
	var last T
	for {
		page, err := read(last)
		if all = append(all, page...); err != nil || len(page) < store.MaxPage {
			return all, err
		}
		last = page[len(page)-1]
	}
}

// workerNotes reports dead workers, whose jobs are stuck until a reaper runs, and a missing reaper.
func workerNotes(ctx context.Context, st *store.Store, now time.Time) (out []string, err error) {
	workers, err := readAllPages(func(last store.WorkerRow) ([]store.WorkerRow, error) {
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
		last = "the last pass was " + human.Duration(max(now.Sub(since), 0)) + " ago"
		if passes[0].Error != "" {
			last += " and failed, see \"coppice reaper status\""
		}
	}
	noReaper := false
	for _, w := range workers {
		if w.Lease != store.LeaseOver {
			noReaper = noReaper || now.Sub(since) > reaperTimeout && now.Sub(w.StartedAt) > reaperTimeout
			continue
		}
		note := fmt.Sprintf("worker %d (%s, process %d on %s) has sent no heartbeat for %s", w.ID,
			human.OneLine(w.Name, 60), w.PID, human.OneLine(w.Host, 60), human.Duration(w.SilentFor))
		if w.Running > 0 {
			note += fmt.Sprintf("; its %s will be rescued by a reaper: %s; to do it now, run \"coppice reaper run\"",
				human.Plural(w.Running, "running job"), last)
		}
		out = append(out, note)
	}
	if noReaper {
		out = append(out, "workers are running but no reaper is: "+last+
			"; without one, nothing rescues the jobs of dead workers, enforces deadlines, "+
			"applies retention or continues bulk operations: see \"coppice reaper --help\"; "+
			"if a reaper is running but cannot record its passes, check its log")
	}
	return out, nil
}

// queueNotes reports due jobs that cannot start: paused, held, behind an open circuit, or without a worker.
func queueNotes(ctx context.Context, st *store.Store, _ time.Time) (out []string, err error) {
	queues, err := readAllPages(func(last store.QueueRow) ([]store.QueueRow, error) {
		return st.Queues(ctx, store.QueueFilter{After: last.Name, Limit: store.MaxPage})
	})
	if err != nil {
		return nil, err
	}
	unclaimed, err := st.Unserved(ctx)
	if err != nil {
		return nil, err
	}
	paused, unserved := map[string]bool{}, map[string]bool{}
	for _, q := range queues {
		if due := q.Ready + q.Due; q.PausedAt != nil && due > 0 {
			paused[q.Name] = true
			out = append(out,
				fmt.Sprintf("queue %q is paused with %s; resume it with \"coppice queue resume\"", q.Name, human.Plural(due, "due job")))
		}
		if q.Held > 0 {
			out = append(out, fmt.Sprintf("queue %q has %s; see \"coppice audit --action hold\"", q.Name, human.Plural(q.Held, "held job")))
		}
		for _, c := range q.Circuits {
			out = append(out, fmt.Sprintf("queue %q is deferring jobs because its circuit %s is not closed: %s",
				q.Name, human.OneLine(c.Name, 60), headline.Line(c.Error, 200)))
		}
	}
	missingHandler := func(u store.Unserved) string {
		handler := "Work"
		if u.Finalizes {
			handler = "Finalize"
		}
		return fmt.Sprintf("queue %q has %s of kind %s, but none of its workers has a %s handler for it",
			u.Queue, human.Plural(u.Jobs, "due job"), human.OneLine(u.Kind, 60), handler)
	}
	waiting := map[string]int64{}
	for _, u := range unclaimed {
		waiting[u.Queue] += u.Jobs
	}
	for _, u := range unclaimed {
		switch {
		case paused[u.Queue], unserved[u.Queue]:
		case u.Served:
			out = append(out, missingHandler(u))
		default:
			unserved[u.Queue] = true
			out = append(out, fmt.Sprintf("queue %q has %s and no worker", u.Queue, human.Plural(waiting[u.Queue], "due job")))
		}
	}
	return out, nil
}

// treeNotes reports stalled trees, which need an operator.
func treeNotes(ctx context.Context, st *store.Store, _ time.Time) ([]string, error) {
	const limit = 100
	trees, next, err := st.Trees(ctx, store.TreeFilter{StalledOnly: true, Limit: limit})
	if err != nil || len(trees) == 0 {
		return nil, err
	}
	return []string{fmt.Sprintf("%s%s stalled by dead letters: see \"coppice tree list --stalled\" and \"coppice dlq causes\"",
		app.TextIf(next != 0, "more than "), human.Inflect(len(trees), "tree is", "trees are"))}, nil
}
