package upgrade_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// bonusFile is for programs with a key. Its first step fails, and an operator supplies the condition.
const bonusFile = `name: bonus
params: {who: {required: true}}
steps:
  due: {script: test -e checked; echo true}
  pay: {if: due, script: echo "$who pay" >> ran}
  close: {after: [due, pay], script: echo "$who close" >> ran}
`

const syncFile = `name: sync
schedule: {cron: "0 2 * * *", start: 2024-03-01, end: 2024-03-11, missed: skip}
steps:
  copy: {script: echo copy >> ran}
`

// usageFile needs the sync of the night in which it runs, which is that of the day after its own.
const usageFile = `name: usage
schedule: {cron: "0 4 * * *", start: 2024-03-02, end: 2024-03-10, missed: skip, overlap: allow}
params: {day: {date: -1d}}
steps:
  sum: {needs: [{step: "sync:copy", latest: true}], script: echo "$day sum" >> ran}
`

func newBlockedFolder(t *testing.T) pipelineFolder {
	t.Helper()
	f := pipelineFolder{t, t.TempDir()}
	for name, text := range map[string]string{"bonus.yaml": bonusFile, "sync.yaml": syncFile, "usage.yaml": usageFile, "ran": ""} {
		f.write(name, text)
	}
	return f
}

// blockedTrees returns trees of [stepProgram] with their results, by what they show. Each begins with a step in the queue "later".
// A child also gets its parent's inputs, and the step after a signal those of the signal.
func blockedTrees() map[string][2]string {
	tree := func(steps string) string {
		return `{"kind": "step", "children": [{"kind": "step", "key": "a", "queue": "later"}, ` + steps + `]}`
	}
	return map[string][2]string{
		"chain":    {tree(`{"kind": "step", "key": "b", "after": ["a"]}, {"kind": "step", "after": ["a", "b"]}`), "8"},
		"children": {tree(`{"kind": "step", "after": ["a"], "children": [{"kind": "step"}]}`), "6"},
		"group":    {tree(`{"kind": "step", "key": "b", "after": ["a"], "group": "g"}, {"kind": "step", "after": ["b"], "group": "g"}`), "7"},
		"open":     {tree(`{"kind": "step", "key": "open", "after": ["a"], "open": "1h"}`), "4"},
		"signal": {tree(`{"kind": "coppice.signal", "key": "b", "after": ["a"], "wait_for": {"name": "approve"}},
			{"kind": "step", "after": ["b"]}`), "204"},
	}
}

// seedBlocked leaves steps that wait for each thing that can block one.
func seedBlocked(s site) any {
	f, keyed, k := newBlockedFolder(s.t), s.in(encrypted), trees{}
	s.coppice("reaper retention --yes --keep-periods 3650d")
	for _, queue := range []string{plain, "later", "bonus", "sync", "usage"} {
		s.coppice("queue retention --yes --history 3650d", queue)
	}
	work := f.worker("--until-idle", "sync", "usage")
	s.coppice("", work...)
	s.coppice("schedule backfill usage --yes --period 2024-03-04")
	s.coppice("", work...)

	for _, who := range []string{"ann", "bob"} {
		k[who] = keyed.coppice("tree insert --param who="+who, f.path("bonus.yaml"))
	}
	keyed.fails("", f.worker("--until-idle", "bonus")...)

	// A worker that cannot read inputs, as of 0.2.0, keeps a step blocked after its dependencies have completed.
	worker := start(s.t, s.command(s.bin.coppice, stepWorker("--queue default")...))
	s.await(1, `workers`)
	require.NoError(s.t, worker.Process.Kill())
	require.Error(s.t, worker.Wait())
	s.exec(`UPDATE coppice.workers SET reads_inputs = NULL`)
	k["old worker"] = s.insert(chain("lives", ""))
	first := s.value(`id FROM coppice.jobs WHERE child_key = 'a'`)
	s.coppice("job dead-letter --yes", first)
	s.coppice("dlq complete --yes --why done --result 1", first)
	s.exec(`UPDATE coppice.workers SET beat_at = now() - interval '1 second', expires_at = now()`)

	for name, tree := range blockedTrees() {
		k[name] = s.insert(tree[0])
	}
	k["dead"] = s.insert(blockedTrees()["chain"][0])
	s.coppice("job dead-letter --yes --below", k["dead"])
	keyed.coppice("dlq complete --yes --why checked --result true", s.deadRow(k["ann"]))
	keyed.coppice("dlq complete --yes --why checked --result false", s.deadRow(k["bob"]))
	return k
}

