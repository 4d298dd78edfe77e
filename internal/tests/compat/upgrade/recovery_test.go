package upgrade_test

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// stepProgram returns 1 plus the results of its dependencies and children. In an outage, it fails if its args say "dies".
const stepProgram = `read -r args; echo "log of $args" >&2
case $OUTAGE$args in yes*dies*) exit 65; esac
sum=1
for n in $(cat /dev/null $COPPICE_INPUTS_FILE $COPPICE_RESULTS_FILE | grep -oE '"(result|a|b)": ?[0-9]+' | cut -d: -f2); do
	sum=$((sum + n))
done
echo $sum`

// chainResult is the result of a [chain]: 1, plus 1, 2 and 3 from its steps.
const chainResult = "7"

// chain returns a tree of the steps a, b and c, each after the last. more has further fields of the root.
func chain(argsOfB, more string) string {
	return `{"kind": "step", "children": [{"kind": "step", "key": "a"}, {"kind": "step", "key": "b", "after": ["a"], "args": "` + argsOfB +
		`"}, {"kind": "step", "key": "c", "after": ["b"]}]` + more + `}`
}

func saga(undo string) string {
	return chain("dies", `, "on_failure_undoes": true, "on_failure": {"kind": "undo"`+undo+`}`)
}

// trees has the roots of a seeded database, by what has happened to them.
type trees map[string]string

func stepWorker(flags string) []string {
	return append(strings.Fields("work --kind step --kind undo --kind alert "+flags), "--", "sh", "-c", stepProgram)
}

// workInOutage runs the ready jobs of the default queue, of which some must die.
func (s site) workInOutage() {
	s.t.Helper()
	s.in(encrypted).fails("", stepWorker("--queue default --until-idle --env OUTAGE=yes")...)
}

// deadIn returns the dead letter with which the failure of a tree began.
func (s site) deadIn(root string) string {
	s.t.Helper()
	return s.value(`min(id) FROM coppice.dead_jobs WHERE reason = 'fatal' AND root_id = ` + root)
}

func (s site) failureJob(root string) string {
	s.t.Helper()
	return s.value(`job_id FROM coppice.failures WHERE root_id = ` + root)
}

func (s site) rerun(root string, flags ...string) string {
	s.t.Helper()
	s.coppice("tree rerun --yes "+root, flags...)
	return s.value(`max(id) FROM (SELECT id, meta FROM coppice.jobs UNION ALL SELECT id, meta FROM coppice.history) j
		WHERE meta ->> 'coppice.rerun_of' = '` + root + `'`)
}

func (s site) importLines() string {
	s.t.Helper()
	return s.output("lives\ndies\n", s.bin.coppice, strings.Fields(
		"tree insert --each - --lines --kind step --parent-kind step --share-column line --on-failure alert --on-missing cancel")...)
}

// seedRecovery leaves every kind of state that 0.3.0 added. The failed "coppice run" has its files in dir.
func seedRecovery(s site, dir string) trees {
	s.coppice("reaper retention --yes --keep-audit forever --keep-errors 3650d --keep-idle forever")
	s.coppice("queue retention default --yes --dead forever --history 3650d")
	s.coppice("queue retention archived --yes --dead 1h --archive required")
	s.coppice("queue logs default all --yes")
	s.coppice("queue fair default --yes")
	const alert, later = `, "on_failure": {"kind": "alert", "args": "ops"}`, `, "queue": "later"`
	k := trees{"import": s.importLines(), "encrypted": s.in(encrypted).insert(chain("dies", alert))}
	for _, tree := range [][2]string{
		{"completed", chain("lives", `, "share": "acme"`)},
		{"stalled", chain("dies", alert+`, "share": "acme", "on_missing": "cancel"`)},
		{"retried", chain("dies", alert)},
		{"completed by an operator", chain("dies", alert)},
		{"rerun", chain("dies", `, "on_dead": "fail"`)},
		{"dismissed", chain("dies", `, "on_dead": "fail"`)},
		{"dismissed by mistake", chain("dies", `, "on_dead": "fail"`)},
		{"undone", saga("")},
		{"undo waiting", saga(later)},
		{"undo dead", saga(`, "args": "dies"`)},
		{"undo cancelled", saga(later)},
		{"cancelled", `{"kind": "step"` + later + alert + `}`},
		{"archived", `{"kind": "step", "queue": "archived"}`},
		{"moved", `{"kind": "step", "queue": "retired"}`},
	} {
		k[tree[0]] = s.insert(tree[1])
	}
	s.coppice(`schedule create nightly --yes --missed skip --kind step --args "dies" --cron`, "0 0 29 2 *")
	s.coppice("schedule trigger nightly --yes")
	s.workInOutage()
	k["scheduled"] = s.value(`job_id FROM coppice.schedule_runs`)
	seedRun(s, dir)

	s.coppice("schedule trigger nightly --yes") // the retried run waits for this one
	s.coppice("dlq retry --yes", s.deadIn(k["retried"]), k["scheduled"])
	s.coppice("dlq complete --yes --why done --result 2", s.deadIn(k["completed by an operator"]))
	s.coppice("dlq dismiss --yes --why obsolete --tree", k["dismissed"])
	s.coppice("dlq dismiss --yes --why obsolete", k["dismissed by mistake"])
	s.coppice("job cancel --yes", k["cancelled"], s.failureJob(k["undo cancelled"]))
	k["whole copy"], k["partial copy"] = s.rerun(k["rerun"]), s.rerun(k["completed"], "--from", "b")
	k["not begun"] = s.insert(saga(""))
	s.coppice("job dead-letter --yes", k["archived"])
	s.coppice("job move --queue retired --to-queue default --yes --no-wait")
	s.coppice("bulk pause", s.value(`max(id) FROM coppice.job_bulks`))
	s.exec(`UPDATE coppice.idempotency_keys SET expires_at = '2100-01-01';
		UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '2 hours' WHERE queue = 'archived'`)
	return k
}

