package summary

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
)

// causeUndeclared marks the problem of a pipeline that no worker declares, whether or not it is overdue.
const causeUndeclared = "undeclared"

// servedPipeline is a row of pipelinesSQL: a schedule whose file workers serve, or once did.
type servedPipeline struct {
	Name, Queue string
	Digests     []string      // oldest first
	Unseen      time.Duration // since a worker last declared it; 0 if an operator manages it
	UntilIdle   bool          // its last worker was meant to exit

	Replaces  string // a pipeline whose pause it lacks
	LostPause string // what is paused in that one: "schedule" or "queue"
}

// pipelinesSQL reads the first entries of schedules_pkey. For a renamed pipeline, it probes that and queues_pkey.
func pipelinesSQL() string {
	return `SELECT s.name, s.queues[1], s.file_digests, ` + age("CASE WHEN s.owner IS NOT NULL THEN s.seen_at END") + `,
		s.served_until_idle IS TRUE, coalesce(old.name, ''), coalesce(old.lost, '')
	FROM (SELECT name, queues, file_digests, owner, seen_at, paused_at, lost_pause_of, served_until_idle FROM {s}.schedules
		WHERE coalesce(owner = '` + schedule.PipelineOwner + `', file_digests IS NOT NULL) AND removed_at IS NULL
			AND ($1::text[] IS NULL OR queues <@ $1::text[]) ORDER BY name LIMIT $2::integer) s
	LEFT JOIN LATERAL (
		SELECT o.name, CASE WHEN o.paused_at IS NOT NULL THEN 'schedule'
			WHEN (SELECT paused_at FROM {s}.queues WHERE name = o.name) IS NOT NULL
				AND (SELECT paused_at FROM {s}.queues WHERE name = s.name) IS NULL THEN 'queue' END AS lost
		FROM {s}.schedules o WHERE o.name = s.lost_pause_of AND s.paused_at IS NULL AND ($1::text[] IS NULL OR o.queues <@ $1::text[]) OFFSET 0) old ON true`
}

// pipelineFindings holds what is known of pipelines and their files.
type pipelineFindings struct {
	pipelines []servedPipeline
	oldCopies []oldCopy
	workers   []workerFiles // on this server
	ofCluster []workerFiles // on all nodes, if this is the home node of a cluster
}

func (f *pipelineFindings) steps(db *pgdb.DB, queues []string, limit int) []pgdb.Step {
	return []pgdb.Step{
		{SQL: db.SQL(pipelinesSQL()), Args: []any{queues, int32(limit)}, Rows: pgdb.ScanRows(&f.pipelines, pgx.RowToStructByPos[servedPipeline])},
		{SQL: db.SQL(oldCopiesSQL), Args: []any{queues, int32(limit)}, Rows: pgdb.ScanRows(&f.oldCopies, pgx.RowToStructByPos[oldCopy])},
		{SQL: db.SQL(workerFilesSQL()), Args: []any{queues}, Rows: pgdb.ScanRows(&f.workers, pgx.RowToStructByPos[workerFiles])},
	}
}

func (f *pipelineFindings) addOtherNodes(ctx context.Context, db *pgdb.DB) {
	if len(f.pipelines) > 0 {
		f.ofCluster = workersOfCluster(ctx, db)
	}
}

// addProblems adds to the problems of schedules. A pipeline that is overdue already has one, which then gets the explanation.
func (f *pipelineFindings) addProblems(problems []Problem) []Problem {
	workers := f.workers
	if f.ofCluster != nil {
		workers = f.ofCluster
	}
	versions := fileVersions(workers)
	folders := groupByFolder(workers)
	for _, s := range f.pipelines {
		if len(versions[s.Name]) > 1 {
			problems = append(problems, s.differentFiles(versions[s.Name]))
		} else if having, lacking := folders.compare(s.Name); len(lacking) > 0 {
			problems = append(problems, s.missingFile(having, lacking))
		}
		if s.LostPause != "" && versions[s.Replaces] == nil {
			problems = append(problems, s.lostPause())
		}
		if !schedule.DeclarationHasExpired(s.Unseen) || versions[s.Name] != nil {
			continue
		}
		undeclared := s.undeclared()
		if len(workers) > 0 && !s.UntilIdle {
			s.withdrawBackfill(problems)
		}
		if i := slices.IndexFunc(problems, func(p Problem) bool { return p.Type == NoScheduler && p.Schedule == s.Name }); i >= 0 {
			problems[i].Text = overdueText(s.Name, problems[i].Wait) + "; " + undeclared.Text
			problems[i].Cause = causeUndeclared
		} else {
			undeclared.NeedsAttention = len(workers) > 0 && !s.UntilIdle // otherwise they may run only now and then, as from cron
			problems = append(problems, undeclared)
		}
	}
	return slices.Concat(problems, reloadProblems(f.workers), wrongFileProblems(f.workers), notReloadedProblems(f.workers),
		pgdb.Column(f.oldCopies, oldCopy.problem))
}

// withdrawBackfill changes the advice on the missing periods of a pipeline that the running workers lack. If it was renamed, its
// successor may have run those periods, and a backfill would repeat them as soon as a worker with the old file returned.
func (s servedPipeline) withdrawBackfill(problems []Problem) {
	for i, p := range problems {
		if p.Type == MissingPeriods && p.Schedule == s.Name && p.Command[1] == "backfill" {
			problems[i].Text += "; no worker declares it, so check whether its work has run under another name"
			problems[i].Command = []string{"schedule", "periods", s.Name, "--missing"}
		}
	}
}

// undeclared suggests no command that deletes, since the workers may only be down.
func (s servedPipeline) undeclared() Problem {
	return Problem{
		Type: UndeclaredPipeline, Schedule: s.Name, Queue: s.Queue, Wait: s.Unseen, Cause: causeUndeclared,
		Text: fmt.Sprintf("no worker has declared pipeline %s for %s; start %s with its file, or delete its schedule if it is retired or renamed",
			s.Name, human.Duration(s.Unseen), schedule.PipelineOwner),
		Command: []string{"schedule", "show", s.Name},
	}
}

func (s servedPipeline) lostPause() Problem {
	return Problem{
		Type: LostPause, NeedsAttention: true, Schedule: s.Name, Queue: s.Queue, Cause: s.LostPause,
		Text: fmt.Sprintf("pipeline %s seems to replace %s, whose %s is paused; pause %[1]s too, or if it should run, delete the schedule %[2]s",
			s.Name, s.Replaces, s.LostPause),
		Command: []string{s.LostPause, "pause", s.Name},
	}
}
