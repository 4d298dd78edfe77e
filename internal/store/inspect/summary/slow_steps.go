package summary

import (
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// longStep is a row of longStepsSQL: a step that has been running for over five minutes, with its times in earlier runs.
type longStep struct {
	Schedule, Queue, Name, Period string
	Job, Tree                     tree.ID
	Running                       time.Duration
	Runs                          int
	Median, High                  time.Duration // High is the 90th percentile
}

// runningStepsSQL finds the steps of the first $2 entries of jobs_running, using the primary keys. A run that is a single job is
// its own step. A step with rows began with the first of them (history_tree). After a retry only the running rows count, since
// the step has waited for an operator.
const runningStepsSQL = `SELECT r.schedule, j.queue, step.name, CASE WHEN r.kind <> 'tick' THEN r.value ELSE '' END AS period,
		step.job_id, j.root_id, min(least(j.started_at, CASE WHEN step.job_id <> j.id AND j.restores = 0 THEN (
			SELECT started_at FROM {s}.history WHERE root_id = j.root_id AND parent_id BETWEEN step.job_id AND step.job_id
			ORDER BY parent_id, id LIMIT 1) END)) AS started_at
	FROM (SELECT id, parent_id, root_id, round, restores, kind, queue, started_at FROM {s}.jobs
		WHERE state = 'running' ORDER BY worker_id, id LIMIT $2::integer) j
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = j.root_id OFFSET 0) r
	CROSS JOIN LATERAL (
		SELECT job_id, name FROM {s}.period_steps WHERE root_id = j.root_id AND job_id = ANY (ARRAY[j.id, j.parent_id])
		UNION ALL SELECT j.id, j.kind WHERE j.parent_id IS NULL AND j.round = 0 LIMIT 1) step
	WHERE $1::text[] IS NULL OR (SELECT queues || j.queue <@ $1::text[] FROM {s}.schedules WHERE name = r.schedule)
	GROUP BY 1, 2, 3, 4, 5, 6`

// longStepsSQL compares those steps with the last 20 runs of their schedules (period_runs_period, period_steps_pkey), which it reads
// once for each schedule.
var longStepsSQL = `WITH long AS (
	SELECT schedule, array_agg(name) AS names, json_agg(l) AS steps FROM (` + runningStepsSQL + `) l
	WHERE started_at < now() - interval '5 minutes' GROUP BY schedule)
SELECT long.schedule, l.queue, l.name, l.period, l.job_id, l.root_id, ` + age("l.started_at") + `, usual.runs,
	` + pgdb.Nanos("usual.times[1]") + `, ` + pgdb.Nanos("usual.times[2]") + `
FROM long CROSS JOIN LATERAL (
	SELECT t.name, count(DISTINCT r.root_id) AS runs, percentile_disc('{0.5,0.9}'::float8[]) WITHIN GROUP (ORDER BY t.took) AS times
	FROM (SELECT * FROM {s}.period_runs WHERE schedule = long.schedule AND starts_at IS NOT NULL ORDER BY starts_at DESC, position DESC LIMIT 20) r
	CROSS JOIN LATERAL (
		SELECT name, ended_at - started_at AS took FROM {s}.period_steps
		WHERE root_id = r.root_id AND name = ANY (long.names) AND state = 'completed' AND NOT reused AND NOT by_operator
		UNION ALL SELECT '', r.ended_at - r.started_at WHERE r.state = 'completed' AND NOT r.operator_completed OFFSET 0) t
	WHERE t.took IS NOT NULL GROUP BY t.name) usual
CROSS JOIN LATERAL json_to_recordset(long.steps) AS l(queue text, name text, period text, job_id bigint, root_id bigint, started_at timestamptz)
WHERE usual.name = CASE WHEN l.job_id = l.root_id THEN '' ELSE l.name END`

// isSlow reports whether a step takes far longer than usual. A new step has no usual time, and one that takes long every week is
// not slow on that day.
func (s longStep) isSlow() bool {
	return s.Runs >= 3 && s.Running > 3*s.Median && s.Running > s.High+s.High/2
}

func slowStepProblems(steps []longStep) (problems []Problem) {
	for _, s := range steps {
		if !s.isSlow() {
			continue
		}
		subject := "step " + s.Name
		if s.Job == s.Tree {
			subject = "the job"
		}
		subject += " of schedule " + s.Schedule
		if s.Period != "" {
			subject += " (" + s.Period + ")"
		}
		problems = append(problems, Problem{
			Type: SlowStep, NeedsAttention: true, Schedule: s.Schedule, Queue: s.Queue, Job: s.Job, Tree: s.Tree, Count: Count{N: 1}, Wait: s.Running,
			Text:    fmt.Sprintf("%s has run for %s, and usually takes %s", subject, human.Duration(s.Running), human.Duration(s.Median)),
			Command: []string{"job", "show", s.Job.String()},
		})
	}
	return problems
}
