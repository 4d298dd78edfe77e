package where_test

import (
	"encoding/json"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/decision"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestSQLAgreesWithEvaluationInGo(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	seed := uint64(crc32.ChecksumIEEE([]byte(storetest.SeedOf(t))))
	g := &generator{rand.New(rand.NewPCG(seed, 0)), open(t, testdb.New(t)), map[int]job{}}
	for id := 1; id <= jobCount; id++ {
		g.insertJob(id)
	}
	var tried []condition
	for _, f := range where.Fields() {
		rounds := 1
		if f.Name == "args" || f.Name == "log" || testspeed.All(t) {
			rounds = 10
		}
		for _, op := range operators(f) {
			for range rounds {
				c := g.condition(f, op)
				tried = append(tried, c)
				g.requireAgreement(t, c)
			}
		}
		if f.Type != "log" {
			g.requireValuesSelectTheirJobs(t, g.condition(f, "="))
		}
	}
	for range len(tried) / 8 {
		g.requireAgreement(t, pick(g, tried...), pick(g, tried...), pick(g, tried...))
	}
}

func (g *generator) requireAgreement(t *testing.T, conditions ...condition) {
	t.Helper()
	texts := make([]string, len(conditions))
	for i, c := range conditions {
		texts[i] = c.String()
	}
	got := g.db.evaluate(texts...)
	require.Len(t, got, jobCount)
	for id, j := range g.jobs {
		want := yes
		for _, c := range conditions {
			want = min(want, c.evaluate(j))
		}
		require.Equal(t, want, got[id], "%s: %s", texts, j)
	}
}

func (g *generator) requireValuesSelectTheirJobs(t *testing.T, c condition) {
	t.Helper()
	f, err := where.ParseField(c.fieldText())
	require.NoError(t, err)
	values := g.db.values(f)
	for id, j := range g.jobs {
		got, readable := values[id]
		want := j.value(c.field, c.path)
		require.Equal(t, want != unreadable{}, readable, "%s: %s", f, j)
		require.Equal(t, want == nil, readable && got == "", "%s: %s", f, j)
	}
	// A huge number is shown as a string, which it does not equal.
	if id := 1 + g.IntN(jobCount); values[id] != "" && !strings.Contains(values[id], "1e999999") {
		is := f.Is(json.RawMessage(values[id]))
		require.Equal(t, yes, g.db.evaluate(is)[id], "%s: %s", is, g.jobs[id])
	}
}

