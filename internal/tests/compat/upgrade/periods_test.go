package upgrade_test

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// ordersFile is a pipeline whose steps fail on a day that has the file "STEP-DAY". Its schedule has ended, so that a dump has no new ticks.
const ordersFile = `name: orders
description: Loads the orders of a day
zone: Europe/Berlin
schedule: {cron: "0 4 * * *", start: 2024-03-02, end: 2024-03-11, missed: skip, overlap: allow}
params: {day: {date: -1d, description: The day of the orders}}
secrets: [SHOP_TOKEN]
defaults: {timeout: 10m}
steps:
  load:
    description: Copies the orders
    script: test ! -e "load-$day"; echo "with $SHOP_TOKEN" >&2; echo "$day load" >> ran; echo false
  refund: {if: load, script: echo "$day refund" >> ran}
  enrich: {optional: true, script: test ! -e "enrich-$day"; echo "$day enrich" >> ran; echo true}
  index: {if: enrich, after: [load], script: echo "$day index" >> ran}
on_failure: {script: echo "$day alert" >> ran}
`

const reportFile = `name: report
schedule: {cron: "0 6 * * *", start: 2024-03-02, end: 2024-03-11, missed: skip, overlap: allow}
deadline: 3650d
params: {day: {date: -1d}}
steps:
  sum: {needs: [{step: "orders:load", timeout: 3000d}], script: echo "$day sum" >> ran}
  send: {after: [sum], script: echo "$day send" >> ran}
`

// visitsFile has three hours, which run in order. The first waits for a signal, and so keeps the others queued.
const visitsFile = `name: visits
schedule: {cron: "0 * * * *", start: "2024-03-01T01:00:00Z", end: "2024-03-01T03:30:00Z", overlap: wait}
deadline: 3650d
params: {hour: {time: -1h}}
steps:
  first: {script: 'if [[ $hour = *T00:* ]]; then echo true; fi'}
  approval: {if: first, wait_for: approve}
  count: {after: [first, approval], needs: [previous], script: echo "$hour count" >> ran}
`

// payrollFile is for programs with a key. The database cannot read its encrypted condition, so a worker records the outcome.
const payrollFile = `name: payroll
steps:
  due: {script: echo true}
  approval: {if: due, wait_for: approve}
  pay: {if: due, after: [approval], script: echo "payroll pay" >> ../ran}
`

const shopToken = "made-up-token-4711"

func newPeriodsFolder(t *testing.T) pipelineFolder {
	t.Helper()
	f := pipelineFolder{t, t.TempDir()}
	f.write("orders.yaml", ordersFile)
	f.write("report.yaml", reportFile)
	f.write("visits.yaml", visitsFile)
	require.NoError(t, os.Mkdir(f.path("keyed"), 0o700))
	f.write("keyed/payroll.yaml", payrollFile)
	f.write("kinds.yaml", `{queues: {orders: 3}, kinds: {ping: {command: ["true"], secrets: [SHOP_TOKEN]}}}`)
	return f
}

// serveFolder starts a worker for all files of a folder, and waits until it has declared them.
func (s site) serveFolder(f pipelineFolder) *process {
	cmd := s.command(s.bin.coppice, "work", "--config", f.dir, "--reload", "--grace", "none", "--total-concurrency", "3")
	cmd.Env = append(cmd.Env, "SHOP_TOKEN="+shopToken)
	p := start(s.t, cmd)
	eventually(s.t, "the worker has started", func() bool { return count(s.t, s.db.Pool, `workers WHERE pid = $1`, p.Process.Pid) > 0 })
	s.await(3, `schedules WHERE name IN ('orders', 'report', 'visits')`)
	return p
}

// insertDay inserts a pipeline's run for a day of March 2024, and returns its root.
func (s site) insertDay(f pipelineFolder, pipeline, day string) string {
	s.t.Helper()
	return s.coppice("tree insert --param day=2024-03-"+day, f.path(pipeline+".yaml"))
}

func (s site) awaitCompleted(roots ...string) {
	s.t.Helper()
	s.await(len(roots), `history WHERE state = 'completed' AND id IN (`+strings.Join(roots, ",")+`)`)
}

