package upgrade_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// salesFile is a pipeline whose programs note their params in the file "ran". Until the file "fixed" exists, the row y fails
// unless the region begins with "good", and the cleanup fails if the region begins with "dirty".
const salesFile = `
schedule: {cron: "0 0 29 2 *", zone: Europe/Berlin, missed: skip}
deadline: 3650d
params:
  day: {date: -1d}
  region: eu
steps:
  shops:
    script: echo "$day $region shops" >> ran; echo x; echo y
  extract:
    each: shops
    max_running: 2
    script: |
      echo "$day $region $1" | tee -a ran >&2
      [[ $1 = x || $region = good* || -e fixed ]] || exit 1
      echo "$1"
  load:
    after: [extract]
    limit: warehouse
    priority: -1
    script: echo "$day $region load $extract" >> ran
on_failure:
  script: |
    echo "$day $region cleanup" >> ran
    [[ $region != dirty* || -e fixed ]] || exit 1
`

// reviewFile is a pipeline without ticks that tolerates a dead row, and then waits for a signal.
const reviewFile = `name: review
params: {topic: {required: true}}
steps:
  check: {each: [x, y], tolerate: 1, command: [test, "{}", "=", x]}
  approval: {after: [check], wait_for: {timeout: 3000d, skip_on_timeout: true}}
  publish: {after: [approval], queue: web, script: echo "$topic publish" >> ran}
`

// pipelineFolder has the pipeline files, and what their programs write. The pipeline "secret" is for programs with a key.
type pipelineFolder struct {
	t   *testing.T
	dir string
}

func newPipelineFolder(t *testing.T) pipelineFolder {
	t.Helper()
	f := pipelineFolder{t, t.TempDir()}
	f.write("sales.yaml", "name: sales"+salesFile)
	f.write("secret.yaml", "name: secret"+salesFile)
	f.write("review.yaml", reviewFile)
	f.write("pipeline.yaml", "name: local"+salesFile)
	return f
}

func (f pipelineFolder) path(name string) string { return filepath.Join(f.dir, name) }

func (f pipelineFolder) write(name, text string) {
	require.NoError(f.t, os.WriteFile(f.path(name), []byte(text), 0o600))
}

// worker returns the arguments of a worker that serves some of the pipelines.
func (f pipelineFolder) worker(flags string, names ...string) []string {
	args := strings.Fields("work --concurrency 2 " + flags)
	for _, name := range names {
		args = append(args, "--config", f.path(name+".yaml"))
	}
	return args
}

// localRun returns the arguments of a "coppice run" with params.
func (f pipelineFolder) localRun() []string {
	return []string{"run", f.path("pipeline.yaml"), "--param", "day=" + someDay, "--param", "region=local"}
}

