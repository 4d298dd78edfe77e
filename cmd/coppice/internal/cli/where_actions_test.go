//go:build unix

package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// resetToSites replaces all jobs with five roots in a table. Only 1 and 2 match args.site!=8. That cannot be evaluated for 4, whose
// queue is hidden, and for 5, which is encrypted.
func (f *fixture) resetToSites(table string) {
	f.exec(`DELETE FROM {s}.jobs; DELETE FROM {s}.dead_jobs; DELETE FROM {s}.dismissed_jobs; DELETE FROM {s}.history;
		INSERT INTO {s}.queues (name, hidden) VALUES ('private', true) ON CONFLICT (name) DO UPDATE SET hidden = true;
		SELECT setval('{s}.job_ids', 1000)`)
	for i, args := range []string{`{"site":7}`, `{"site":9}`, `{"site":8}`, `{"site":7}`, `["coppice.encrypted",1,"key","AAAA"]`} {
		f.insert(table, row{"id": i + 1, "args": args, "round": 1, "queue": []string{"q", "q", "q", "private", "q"}[i]})
	}
}

// changedBy returns the jobs whose rows an action changes or removes.
func (f *fixture) changedBy(action func()) (ids []tree.ID) {
	f.t.Helper()
	const rows = `SELECT id, j::text AS content FROM coppice.jobs j UNION ALL SELECT id, j::text FROM coppice.dead_jobs j
		UNION ALL SELECT id, j::text FROM coppice.dismissed_jobs j`
	var before []string
	require.NoError(f.t, f.Pool.QueryRow(f.t.Context(), `SELECT array_agg(id), array_agg(content) FROM (`+rows+`) r`).Scan(&ids, &before))
	action()
	require.NoError(f.t, f.Pool.QueryRow(f.t.Context(), `SELECT array_agg(id ORDER BY id)
		FROM (SELECT * FROM unnest($1::bigint[], $2::text[]) AS u(id, content) EXCEPT (`+rows+`)) r`, ids, before).Scan(&ids))
	return ids
}

// selected is the part of any list or result that says what was selected.
type selected struct {
	Jobs, Trees, Letters json.RawMessage
	Unevaluated          int
	Bulk                 *struct{ ID int }
}

func (f *fixture) selectWith(line string) (out selected) {
	f.t.Helper()
	got := f.run(strings.Fields(line + " --json")...)
	require.NoError(f.t, json.NewDecoder(strings.NewReader(got.ok())).Decode(&out), line)
	assert.Equal(f.t, out.Unevaluated > 0, strings.Contains(got.err, "could not be evaluated"), "%s: %s", line, got.err)
	return out
}

func (f *fixture) finishSelected(s selected) {
	if s.Bulk != nil {
		f.run("bulk", "watch", fmt.Sprint(s.Bulk.ID)).ok()
	}
}

func TestWhereChangesWhatItLists(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	type action struct{ list, prepare, command, route, body string }
	const dismissed, dismissAll = "dlq list --dismissed", "dlq dismiss --all --why test"
	actions := []action{
		{"dlq list", "", "dlq retry --no-wait", "/dead-letters/retry", ""},
		{"dlq list", "", "dlq delete --no-wait", "/dead-letters/delete", ""},
		{"dlq list", "", "dlq edit --set site=8", "/dead-letters/edit", `, "patch": {"site": 8}`},
		{"dlq list", "", "dlq edit --set site=8 --retry", "/dead-letters/edit", `, "patch": {"site": 8}, "retry": {}`},
		{"dlq list", "", "dlq move --to-queue other", "/dead-letters/edit", `, "to_queue": "other"`},
		{"job list", "", "job edit --set site=8", "/jobs/edit", `, "patch": {"site": 8}`},
		{"dlq list", "", "dlq keep", "/dead-letters/keep", ""},
		{"dlq list", "dlq keep --all", "dlq unkeep", "/dead-letters/unkeep", ""},
		{"dlq list", "", "dlq dismiss", "/dead-letters/dismiss", ""},
		{"dlq list", "", "dlq complete --result 1", "/dead-letters/complete", `, "result": 1`},
		{dismissed, dismissAll, "dlq undismiss", "/dead-letters/undismiss", ""},
		{dismissed, dismissAll, "dlq delete --dismissed", "/dead-letters/dismissed/delete", ""},
	}
	for _, noun := range []string{"job", "tree"} {
		for _, a := range []action{
			{command: "cancel"},
			{command: "hold"},
			{command: "release", prepare: "job hold --all"},
			{command: "run-now"},
			{command: "priority 5", body: `, "priority": 5`},
			{command: "move --to-queue other", body: `, "to_queue": "other"`},
		} {
			route := "/" + noun + "s/" + strings.Fields(a.command)[0]
			actions = append(actions, action{noun + " list", a.prepare, noun + " " + a.command + " --no-wait", route, a.body})
		}
	}
	const where = " --where args.site!=8 --where kind=k"
	for _, a := range actions {
		for _, viaAPI := range []bool{false, true} {
			name, table := fmt.Sprintf("%s, API %t", a.command, viaAPI), "jobs"
			if strings.HasPrefix(a.list, "dlq") {
				table = "dead_jobs"
			}
			f.resetToSites(table)
			f.exec(`UPDATE {s}.jobs SET state = 'scheduled', run_at = now() + interval '1 day'`)
			if a.prepare != "" {
				f.run(strings.Fields(a.prepare + " --yes")...).ok()
			}
			var result selected
			changed := f.changedBy(func() {
				if viaAPI {
					body, err := json.Marshal(f.callAPI(a.route, `{"reason": "test", "filter": {"where": ["args.site!=8", "kind=k"]}`+a.body+`}`))
					require.NoError(t, err)
					require.NoError(t, json.Unmarshal(body, &result))
					name += ": " + string(body)
				} else {
					list := f.selectWith(a.list + where)
					var rows []struct{ ID tree.ID }
					require.NoError(t, json.Unmarshal(slices.Concat(list.Jobs, list.Trees, list.Letters), &rows))
					assert.ElementsMatch(t, []struct{ ID tree.ID }{{1}, {2}}, rows, name)
					assert.Equal(t, 2, list.Unevaluated, name)
					assert.Equal(t, 2, f.selectWith(a.command+where+" --why test --dry-run").Unevaluated, name)
					result = f.selectWith(a.command + where + " --why test --yes")
				}
				f.finishSelected(result)
			})
			assert.Equal(t, []tree.ID{1, 2}, changed, name)
			assert.Equal(t, 2, result.Unevaluated, name)
		}
	}
}

