package where

import (
	"strconv"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
)

// searchLogs returns the conditions that a job's logs contain a text, and that this cannot be decided. Finding the text proves that it
// was logged. Not finding it proves the opposite only if all that the job logged is stored and readable. It uses job_logs_pkey.
func searchLogs(r row, text string) (found, unknown sq.Sqlizer) {
	// An encrypted log is an array, which has neither key. OFFSET 0 keeps the planner from searching the logs of all jobs at once.
	found = sq.Expr(`EXISTS (SELECT `+logsOf(r)+` AND CASE WHEN NOT `+undecodable("w_log.log")+` THEN ? OR ? END OFFSET 0)`,
		logContains(`(w_log.log ->> 'text')`, text), logContains(`(w_log.log ->> 'tail')`, text))
	return found, sq.Expr(`(`+inHiddenQueue(r)+` OR `+logsIncomplete(r)+` AND NOT ?)`, found)
}

// logContains searches a part of a log as it is stored, and also without its colors, which readers do not see.
func logContains(part, text string) sq.Sqlizer {
	return sq.Expr(`? OR (strpos(w_log.log::text, E'\\u001b') > 0 AND ?)`, contains(part, text),
		contains(`regexp_replace(`+part+`, E'\x1b\\[[0-9;]*[A-Za-z]', '', 'g')`, text))
}

func logsOf(r row) string {
	return `FROM {s}.job_logs w_log WHERE w_log.job_id = ` + r.column("id") + ` AND NOT w_log.discarded`
}

// logsIncomplete returns the condition that a job may have logged more than can be searched. An attempt that logs nothing stores no
// log, so a missing log is a gap only if the worker has announced it, or if it would not have been kept.
func logsIncomplete(r row) string {
	c := r.column
	partial := `CASE WHEN ` + unreadableJSON("w_log.log") + ` THEN true ELSE w_log.status = 'running' OR w_log.log -> 'omitted' IS NOT NULL END`
	// A snooze, a fan-out and a restore all leave attempts that the column attempt does not count.
	counted := c("snoozes") + ` = 0 AND ` + c("round") + ` = 0 AND ` + c("age_from") + ` IS NULL`
	since := `CASE WHEN ` + counted + ` AND ` + c("attempt") + ` = 1 THEN coalesce(` + c("started_at") + `, ` + c("created_at") + `)
		ELSE ` + c("created_at") + ` END`
	ran := `(` + c("started_at") + ` IS NOT NULL OR ` + c("age_from") + ` IS NOT NULL OR ` + c("attempt") + ` > 0)`
	// A handler that cancels its job has not failed, so its log is kept like that of a success.
	cancelledItself := `(` + c("state") + ` = 'cancelled' AND ` + c("worker_id") + ` IS NOT NULL AND ` + c("attempt") + ` > count(*)
		AND ` + c("attempt") + ` > (SELECT count(*) FROM {s}.job_errors w_error WHERE w_error.job_id = ` + c("id") + `))`
	// The logs of a job that a rerun has reused stay with the original.
	reused := `(strpos(` + c("meta") + `::text, '"` + reserved.ReusedFrom + `":') > 0) IS TRUE`
	succeeded := `(` + c("state") + ` = 'completed' OR ` + cancelledItself + ` OR ` + c("snoozes") + ` > 0 OR ` + c("round") + ` > 1
		OR ` + c("round") + ` = 1 AND (SELECT ` + jobsql.FannedOut + ` FROM (SELECT ` + c("id") + `, ` + c("meta") + `) j))`
	return `(` + c("state") + ` = 'running' OR ` + c("lost") + ` > 0 OR ` + reused + ` OR ` + jobsql.FailedWithoutLog(c("id")) + `
		OR ` + joblog.Missing(c("id")) + ` OR (
		SELECT count(*) >= ` + strconv.Itoa(joblog.MaxAttempts) + ` OR bool_or(` + partial + `) IS TRUE
			OR NOT (` + counted + ` AND count(*) FILTER (WHERE w_log.status <> 'interrupted') >= ` + c("attempt") + `) AND ` + ran + `
				AND (` + succeeded + ` AND ` + hadLogSetting(r, `<> 'all'`, since) + ` OR ` + hadLogSetting(r, `= 'none'`, since) + `)
		` + logsOf(r) + `))`
}

// hadLogSetting returns the condition that the log setting of a job's queue has passed a test at any moment since a time. People turn
// logs on after they have missed them, so the current setting is not enough. It uses queues_pkey and, once per statement, audit_tree.
func hadLogSetting(r row, test, since string) string {
	return `(coalesce((SELECT keep_logs FROM {s}.queues WHERE name = ` + r.column("queue") + `), 'failed') ` + test + `
		OR ((SELECT jsonb_object_agg(queue, until) FROM (SELECT queue, max(at) AS until FROM {s}.audit
			WHERE root_id IS NULL AND queue IS NOT NULL
				AND CASE action WHEN 'queue_logs' THEN coalesce(detail ->> 'before', 'failed') ` + test + ` END
			GROUP BY queue) w_changes) ->> ` + r.column("queue") + `)::timestamptz > ` + since + `) IS TRUE`
}