func TestTextThatIsNotInTheLogsIsAbsentOnlyIfTheyAreComplete(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	_, err := k.KeepLogs(t.Context(), "late", "none", storetest.Actor())
	require.NoError(t, err)
	_, err = k.KeepLogs(t.Context(), "late", "all", storetest.Actor())
	require.NoError(t, err)
	_, err = k.KeepLogs(t.Context(), "raised", "all", storetest.Actor())
	require.NoError(t, err)
	d, earlier := open(t, k.DB), time.Now().Add(-time.Hour)
	cases := []struct {
		name   string
		table  where.Table
		job    columns
		status string
		logs   int
		want   truth
	}{
		{"fanned out", where.DeadJobs, columns{"round": 1, "meta": `{"coppice.fanned_out":"0"}`}, "failed", 1, unknown},
		{"inserted as a finalizer", where.DeadJobs, columns{"round": 1}, "failed", 1, yes},
		{"failed silently", where.DeadJobs, nil, "", 0, yes},
		{"never ran", where.Jobs, columns{"queue": "none", "attempt": 0}, "", 0, yes},
		{"restored", where.Jobs, columns{"queue": "none", "attempt": 0, "age_from": earlier}, "", 0, unknown},
		{"running", where.Jobs, columns{"state": "running", "worker_id": 1}, "", 0, unknown},
		{"snoozed", where.DeadJobs, columns{"snoozes": 1}, "failed", 1, unknown},
		{"lost its worker", where.DeadJobs, columns{"lost": 1}, "", 0, unknown},
		{"final log missing", where.DeadJobs, nil, "running", 1, unknown},
		{"completed after a shutdown", where.History, nil, "interrupted", 1, unknown},
		{"cancelled by its handler", where.History, columns{"state": "cancelled", "worker_id": 1}, "", 0, unknown},
		{"reused", where.History, columns{"attempt": 0, "meta": `{"coppice.reused_from":"1"}`}, "", 0, unknown},
		{"logs trimmed", where.DeadJobs, columns{"attempt": 30}, "failed", joblog.MaxAttempts, unknown},
		{"failed before logs were kept", where.DeadJobs, columns{"queue": "late", "started_at": earlier}, "", 0, unknown},
		{"failed before all logs were kept", where.DeadJobs, columns{"queue": "raised", "started_at": earlier}, "", 0, yes},
		{"completed before all logs were kept", where.History, columns{"queue": "raised", "started_at": earlier}, "", 0, unknown},
		{"completed silently since", where.History, columns{"queue": "late"}, "", 0, yes},
		{"logs turned off since", where.History, columns{"queue": "none"}, "ok", 1, yes},
	}
	for id, c := range cases {
		d.insertJob(c.table, id, c.job)
		for claim := range c.logs {
			d.insertLog(id, claim, c.status, `{"text":"sending"}`)
		}
	}
	absent, present := d.evaluate("log!~accepted"), d.evaluate("log~sending")
	for id, c := range cases {
		assert.Equal(t, c.want, absent[id], c.name)
		assert.Equal(t, c.logs > 0, present[id] == yes, c.name)
	}
}

func TestNoRowMakesAQueryFail(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	for encoding, escaped := range map[string]truth{"UTF8": yes, "LATIN1": unknown} {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()
			d := open(t, testdb.NewEncoded(t, encoding))
			for id, value := range []string{
				`"\u4e16"`, `"\u0000"`, `1e-99999`, `"1e999999"`, `[1E+2000000 ]`, "0." + strings.Repeat("1", 17_000),
				strings.Repeat("[", 5000) + `"\n"` + strings.Repeat("]", 5000), `"2025-02-30T25:00:00Z"`, `"9999-99-99T99:59:59.999999999Z"`, `"-"`,
			} {
				document := ` {"b":7, "a":` + value + `,"text":` + value + `,"coppice.scheduled_at":` + value + `} `
				d.insertJob(where.DeadJobs, id, columns{
					"args": document, "meta": document, "checkpoint": value, "app_version": value, "started_at": "-infinity", "run_at": "infinity",
				})
				d.insertLog(id, 1, "failed", document)
			}
			got := d.evaluate("args.b=7")
			require.Equal(t, []truth{escaped, unknown, yes}, []truth{got[0], got[1], got[2]})
			for _, c := range []string{
				"args.a>1", `args.a=[1,"x",{}]`, "args.a~é", "checkpoint<x", "log~x", "tick<now", "schedule=x", "version>1", "duration>1s",
			} {
				d.evaluate(c)
			}
			fields, err := where.ParseFields([]string{"args,args.a,checkpoint,tick,duration,scheduled"})
			require.NoError(t, err)
			for _, f := range fields {
				d.values(f)
			}
		})
	}
}

func TestRelativeTimesUseTheDatabasesClock(t *testing.T) {
	t.Parallel()
	d := open(t, testdb.New(t))
	d.insertJob(where.Jobs, 1, columns{"state": "running", "worker_id": 1, "started_at": sq.Expr(`now() - interval '2 hours'`)})
	for c, want := range map[string]truth{
		"started>=now-2h": yes, "started > 2 hours ago": no, "started<in 1h": yes, "duration=120 min": yes, "duration>2h": no,
	} {
		assert.Equal(t, want, d.evaluate(c)[1], c)
	}
}