// ran returns the lines that programs have noted since the last call.
func (f pipelineFolder) ran() []string {
	text, err := os.ReadFile(f.path("ran"))
	require.NoError(f.t, err)
	f.write("ran", "")
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

// The param "day" of triggered runs, and of the one tick that has run.
const (
	someDay = "2024-01-31"
	tickDay = "2024-02-28"
)

const loadLine = `load ["x","y"]`

// noted returns the lines that some programs of a run of [salesFile] note.
func noted(day, region string, programs ...string) (lines []string) {
	for _, program := range programs {
		lines = append(lines, day+" "+region+" "+program)
	}
	return lines
}

func wholeRun(region string) []string { return noted(someDay, region, "shops", "x", "y", loadLine) }

// trigger asks the workers for a run of [salesFile]. It returns the argument for [site.rootOf].
func (s site) trigger(schedule, region string) string {
	s.t.Helper()
	s.coppice("schedule trigger --yes --overlap allow --param day="+someDay+" --param region="+region, schedule)
	return s.value(`max(id) FROM coppice.schedule_runs`)
}

// rootOf waits until a worker has started a triggered run, and returns its root.
func (s site) rootOf(run string) string {
	s.t.Helper()
	s.await(1, `schedule_runs WHERE job_id IS NOT NULL AND id = `+run)
	return s.value(`job_id FROM coppice.schedule_runs WHERE id = ` + run)
}

// insertRun starts a run of [salesFile] outside its schedule, and returns its root.
func (s site) insertRun(file, region string) string {
	s.t.Helper()
	return s.coppice("tree insert --param day="+someDay+" --param region="+region, file)
}

// seedPipelines leaves every kind of state that 0.4.0 added. The trees are named after their regions.
func seedPipelines(s site, f pipelineFolder) trees {
	const flags = "--until-idle --app-version 1.0"
	keyed := s.in(encrypted)
	work := f.worker(flags, "sales", "review")
	s.coppice("reaper retention --yes --keep-dismissed 3650d --keep-tokens 3650d --keep-local-runs 3650d --keep-held-history 3650d")
	for _, queue := range []string{"default", "sales", "secret", "review"} {
		s.coppice("queue retention --yes --history 3650d", queue)
	}
	s.coppice("", work...) // declares the schedules
	keyed.coppice("", f.worker(flags, "secret")...)
	s.coppice("schedule backfill sales --yes --from 2024-02-01 --to 2024-03-01")
	s.fails("", work...)
	k := trees{"eu": s.value(`id FROM coppice.schedule_runs`)}
	for _, region := range []string{"good-1", "good-2", "good-3", "dirty", "dirty-repaired"} {
		k[region] = s.trigger("sales", region)
	}
	s.fails("", work...)
	k["dirty-secret"] = keyed.trigger("secret", "dirty-secret")
	keyed.fails("", f.worker(flags, "secret")...)
	for region, run := range k {
		k[region] = s.rootOf(run)
	}
	s.fails("", f.localRun()...)
	s.coppice("queue retention --yes --history 3650d", s.value(`queue FROM coppice.dead_jobs WHERE queue LIKE 'coppice.run-%'`))

	f.write("fixed", "")
	s.coppice("dlq retry --yes", s.deadRow(k["dirty-repaired"]))
	s.coppice("tree rerun --yes --where id=" + k["good-1"])
	k["review"] = s.coppice("tree insert --param topic=prices", f.path("review.yaml"))
	worker := start(s.t, s.command(s.bin.coppice, f.worker("--app-version 1.1", "sales", "review")...))
	s.await(3, `history WHERE app_version = '1.1' AND (kind = 'pipeline:sales' OR child_key = 'check')`)
	worker.stop(s.t)

	s.coppice("tree rerun --yes --no-wait --from load --canary 1 --canary-within 3650d --where version=1.0",
		"--where", fmt.Sprintf("id=[%s,%s]", k["good-2"], k["good-3"]))
	s.coppice("bulk pause", s.value(`max(id) FROM coppice.rerun_bulks`))
	s.coppice("schedule create sales-us --yes --cron @manual --param region=us --job", f.path("sales.yaml"))
	s.coppice("job edit --yes --set region=edited", s.insertRun(f.path("sales.yaml"), "typo"))
	keyed.insertRun(f.path("secret.yaml"), "not-begun")
	keyed.trigger("secret", "queued")
	seedSelections(s, k)
	s.exec(`UPDATE coppice.idempotency_keys SET expires_at = '2100-01-01'`)
	f.ran()
	return k
}

// deadRow returns the dead letter that stalls a run.
func (s site) deadRow(root string) string {
	s.t.Helper()
	return s.value(`id FROM coppice.dead_jobs WHERE root_id = ` + root)
}

// seedSelections leaves paused bulk operations with conditions, a deadline that a retry has lifted, and a step with 101 dependencies.
func seedSelections(s site, k trees) {
	k["outdated"] = s.insert(`{"kind": "step", "args": {"sku": 1}}`)
	k["current"] = s.insert(`{"kind": "step", "args": {"sku": 2}}`)
	k["late"] = s.insert(`{"kind": "step", "deadline": "1h"}`)
	for _, name := range []string{"outdated", "current", "late"} {
		s.coppice("job dead-letter --yes", k[name])
	}
	s.exec(`UPDATE coppice.dead_jobs SET created_at = created_at - interval '2 hours', deadline_at = deadline_at - interval '2 hours'
		WHERE id = ` + k["late"])
	s.coppice("dlq retry --yes", k["late"])
	s.insert(`{"kind": "step", "args": {"sku": 1}}`)
	var steps, keys []string
	for i := range 101 {
		keys = append(keys, fmt.Sprintf(`"%d"`, i))
		steps = append(steps, `{"kind": "part", "key": `+keys[i]+`}`)
	}
	k["wide"] = s.insert(fmt.Sprintf(`{"kind": "join", "children": [%s, {"kind": "join", "after": [%s]}]}`,
		strings.Join(steps, ","), strings.Join(keys, ",")))
	s.coppice("work --kind step --queue default --until-idle -- true")
	k["unwanted"] = s.insert(`{"kind": "step", "args": {"sku": 3}}`)
	s.coppice("dlq retry --yes --no-wait --kind step --where args.sku>0 --superseded-by args.sku")
	s.coppice("bulk pause", s.value(`max(id) FROM coppice.bulks`))
	s.coppice("job cancel --yes --no-wait --where args.sku=3")
	s.coppice("bulk pause", s.value(`max(id) FROM coppice.job_bulks`))
}

// requireEveryPipeline keeps a seeded database from passing because it has too little in it.
func requireEveryPipeline(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	const deadCleanup = `failures WHERE job_id IN (SELECT id FROM coppice.dead_jobs) AND root_id IN (SELECT id FROM coppice.`
	const secret = `::text LIKE '%coppice.encrypted%'`
	for _, rows := range []string{
		`schedules WHERE params IS NOT NULL AND continue_on_failure`, `schedules WHERE params` + secret, `schedule_runs WHERE params` + secret,
		deadCleanup + `jobs WHERE args ->> 'region' = 'dirty')`, deadCleanup + `jobs WHERE args` + secret + `)`, deadCleanup + `history)`,
		`failure_jobs`, `jobs WHERE stalled_at IS NOT NULL`, `jobs WHERE skip_on_timeout`, `limits WHERE max_running = 2`,
		`dead_jobs WHERE queue = 'review'`, `dead_jobs WHERE queue LIKE 'coppice.run-%'`, `lifted_deadlines`,
		`rerun_bulks WHERE state = 'done'`, `rerun_bulks WHERE state = 'paused'`, `reruns WHERE bulk_id IS NOT NULL`, `bulk_superseded`,
		`bulks WHERE state = 'paused' AND needs_schema IS NOT NULL`, `job_bulks WHERE state = 'paused'`,
		`dead_jobs WHERE app_version = '1.0'`, `job_logs WHERE app_version = '1.1'`, `job_errors WHERE logs_kept`,
	} {
		assert.Positive(t, count(t, pool, rows), rows)
	}
}

// finishPipelines does what the operators of a seeded database would. Each program that is left must run once, with the params of its run.
func finishPipelines(s site, k trees, f pipelineFolder) {
	t := s.t
	keyed := s.in(encrypted)
	f.write("fixed", "")
	s.coppice("", f.localRun()...)
	assert.Equal(t, noted(someDay, "local", "y", loadLine), f.ran())
	finishSelections(s, k)

	workers := []*process{
		start(t, s.command(s.bin.coppice, f.worker("", "sales", "review")...)),
		start(t, keyed.command(s.bin.coppice, f.worker("", "secret")...)),
	}
	keyed.coppice("dlq retry --yes --wait --kind sales:on_failure --kind secret:on_failure") // must leave that of the repaired run
	s.coppice("dlq retry --yes", s.deadRow(k["eu"]), s.deadRow(k["dirty"]), s.deadRow(k["dirty-secret"]))
	s.coppice("schedule trigger sales-us --yes --param day=" + someDay)
	s.exec(`UPDATE coppice.jobs SET seal_by = now() WHERE skip_on_timeout`)
	s.coppice("reaper run")
	s.finishBulk("rerun_bulks")
	s.await(3, `history WHERE queue = 'secret' AND child_key = 'load'`) // the queued run has no job until a worker starts it
	s.await(0, `jobs`)
	for _, p := range workers {
		assert.NotContains(t, p.stop(t), "SQLSTATE")
	}
	assert.ElementsMatch(t, slices.Concat(
		noted(tickDay, "eu", "y", loadLine),
		noted(someDay, "dirty", "cleanup", "y", loadLine), noted(someDay, "dirty-secret", "cleanup", "y", loadLine),
		noted(someDay, "good-2", loadLine), noted(someDay, "good-3", loadLine),
		wholeRun("us"), wholeRun("edited"), wholeRun("not-begun"), wholeRun("queued"), []string{"prices publish"},
	), f.ran())
	assert.ElementsMatch(t, []string{k["review"], s.failureJob(k["dirty-repaired"])},
		list[string](t, s.db.Pool, `SELECT root_id::text FROM coppice.dead_jobs`))
	assert.Zero(t, count(t, s.db.Pool, `history h WHERE h::text LIKE '%dirty-secret%'`), "an encrypted param is stored as plaintext")
	assert.Contains(t, s.coppice("schedule show sales --runs 20"), tickDay)
}

// finishBulk runs the paused operation in a table to its end.
func (s site) finishBulk(table string) {
	s.t.Helper()
	id := s.value(`id FROM coppice.` + table + ` WHERE state = 'paused'`)
	s.coppice("bulk resume", id)
	s.coppice("bulk watch", id)
}

func finishSelections(s site, k trees) {
	s.finishBulk("bulks")
	s.finishBulk("job_bulks")
	late := s.rerun(k["late"])
	assert.Equal(s.t, 1, count(s.t, s.db.Pool, `jobs WHERE deadline_at > now() AND id = `+late), "a rerun has the deadline again")
	s.coppice("work --kind step --kind part --kind join --queue default --until-idle -- true")
	completed := list[string](s.t, s.db.Pool, `SELECT id::text FROM coppice.history WHERE state = 'completed'`)
	assert.Subset(s.t, completed, []string{k["current"], k["wide"], late})
	assert.NotContains(s.t, completed, k["outdated"])
	assert.NotContains(s.t, completed, k["unwanted"])
}
