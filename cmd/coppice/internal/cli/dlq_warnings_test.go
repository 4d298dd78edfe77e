package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestARetryPlanWarnsOfAMinorityUnlikeTheCompletedJobs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	// No completed job is in a batch of the dead ones either, which says nothing about them.
	const args = `json_build_object('target', CASE WHEN n <= 8 THEN 'test' ELSE 'eu' END, 'batch', n / 10)`
	f.exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, reason, queue, kind, args)
		SELECT n, n, 'dead', 'fatal', 'q', 'deploy', ` + args + ` FROM generate_series(1, 200) n;
		INSERT INTO {s}.history (id, root_id, state, queue, kind, args)
		SELECT n, n, 'completed', 'q', 'deploy', ` + args + ` FROM generate_series(301, 900) n`)
	require.Len(t, readJSON[dlqtype.Comparison](f.run("dlq", "compare", "--json")).Kinds[0].Traits, 1)
	const warning = `4% of deploy: args.target is "test"`
	require.Contains(t, f.run("dlq", "retry", "--all", "--dry-run").err, warning)
	require.Contains(t, f.run("dlq", "retry", "--all").err, warning)
	require.NotContains(t, f.run("dlq", "retry", "--args", `{"target":"eu"}`, "--dry-run").err, "differ")
}

func TestCompareCoversManyKinds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addCompared(`json_build_object('dry', dead), NULL, NULL`)
	f.exec(`UPDATE {s}.dead_jobs SET kind = 'k' || id / 2 % 12; UPDATE {s}.history SET kind = 'k' || id / 2 % 12`)
	f.exec(storetest.RecountDeadSQL)
	kinds := readJSON[dlqtype.Comparison](f.run("dlq", "compare", "--json")).Kinds
	require.Len(t, kinds, 12)
	for _, k := range kinds {
		require.Equal(t, k.Dead, k.Completed)
		require.Equal(t, "dry", k.Traits[0].Field)
	}
}

func TestEncryptedDismissalsCannotBeSearchedByArgs(t *testing.T) {
	t.Parallel()
	run, k := newStoreFixture(t)
	k.InsertDead(k.Worker(), 1)
	k.Exec(`UPDATE coppice.dead_jobs SET args = '["coppice.encrypted",1,"k1","AAAA"]'`)
	run("dlq dismiss --all --why closed --yes").ok()
	for _, command := range []string{"list --dismissed", "export --dismissed", "delete --dismissed --yes", "undismiss --yes"} {
		require.Contains(t, run(`dlq %s --args {"a":1}`, command).err, "cannot be searched", command)
	}
}

func TestTheJSONOfAJobHasItsDismissal(t *testing.T) {
	t.Parallel()
	run, k := newStoreFixture(t)
	id := k.InsertDead(k.Worker(), 1)[0]
	run("dlq dismiss %d --why closed --actor ann --yes", id).ok()
	for _, family := range []string{"job", "dlq"} {
		job := readJSON[view.Job](run("%s show %d --json", family, id))
		require.Equal(t, &view.Dismissal{At: *job.FinishedAt, Actor: "ann", Reason: "closed"}, job.Dismissal)
	}
}

func TestCompareShowsInvisibleCharacters(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for id := 1; id <= 2; id++ {
		f.insert("dead_jobs", row{"id": id, "args": "{\"plan\": \"é\u00a0\"}"})
	}
	require.Contains(t, f.run("dlq", "compare").ok(), `"é\u00a0"`)
}