func requireEveryBlock(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	assert.Equal(t, 2, count(t, pool, `results WHERE is_true IS NULL AND value::text LIKE '%coppice.encrypted%'`), "the unread conditions")
	for _, rows := range []string{
		`jobs WHERE seal_by = '2210-01-01Z' AND waits_for = 'due'`, `jobs WHERE seal_by = '2210-01-01Z' AND waits_for IS NULL`,
		`jobs WHERE seal_by > '2250-01-01Z' AND kind = 'coppice.signal'`, `jobs WHERE seal_by > '2250-01-01Z' AND group_key IS NOT NULL`,
		`jobs WHERE seal_by > '2250-01-01Z' AND pending > 0`, `dead_jobs WHERE seal_by > '2250-01-01Z'`, `need_steps WHERE declared LIKE '%latest%'`,
	} {
		assert.Positive(t, count(t, pool, rows), rows)
	}
}

// finishBlocked checks that no step starts before its time, and that each starts then.
func finishBlocked(s site, known func(any)) {
	t, f, keyed, k := s.t, newBlockedFolder(s.t), s.in(encrypted), trees{}
	known(&k)
	s.coppice("migrate up")
	s.coppice("dlq retry --yes", k["dead"])
	running := []*process{
		start(t, s.command(s.bin.coppice, stepWorker("--queue default")...)), start(t, s.command(s.bin.coppice, f.worker("", "sync", "usage")...)),
	}
	s.coppice("reaper run") // without the key
	assert.Equal(t, chainResult, s.coppice("tree wait --timeout 2m", k["old worker"]))
	s.coppice("schedule backfill sync --yes --period 2024-03-04")
	s.await(1, `history WHERE kind = 'pipeline:sync'`)
	assert.Zero(t, count(t, s.db.Pool, `history WHERE kind = 'step' AND root_id <> `+k["old worker"]), "a step has started early")
	assert.Zero(t, count(t, s.db.Pool, `history WHERE kind IN ('bonus:pay', 'bonus:close')`), "a condition was decided without the key")
	s.coppice("schedule backfill sync --yes --period 2024-03-05")
	s.await(1, `history WHERE kind = 'pipeline:usage'`)
	assert.Equal(t, []string{"copy", "copy", "2024-03-04 sum"}, f.ran())

	running = append(running, start(t, keyed.command(s.bin.coppice, f.worker("", "bonus")...)), start(t, s.command(s.bin.coppice, stepWorker("--queue later")...)))
	s.awaitCompleted(k["ann"], k["bob"])
	assert.ElementsMatch(t, []string{"ann pay", "ann close", "bob close"}, f.ran())
	s.await(2, `history WHERE child_key = 'a' AND root_id IN (`+k["signal"]+`, `+k["open"]+`)`)
	s.approve(k["signal"])
	s.coppice("job seal --yes", s.value(`id FROM coppice.jobs WHERE child_key = 'open'`))
	for name, tree := range blockedTrees() {
		assert.Equal(t, tree[1], s.coppice("tree wait --timeout 2m", k[name]), name)
	}
	assert.Equal(t, blockedTrees()["chain"][1], s.coppice("tree wait --timeout 2m", k["dead"]))
	assert.Zero(t, count(t, s.db.Pool, `jobs`))
	var output strings.Builder
	for _, p := range running {
		output.WriteString(p.stop(t))
	}
	assert.NotContains(t, output.String(), "SQLSTATE")
}