// writePipeline writes a pipeline that notes what runs in the file "ran". Its row y fails until the file "fixed" exists.
func writePipeline(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "pipeline.yaml")
	require.NoError(t, os.WriteFile(path, []byte(`steps:
  list: {command: [sh, -c, "echo list >> ran; echo x; echo y"]}
  copy: {each: list, command: [sh, -c, "echo $1 >> ran; [ $1 = x -o -e fixed ] && echo $1-$DAY", sh, "{}"]}
on_failure: {command: [sh, -c, "echo on_failure >> ran"]}
`), 0o600))
	return path
}

func seedRun(s site, dir string) {
	s.fails("", "run", "--env", "DAY=mon", writePipeline(s.t, dir))
	require.NoError(s.t, os.Remove(filepath.Join(dir, "ran")))
	s.coppice("queue retention --yes --dead forever --history 3650d", s.value(`queue FROM coppice.dead_jobs WHERE kind = 'run:copy'`))
	s.exec(`DELETE FROM coppice.workers`)
}

// moveRun makes a stored "coppice run" that of this host and dir, by giving it the key and the queue that 0.3.0 derives from them.
// Since 0.4.0, a field of the run's record has hashes of its variables, whose salt depends on them too. Since 0.5.0, the record also
// names the host, and has a digest of the path.
func moveRun(s site, dir, field string, variables ...string) {
	host, err := os.Hostname()
	require.NoError(s.t, err)
	dir, err = filepath.EvalSymlinks(dir)
	require.NoError(s.t, err)
	name := fmt.Sprintf(`run %q %q file ["pipeline.yaml"]`, host, dir)
	s.exec(fmt.Sprintf(`UPDATE coppice.idempotency_keys SET key = '\x%x', request = '\x%[1]x' WHERE answer ->> 'shape' IS NOT NULL`,
		sha256.Sum256([]byte("\x00record\x00"+name))))
	identity := sha256.Sum256(fmt.Appendf(nil, "[%q]", strings.TrimPrefix(name, fmt.Sprintf("run %q ", host))))
	s.exec(fmt.Sprintf(`UPDATE coppice.idempotency_keys SET answer = replace(replace(answer::text, '"app-1"', '%q'), answer ->> 'identity', '%.12x')::json
		WHERE answer ->> 'identity' IS NOT NULL`, host, identity))
	salt := fmt.Appendf(nil, "%.12x", sha256.Sum256(fmt.Appendf(nil, "[%q]", strings.TrimPrefix(name, "run "))))
	for _, variable := range variables {
		hash, err := pbkdf2.Key(sha256.New, variable, salt, 20_000, 16)
		require.NoError(s.t, err)
		key, _, _ := strings.Cut(variable, "=")
		s.exec(fmt.Sprintf(`UPDATE coppice.idempotency_keys SET answer = replace(answer::text, answer #>> '{%s,%s}', '%x')::json
			WHERE answer #>> '{%[1]s,%[2]s}' IS NOT NULL`, field, key, hash))
	}
	for table, column := range map[string]string{"queues": "name", "jobs": "queue", "dead_jobs": "queue", "history": "queue"} {
		s.exec(fmt.Sprintf(`UPDATE coppice.%s SET %s = 'coppice.run-%.6x' WHERE %[2]s LIKE 'coppice.run-%%'`,
			table, column, sha256.Sum256(fmt.Appendf(nil, "[%q]", name))))
	}
}