// seedPeriods leaves every kind of state that 0.5.0 added. The trees are named after their pipelines and their days of March:
//
//	01  the orders were rerun in bulk, so the report is outdated
//	02  the orders failed, and the report waits for them
//	03  the orders failed and were given up, and the report's need was waived
//	04  an optional step died
//	05  a repair with --downstream is paused before its first run
//	06  a stalled run was replaced by one that skips a step
//	09  the tick was missed, and a backfill that skips a step is open
//	10  the tick was missed
func seedPeriods(s site, f pipelineFolder) trees {
	s.coppice("reaper retention --yes --keep-periods 3650d --keep-errors 3650d")
	keyed := s.in(encrypted)
	k := trees{"payroll": keyed.coppice("tree insert", f.path("keyed/payroll.yaml"))}
	keyed.coppice("", f.worker("--until-idle", "keyed/payroll")...)
	f.write("visits.yaml", strings.Replace(visitsFile, `"0 *`, `"5 *`, 1)) // a reload will move the queued ticks
	worker := s.serveFolder(f)
	for _, queue := range []string{"orders", "report", "visits", "payroll", plain} {
		s.coppice("queue retention --yes --history 3650d", queue)
	}
	seedKeptKeys(s)
	for _, fault := range []string{"load-2024-03-02", "load-2024-03-03", "enrich-2024-03-04", "load-2024-03-06"} {
		f.write(fault, "")
	}
	s.exec(`UPDATE coppice.schedules SET cursor_at = CASE name WHEN 'orders' THEN timestamptz '2024-03-10Z' ELSE '2024-03-01Z' END, due_at = now()
		WHERE name IN ('orders', 'visits')`)
	for _, day := range []string{"01", "02", "03", "04", "05", "06"} {
		k["orders "+day] = s.insertDay(f, "orders", day)
	}
	for _, day := range []string{"01", "02", "03", "05"} {
		k["report "+day] = s.insertDay(f, "report", day)
	}
	s.awaitCompleted(k["orders 01"], k["orders 04"], k["orders 05"], k["report 01"], k["report 05"])
	s.await(4, `history WHERE kind = 'orders:on_failure'`)
	s.await(5, `history WHERE child_key = 'enrich'`)

	s.coppice("schedule give-up orders --yes --period 2024-03-03 --why closed")
	s.coppice("schedule waive orders --yes --period 2024-03-03 --why closed")
	require.NoError(s.t, os.Remove(f.path("load-2024-03-06")))
	s.coppice("tree rerun --yes --replace --skip index", k["orders 06"])
	s.coppice("tree rerun --yes --from load --where id=" + k["orders 01"])
	s.await(5, `history WHERE kind = 'pipeline:orders' AND state = 'completed'`)
	s.awaitCompleted(k["report 03"])
	s.await(1, `need_edges WHERE upstream = 'orders' AND step = 'load' AND outdated_at IS NOT NULL`)
	s.await(1, `history WHERE child_key = 'first'`)
	s.await(2, `periods WHERE schedule = 'orders' AND state = 'skipped'`)
	k["visits"] = s.value(`id FROM coppice.jobs WHERE kind = 'pipeline:visits'`)

	s.await(3, `schedule_runs WHERE schedule = 'visits'`)
	f.write("visits.yaml", visitsFile)
	require.NoError(s.t, worker.Process.Signal(syscall.SIGHUP))
	s.await(2, `schedule_runs WHERE period_value IS NOT NULL AND job_id IS NULL`)
	f.write("report.yaml", reportFile+"misspelled: true\n")
	require.NoError(s.t, worker.Process.Signal(syscall.SIGHUP))
	s.await(1, `workers WHERE reload_errors IS NOT NULL`)
	require.NoError(s.t, worker.Process.Kill()) // which leaves its row
	f.write("report.yaml", reportFile)

	s.coppice("schedule backfill orders --yes --period 2024-03-05 --rerun --downstream --skip report:send --no-wait")
	s.coppice("bulk pause", s.value(`max(id) FROM coppice.rerun_bulks`))
	s.coppice("schedule backfill orders --yes --period 2024-03-09 --skip index")
	f.ran()
	return k
}

// seedKeptKeys leaves two keys that outlive their jobs, a live job whose key will, and a finalizer that has paged through duplicates.
func seedKeptKeys(s site) {
	service := start(s.t, s.command(s.bin.digest, "outage", plain))
	s.await(1, `jobs WHERE kind = 'digest' AND round = 2 AND run_at > now() + interval '30 minutes'`)
	service.stop(s.t)
	s.exec(`UPDATE coppice.kept_keys SET expires_at = '2100-01-01'`)
	s.insert(welcomeLetter)
}

// welcomeLetter has the former name of the kind "mail".
const welcomeLetter = `{"kind": "letter", "args": {"To": "joe"}, "dedup_key": "welcome", "dedup_for": "1h"}`