func TestConditionsUseIndexesAndPrunePartitions(t *testing.T) {
	t.Parallel()
	d := open(t, testdb.New(t))
	d.exec(`CREATE TABLE coppice.first_day PARTITION OF coppice.history FOR VALUES FROM ('2020-01-01Z') TO ('2020-01-02Z');
		CREATE INDEX by_kind ON coppice.first_day (kind); SET enable_seqscan = off`)
	plan := func(conditions ...string) (text string) {
		s, err := where.Parse(conditions)
		require.NoError(t, err)
		for _, test := range []sq.Sqlizer{s.Matches(where.History, "h"), s.Unevaluated(where.History, "h")} {
			var line string
			d.query(sq.Select("id").Prefix("EXPLAIN").From("{s}.history h").Where(test), []any{&line}, func() { text += line + "\n" })
		}
		return text
	}
	oneDay := plan("args.a=1", "log~x", "kind=k", "finished=2020-01-01")
	assert.Equal(t, 2, strings.Count(oneDay, "Index Cond: (kind = "), oneDay)
	assert.NotContains(t, oneDay, "history_default")
	assert.NotContains(t, plan("args.a=1", "finished>1d ago"), "first_day")
}

func TestManualListsEveryFieldAndItsExamplesHold(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../../docs/reference/selecting.md")
	require.NoError(t, err)
	for _, f := range where.Fields() {
		assert.Contains(t, string(page), "`"+f.Name+"`")
	}
	rows := regexp.MustCompile("(?m)^[|] `(args[.]n.*)` [|] `(.*)` [|] `(.*)` [|]$").FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, rows)
	d := open(t, testdb.New(t))
	for _, row := range rows {
		d.exec(`DELETE FROM coppice.jobs`)
		selected, want := strings.Split(row[2], "`, `"), map[int]truth{}
		for id, value := range slices.Concat(selected, strings.Split(row[3], "`, `")) {
			d.insertJob(where.Jobs, id, columns{"args": `{"n":` + value + `}`})
			want[id] = truthOf(id < len(selected))
		}
		assert.Equal(t, want, d.evaluate(row[1]), row[0])
	}
}

func TestRestrictedCallerLearnsNothingAboutOtherQueues(t *testing.T) {
	t.Parallel()
	d := open(t, testdb.New(t))
	const quote = `job 1 died in queue "theirs": secret`
	d.insertJob(where.Jobs, 1, columns{"queue": "theirs", "args": `"secret"`})
	d.insertJob(where.DeadJobs, 2, columns{"root_id": 1, "parent_id": 1, "reason": "fail_fast", "error": quote})
	d.insertJob(where.History, 3, columns{"root_id": 1, "parent_id": 1, "error": quote})
	d.insertJob(where.DeadJobs, 4, columns{"args": `"secret"`, "error": "secret"})
	for _, c := range []string{"root.args=secret", "root.args!=other", "error~secret", "error!~other"} {
		texts := []string{"queue=default", c}
		assert.Equal(t, map[int]truth{1: no, 2: yes, 3: yes, 4: yes}, d.evaluate(texts...), c)
		texts, err := where.Restrict(texts, []string{"default"})
		require.NoError(t, err)
		assert.Equal(t, map[int]truth{1: no, 2: no, 3: no, 4: yes}, d.evaluate(texts...), c)
	}
}

func TestListOfTreesSelectsADismissedRootByItsDeath(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.Tree().Add()) // a finalizer without children
	k.KillWithError(k.Worker(), "default", "disk full")
	_, err := decision.Dismiss(t.Context(), pgdb.Of(k.Store), decision.Request{Filter: deadletter.DeadFilter{IDs: ids}}, storetest.Actor())
	require.NoError(t, err)
	for c, want := range map[string]int{"error~disk full": 1, "error!~disk full": 0, "state=dismissed": 1} {
		rows, _, err := k.Trees(t.Context(), store.TreeFilter{Finished: true, OneOf: &store.TreeLists{Where: []string{c}}})
		require.NoError(t, err)
		assert.Len(t, rows, want, c)
	}
}