// requireEveryRecovery keeps a seeded database from passing because it has too little in it.
func requireEveryRecovery(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	const undo = `failures WHERE undoes AND job_id IN (SELECT id FROM coppice.`
	for _, rows := range []string{
		`jobs WHERE waits_for IS NOT NULL`, `dead_jobs WHERE meta ->> 'coppice.after' IS NOT NULL`, `results WHERE outcome IS NOT NULL`,
		`failures WHERE reason = 'stalled'`, `failures WHERE reason = 'cancelled'`, `failures WHERE retried`,
		undo + `jobs)`, undo + `dead_jobs)`, undo + `history WHERE state = 'completed')`, undo + `history WHERE state = 'cancelled')`,
		`jobs WHERE meta ->> 'coppice.rerun_of' IS NOT NULL`, `history WHERE meta ->> 'coppice.reused_from' IS NOT NULL`,
		`dismissed_jobs`, `dismissed_results`, `history WHERE state = 'completed' AND actor IS NOT NULL`,
		`job_logs WHERE status = 'failed'`, `job_logs WHERE status = 'ok'`, `job_logs WHERE log::text LIKE '%coppice.encrypted%'`,
		`queues WHERE archive`, `queues WHERE fair AND keep_logs = 'all'`, `jobs WHERE meta ->> 'coppice.share' = 'acme'`, `retentions`,
		`schedule_waits`, `job_bulks WHERE state = 'paused' AND withheld_tokens > 0`, `dead_jobs WHERE kind = 'run:copy'`,
	} {
		assert.Positive(t, count(t, pool, rows), rows)
	}
}

// finishRecovery does what the operators of a seeded database would, and checks every result.
func finishRecovery(s site, k trees, dir string) {
	t, pool, keyed := s.t, s.db.Pool, s.in(encrypted)
	assert.Contains(t, keyed.coppice("job logs", s.deadIn(k["encrypted"])), `log of "dies"`)
	assert.Contains(t, s.coppice("queue shares default --json"), `"acme"`)
	assert.Contains(t, s.coppice("reaper retention"), "3650d")
	assert.Equal(t, k["import"], s.importLines(), "a repeated import finds its tree")
	for _, name := range []string{"undone", "undo waiting", "undo dead", "undo cancelled", "dismissed"} {
		s.fails("", "dlq", "retry", "--yes", k[name])
	}
	s.fails("undo", "tree", "rerun", "--yes", k["undo waiting"])
	finishRun(s, dir)

	s.coppice("dlq undismiss --yes", k["dismissed by mistake"])
	s.coppice("dlq retry --yes", k["dismissed by mistake"], s.deadIn(k["stalled"]), s.deadIn(k["encrypted"]), s.deadIn(k["import"]),
		s.failureJob(k["undo dead"]))
	s.coppice("dlq retry --yes --allow-undone", k["undo cancelled"])
	move := s.value(`max(id) FROM coppice.job_bulks`)
	s.coppice("bulk resume", move)
	s.coppice("bulk watch", move)
	worker := start(t, keyed.command(s.bin.coppice, stepWorker("--queue default --queue later --concurrency 1")...))
	s.await(1, `workers WHERE 'later' = ANY (queues)`)
	s.await(0, `jobs WHERE kind = 'undo'`)
	results := map[string]string{k["import"]: "3", k["moved"]: "1", k["scheduled"]: "1"}
	for _, name := range []string{"undone", "undo waiting", "undo dead"} {
		results[s.rerun(k[name])] = chainResult
	}
	for name := range strings.SplitSeq("completed,stalled,retried,encrypted,completed by an operator,dismissed by mistake,undo cancelled,"+
		"whole copy,partial copy,not begun", ",") {
		results[k[name]] = chainResult
	}
	for id, want := range results {
		assert.Equal(t, want, keyed.coppice("tree wait --timeout 2m", id), "the result of job %s in %v", id, k)
	}
	s.await(0, `jobs`)
	assert.NotContains(t, worker.stop(t), "SQLSTATE")

	s.coppice("reaper run --archive-dir", dir)
	archives, err := filepath.Glob(filepath.Join(dir, "*", "*.jsonl"))
	require.NoError(t, err)
	assert.Len(t, archives, 1)
	roots := func(table string) []string {
		return list[string](t, pool, `SELECT DISTINCT root_id::text FROM coppice.`+table)
	}
	assert.ElementsMatch(t, []string{k["rerun"], k["undone"], k["undo waiting"], k["undo dead"]}, roots(`dead_jobs WHERE kind = 'step'`))
	assert.Equal(t, []string{k["dismissed"]}, roots(`dismissed_jobs`))
	assert.Len(t, roots(`history WHERE kind = 'undo' AND state = 'completed'`), 3)
	assert.Len(t, roots(`history WHERE kind = 'alert' AND state = 'completed'`), 6, "one for each failure")
}

func finishRun(s site, dir string) {
	require.NoError(s.t, os.WriteFile(filepath.Join(dir, "fixed"), nil, 0o600))
	assert.Equal(s.t, "x-mon\ny-mon", s.coppice("run --env DAY=mon", writePipeline(s.t, dir)))
	ran, err := os.ReadFile(filepath.Join(dir, "ran"))
	require.NoError(s.t, err)
	assert.Equal(s.t, "y\n", string(ran), "only the failed row runs again")
}