func TestWhereAppliesToSummariesAndExports(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.resetToSites("dead_jobs")
	f.exec(`UPDATE {s}.dead_jobs SET error = 'refused', fingerprint = 'f'`)
	f.exec(storetest.RecountDeadSQL)
	run := func(line string) result { return f.run(strings.Fields(line + " --where args.site!=8")...) }

	causes := readJSON[view.DeadCauses](run("dlq causes --json"))
	assert.Equal(t, []int64{2, 2}, []int64{causes.Total, causes.Unevaluated})
	groups := readJSON[view.DeadGroups](run("dlq causes --by-fingerprint --queue q --json"))
	assert.Equal(t, []int64{2, 1}, []int64{groups.Groups[0].Count, groups.Unevaluated})
	assert.Equal(t, 2, readJSON[dlqtype.Comparison](run("dlq compare --json")).Kinds[0].Dead)
	exported := run("dlq export")
	assert.Equal(t, 2, strings.Count(exported.ok(), "\n"))
	assert.Contains(t, exported.err, "left out 2 dead letters")
	for _, index := range []string{"--queue q", "--fingerprint f", "--cause " + causes.Causes[0].ID, "--id 1,2,3"} {
		assert.Len(t, readJSON[view.DeadLetters](run("dlq list --json "+index)).Letters, 2, index)
	}
	assert.Equal(t, 2, f.selectWith("dlq list --limit 1 --where args.site!=8").Unevaluated)

	for _, command := range []string{"dlq delete", "job cancel", "tree list", "signal list"} {
		f.run(append(strings.Fields(command), "--where", "arg.site=7")...).fails(exitUsage, "args")
		f.run(append(strings.Fields(command), "--where", "")...).fails(exitUsage, "empty value")
	}
	_, err := dlq.New(f.store).DeleteMatching(t.Context(), dlq.By{Actor: "ann"}, dlq.Filter{Where: []string{}}, nil)
	require.ErrorIs(t, err, dlq.ErrAll)
}

