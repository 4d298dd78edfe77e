package summary

import (
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
)

// Editing a pipeline's file changes neither a worker that has not read it again, nor a schedule that was created from a copy of it.

// The causes of such problems, whose type is [DifferentFiles].
const (
	causeNotReloaded = "not_reloaded"
	causeOldCopy     = "old_copy"
)

// notReloadedProblems returns one problem for the workers whose files have changed on disk. A failed reload has a problem of its own.
func notReloadedProblems(workers []workerFiles) []Problem {
	workers = pgdb.Without(workers, func(w workerFiles) bool { return w.ChangedFor == nil || len(w.Errors) > 0 || w.Queue == "" })
	if len(workers) == 0 {
		return nil
	}
	var wait time.Duration
	for _, w := range workers {
		wait = max(wait, *w.ChangedFor)
	}
	describe := func(who string) string {
		return fmt.Sprintf("the files on disk have differed for %s from those loaded by %s, so old files may call new programs; reload or restart",
			human.Duration(max(wait, time.Second)), who)
	}
	return []Problem{{
		Type: DifferentFiles, Cause: causeNotReloaded, NeedsAttention: wait > restartTime, Queue: workers[0].Queue, Wait: wait,
		Count: Count{N: int64(len(workers))}, Text: describe(nameWorkers(workers)), anonymous: describe(human.Plural(len(workers), "worker")),
		Command: []string{"worker", "list"}, Workers: workerIDs(workers),
	}}
}

// oldCopy is a row of oldCopiesSQL: a schedule that lacks steps of the pipeline that it was created from.
type oldCopy struct {
	Name, Queue string
	Lacks       []string // their kinds
}

// oldCopiesSQL reads the first entries of schedules_pkey. For each that an operator has made from a pipeline file, it scans workers.
// A signal step has no kind of its own there, so its key counts.
const oldCopiesSQL = `SELECT s.name, s.queues[1], k.kinds FROM (SELECT name, queues, kind, job FROM {s}.schedules
		WHERE owner IS NULL AND removed_at IS NULL AND starts_with(kind, '` + params.RootKindPrefix + `')
			AND ($1::text[] IS NULL OR queues <@ $1::text[]) ORDER BY name LIMIT $2::integer) s
	CROSS JOIN LATERAL (SELECT array_agg(DISTINCT step) AS kinds FROM {s}.workers w CROSS JOIN unnest(w.kinds) AS step
		WHERE w.expires_at > now() AND NOT w.stopping AND s.kind = ANY (w.kinds || w.finalizes)
			AND starts_with('` + params.RootKindPrefix + `' || step, s.kind || ':') AND strpos(s.job::text, to_json(step)::text) = 0
			AND NOT jsonb_path_exists(s.job::jsonb, '$.children[*] ? (@.key == $key && exists(@.wait_for))',
				jsonb_build_object('key', substr(step, strpos(step, ':') + 1)))) k
	WHERE k.kinds IS NOT NULL`

func (c oldCopy) problem() Problem {
	return Problem{
		Type: DifferentFiles, Cause: causeOldCopy, NeedsAttention: true, Schedule: c.Name, Queue: c.Queue, Count: Count{N: int64(len(c.Lacks))},
		Text: fmt.Sprintf(`schedule %s was created from an older file, and runs without %s; to see how to give it the current one and keep `+
			`its cron and params, run "coppice schedule update %[1]s --job FILE --dry-run"`, c.Name, FirstNames(c.Lacks)),
		Command: []string{"schedule", "show", c.Name},
	}
}
