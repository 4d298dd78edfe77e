//go:build unix

package product

import (
	"github.com/jackc/pgx/v5"
)

// faultsSQL lets a row of the table "fault" fail the worker's reads of running jobs, of results or of failures. Statements that
// write are spared, so the worker still claims jobs and records their outcomes. Row security does this without knowing the text of
// any statement, and so works for every release. A sequence counts the errors, because it survives their rollback.
const faultsSQL = `CREATE SCHEMA faults;
CREATE TABLE faults.fault (target text, code text);
CREATE SEQUENCE faults.raised;
CREATE FUNCTION faults.readable(wanted text) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
	code text := (SELECT f.code FROM faults.fault f WHERE f.target = wanted);
BEGIN
	IF code IS NOT NULL AND current_setting('application_name') = '` + workerApplication + `'
		AND pg_current_xact_id_if_assigned() IS NULL AND current_query() !~ 'INSERT|UPDATE|DELETE' THEN
		PERFORM nextval('faults.raised');
		RAISE 'a passing fault of the database' USING ERRCODE = code;
	END IF;
	RETURN true;
END $$;
CREATE POLICY fault ON {s}.jobs USING (state <> 'running' OR (SELECT faults.readable('jobs')));
CREATE POLICY fault ON {s}.results USING ((SELECT faults.readable('results')));
CREATE POLICY fault ON {s}.failure_jobs USING ((SELECT faults.readable('failure_jobs')));
ALTER TABLE {s}.jobs ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
ALTER TABLE {s}.results ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
ALTER TABLE {s}.failure_jobs ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`

// duringFault does something while the worker cannot read one of the tables.
func (d *deployment) duringFault(do func()) {
	const outOfMemory, queryCanceled, ioError = "53200", "57014", "58030"
	table := oneOf(d, "jobs", "jobs", "results", "failure_jobs")
	code := oneOf(d, outOfMemory, queryCanceled, ioError)
	d.logf("the worker's reads of %s fail with %s", table, code)
	d.exec(`INSERT INTO faults.fault SELECT $1, $2 FROM setval('faults.raised', 1)`, table, code)
	do()
	d.exec(`DELETE FROM faults.fault`)
	d.logf("the fault has passed")
	if d.exec(`SELECT FROM faults.raised WHERE last_value > 1`) > 0 {
		d.count(eventReadFailed)
	}
}

// agingSQL returns statements that make everything nine days older, which is past the history's default retention. It reads the
// catalog, so that it fits the schema of any release. Ticks and periods are dates in a calendar, and stay.
const agingSQL = `SELECT format('UPDATE %s SET %s', c.oid::regclass, string_agg(format('%1$I = %1$I - interval ''9 days''', a.attname), ', '))
FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
WHERE c.relnamespace = '{s}'::regnamespace AND c.relkind IN ('r', 'p') AND NOT c.relispartition
	AND a.atttypid = 'timestamptz'::regtype AND a.attgenerated = '' AND a.attname !~ 'tick|scheduled_at|starts_at'
	AND c.relname !~ '^(schedule|workers|queue_stats|goose)'
GROUP BY c.oid`

// expireHistory lets the programs end, and more than a week pass.
func (d *deployment) expireHistory() bool {
	d.endAllPrograms()
	d.stopWorker()
	d.logf("nine days pass")
	rows, _ := d.db.Pool.Query(d.ctx(), d.sql(agingSQL))
	statements, err := pgx.CollectRows(rows, pgx.RowTo[string])
	d.check(nil, err)
	for _, statement := range statements {
		d.exec(statement)
	}
	before := len(d.jobs)
	d.mustRun("reaper", "run", "--drain")
	d.observe(nil)
	if len(d.jobs) < before {
		d.count(eventExpired)
	}
	d.startWorker()
	return true
}