// requireEveryPeriod keeps a seeded database from passing because it has too little in it.
func requireEveryPeriod(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	for _, rows := range []string{
		`periods WHERE missing AND state = 'skipped'`, `periods WHERE missing AND state = 'stalled'`, `periods WHERE given_up_at IS NOT NULL`,
		`periods WHERE kind = 'time'`, `period_runs WHERE partial`, `period_runs WHERE rerun_of IS NOT NULL`, `period_steps WHERE reused`,
		`period_steps WHERE name = 'index' AND state = 'skipped'`, `schedule_runs WHERE period_value IS NOT NULL AND job_id IS NULL`,
		`need_steps WHERE timeout_at IS NOT NULL`, `need_steps WHERE declared LIKE '%previous%'`, `need_edges WHERE outdated_at IS NOT NULL`,
		`need_edges WHERE waived_at IS NOT NULL`, `need_repeats`, `waiting_runs WHERE deadline_jobs <> '{}'`, `results WHERE is_true`,
		`rerun_bulks WHERE state = 'paused'`, `rerun_outcomes WHERE outcome = 'completed'`, `reruns WHERE original_at IS NOT NULL`,
		`failures WHERE repaired_by IS NOT NULL`, `failures WHERE args IS NOT NULL`, `retentions WHERE name = 'periods'`,
		`schedules WHERE descriptions IS NOT NULL AND file_digests IS NOT NULL AND secret_names IS NOT NULL`,
		`schedules WHERE backfill::text LIKE '%index%'`, `workers WHERE reload_errors IS NOT NULL AND serves_folder AND params IS NOT NULL`,
		`kept_keys WHERE root_id IS NOT NULL`, `jobs WHERE dedup_ms IS NOT NULL`, `jobs WHERE skipped_hash IS NOT NULL`, `kind_aliases`,
		`kind_secrets`, `expected_logs`,
	} {
		assert.Positive(t, count(t, pool, rows), rows)
	}
}

// finishPeriods does what the operators of a seeded database would. Each step that is left must run once, and after what it needs.
func finishPeriods(s site, k trees, f pipelineFolder) {
	t := s.t
	assert.Contains(t, s.coppice("schedule show orders"), "Loads the orders of a day")
	assert.Contains(t, s.coppice("schedule periods report --period 2024-03-01 --json"), `"outdated"`)
	assert.Contains(t, s.coppice("job logs", s.value(`id FROM coppice.history WHERE child_key = 'load' AND root_id = `+k["orders 01"])), "with [redacted]")

	worker := s.serveFolder(f)
	s.approve(k["visits"])
	keyed := s.in(encrypted)
	keyed.approve(k["payroll"])
	keyed.coppice("", f.worker("--until-idle", "keyed/payroll")...)
	finishKeptKeys(s)
	s.coppice("dlq retry --yes --kind orders:load") // must leave the day that was given up
	s.coppice("dlq retry --yes", s.deadRow(k["orders 04"]))
	s.finishBulk("rerun_bulks")
	s.coppice("schedule backfill orders --yes --period 2024-03-01 --downstream")
	s.await(1, `history WHERE kind = 'pipeline:orders' AND args ->> 'day' = '2024-03-09'`)
	s.awaitCompleted(k["orders 02"])
	s.coppice("schedule backfill orders --yes --missing")
	s.await(1, `history WHERE kind = 'pipeline:orders' AND args ->> 'day' = '2024-03-10'`)
	s.await(3, `history WHERE kind = 'pipeline:visits'`)
	s.await(0, `jobs WHERE root_id <> `+k["orders 03"])
	assert.NotContains(t, worker.stop(t), "SQLSTATE")

	steps := map[string]string{} // by period, in the order in which they ran
	var enriched, indexed, hours []string
	for _, line := range f.ran() {
		switch period, step, _ := strings.Cut(strings.TrimPrefix(line, "2024-03-"), " "); step {
		case "enrich":
			enriched = append(enriched, period)
		case "index":
			indexed = append(indexed, period)
		case "count":
			hours = append(hours, period)
		default:
			steps[period] = strings.TrimSpace(steps[period] + " " + step)
		}
	}
	assert.Equal(t, map[string]string{"01": "sum send", "02": "load sum send", "05": "load sum", "09": "load", "10": "load", "payroll": "pay"}, steps)
	assert.ElementsMatch(t, []string{"04", "05", "09", "10"}, enriched)
	assert.ElementsMatch(t, []string{"02", "05", "10"}, indexed)
	assert.Equal(t, []string{"01T00:00:00Z", "01T01:00:00Z", "01T02:00:00Z"}, hours)
	assert.Equal(t, k["orders 03"], s.value(`root_id FROM coppice.dead_jobs`))
	assert.Equal(t, "[]", s.coppice("schedule periods orders --missing --json"))
	assert.NotContains(t, s.coppice("schedule periods report --period 2024-03-01 --json"), `"outdated"`)
}

// finishKeptKeys lets the digest fan out its mails once more. Only the new one may be sent.
func finishKeptKeys(s site) {
	s.exec(`UPDATE coppice.jobs SET run_at = now() WHERE kind = 'digest'`)
	service := start(s.t, s.command(s.bin.digest, "work", plain))
	s.await(0, `jobs WHERE queue = 'default'`)
	assert.NotContains(s.t, service.stop(s.t), "SQLSTATE")
	assert.Equal(s.t, []string{"ann", "bob", "eve", "joe"},
		list[string](s.t, s.db.Pool, `SELECT args ->> 'To' FROM coppice.history WHERE kind IN ('mail', 'letter') AND state = 'completed' ORDER BY 1`))
	assert.Equal(s.t, s.value(`id FROM coppice.history WHERE kind = 'letter'`), s.insert(welcomeLetter), "the key is kept")
}