func TestWhereKeepsItsMeaningInAStoredOperation(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for _, condition := range []string{"args.site=7", "root.args.site=7", "error~refused"} {
		f.resetToSites("dead_jobs")
		f.exec(`UPDATE {s}.dead_jobs SET created_at = now() - interval '1 day',
			error = CASE WHEN id IN (1, 4) THEN 'refused' WHEN id = 2 THEN 'job 4 died in queue "private": refused' ELSE 'other' END`)
		b, err := dlq.New(f.store).Start(t.Context(), dlq.By{Actor: "ann"},
			dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: dlq.Filter{Where: []string{condition, "created<now-1h"}}})
		require.NoError(t, err)
		assert.Regexp(t, `^created<"?\d{4}-`, b.Filter.Where[1])
		f.exec(`UPDATE {s}.queues SET hidden = false`)
		assert.Equal(t, []tree.ID{1}, f.changedBy(func() { f.run("bulk", "watch", fmt.Sprint(b.ID)).ok() }), condition)
	}

	// These change the root in an earlier transaction than its last children.
	for _, command := range []string{"dlq edit --set site=8", "dlq delete"} {
		f.resetToSites("dead_jobs")
		f.exec(`UPDATE {s}.dead_jobs SET dead = 300 WHERE id = 1;
			INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, reason, kind, queue, args)
			SELECT n, 1, 1, 'dead', 'fatal', 'k', 'q', '{}' FROM generate_series(101, 400) n`)
		assert.Len(t, f.changedBy(func() { f.run(strings.Fields(command + " --yes --where root.args.site=7")...).ok() }), 301, command)
	}

	f.resetToSites("dead_jobs")
	newer := f.selectWith("dlq delete --yes --no-wait --where args.site=7")
	f.exec(`UPDATE {s}.bulks SET filter = replace(filter::text, 'args.site', 'future')::json`)
	assert.Empty(t, f.changedBy(func() { f.run("bulk", "watch", fmt.Sprint(newer.Bulk.ID)).fails(1, "future") }))
}

func TestWhereIsConcealedIfItCoversAHiddenQueue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for table, command := range map[string]string{"jobs": "job hold", "dead_jobs": "dlq delete"} {
		f.resetToSites(table)
		id := fmt.Sprint(f.selectWith(command + " --yes --no-wait --where args.site!=hunter2 --where id>0").Bulk.ID)
		for _, line := range []string{"bulk list --json", "bulk watch --json " + id, "bulk watch " + id, "audit", "audit --json"} {
			assert.NotContains(t, f.run(strings.Fields(line)...).ok(), "hunter2", line)
		}
		assert.Contains(t, f.run("bulk", "show", id).ok(), `["(hidden)","id>0"]`)
		assert.Contains(t, f.run("bulk", "show", id, "--reveal").ok(), "hunter2")
		assert.Contains(t, f.run("audit").ok(), "id>0")
	}
}

func TestWhereSelectsWaitingSteps(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.resetToSites("jobs")
	for _, root := range []string{`"args": {"site": 7}`, `"args": {"site": 8}`, `"args": {"site": 7}, "queue": "private"`} {
		f.stdin = `{"kind": "k", ` + root + `, "children": [{"kind": "coppice.signal", "wait_for": {"name": "approve"}}]}`
		f.run("tree", "insert", "-").ok()
	}
	steps := readJSON[[]view.WaitingSignal](f.run("signal", "list", "--where", "root.args.site=7", "--json"))
	require.Len(t, steps, 1)
	assert.Equal(t, 1, f.selectWith("signal reject --signal approve --why no --yes --where root.args.site=7").Unevaluated)
	dead := readJSON[view.DeadLetters](f.run("dlq", "list", "--json")).Letters
	require.Len(t, dead, 1)
	assert.Equal(t, steps[0].Job, dead[0].ID)

	// A retry overrides a rejection only if its conditions say that this is meant.
	assert.Empty(t, f.changedBy(func() { f.run("dlq", "retry", "--yes", "--where", "kind!=other") }))
	assert.Contains(t, f.changedBy(func() { f.run("dlq", "retry", "--yes", "--where", "reason=rejected").ok() }), dead[0].ID)
}

func TestWhereSpansTheNodesOfACluster(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := newActionCluster(t)
	c.reset(3, 3)
	for _, k := range c.nodes {
		_, err := k.DB.Pool.Exec(t.Context(), `UPDATE coppice.dead_jobs d
			SET args = (ARRAY['{"site":7}', '{"site":8}', '["coppice.encrypted",1,"key","AAAA"]'])[n]::json
			FROM (SELECT id, row_number() OVER () AS n FROM coppice.dead_jobs) o WHERE o.id = d.id`)
		require.NoError(t, err)
	}
	f := &fixture{console: c.console}
	run := func(lines ...string) {
		for _, line := range lines {
			got := f.selectWith(line + " --where args.site=7")
			assert.Equal(t, 2, got.Unevaluated, line)
			f.finishSelected(got)
		}
	}
	run("dlq list", "dlq causes", "dlq keep --yes", "dlq retry --yes --no-wait")
	assert.Equal(t, []int{2, 2}, c.count(`dead_jobs WHERE NOT kept`))
	assert.Equal(t, []int{1, 1}, c.count(`jobs WHERE args ->> 'site' = '7'`))
	c.run("dlq", "retry", "--all", "--yes").ok()
	run("job list", "job hold --yes --no-wait")
	assert.Equal(t, []int{3, 3}, c.count(`jobs WHERE held = (args ->> 'site' IS NOT DISTINCT FROM '7')`))
}
