package claim

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

// A throttled tenant may have tens of thousands of jobs at the front of a queue, and the jobs behind them wait until these are parked.
// admitSQL ranks each job and looks up its group, which takes longer than parking it. So a claim that has to examine further jobs also parks
// such a backlog with a plain update.
const (
	// A limit has a backlog if backlogJobs of the first backlogSample keyed jobs are its own.
	backlogSample, backlogJobs = "100", "20"
	// maxBacklog is how many jobs one round reads for that.
	maxBacklog = 5_000
)

// parkBacklogSQL parks the jobs that wait only for a used-up limit with a backlog, among the first $4 (jobs_keyed), and returns their
// number. It follows admitSQL, under the claim lock, and locks the jobs with SKIP LOCKED.
//
// A limit counts as used up only if something will unpark its jobs: the timer that admitSQL has set for its next token, or, without a rate,
// the end of a running job.
func parkBacklogSQL(ranges int) string {
	sample := search{keyed: true, columns: limitColumns, limit: backlogSample}
	backlog := search{keyed: true, columns: limitColumns, limit: `$4::integer`, when: `EXISTS (TABLE used_up)`}
	return `WITH used_up AS MATERIALIZED (
	SELECT l.key FROM (SELECT limit_key FROM (` + sample.text(ranges) + `) j WHERE only_limit GROUP BY limit_key HAVING count(*) >= ` + backlogJobs + `) k
	CROSS JOIN LATERAL (SELECT * FROM {s}.limits l WHERE l.key = k.limit_key OFFSET 0) l
	WHERE CASE WHEN l.rate IS NULL THEN ` + jobsql.LimitCapacity + ` = 0 ELSE l.retry_at IS NOT NULL END
), parked AS (
	UPDATE {s}.jobs j SET parked = true, followed = false, tree_parked = NULL
	WHERE j.ctid = ANY (ARRAY(
		SELECT j.ctid FROM {s}.jobs j WHERE j.ctid = ANY (ARRAY(
			SELECT place FROM (` + backlog.text(ranges) + `) j WHERE only_limit AND limit_key = ANY (ARRAY(TABLE used_up))))
		FOR UPDATE SKIP LOCKED))
	RETURNING j.id
)
SELECT count(*) FROM parked`
}

// mayMeetBacklog reports whether a round also runs parkBacklogSQL: an earlier one has left slots free and ended at a job with a limit. A fair
// claim reaches the other shares without parking a backlog.
func (c *keyedClaim) mayMeetBacklog(round int) bool {
	if round == 0 {
		return c.hints.Examine > 0 && c.Quotas == nil
	}
	return c.leftOnlyLimit && len(c.Jobs) < c.free
}
