package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestACommandChangesNothingIfMoreMatchThanWereConfirmed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for id := 1; id <= 2; id++ {
		f.insert("dead_jobs", row{"id": id, "kept": true})
		f.insert("jobs", row{"id": 10 + id, "round": 1})
	}
	f.exec(`UPDATE coppice.dead_jobs SET queue = 'mail', failed_at = now() - interval '2 days'`)
	f.exec(storetest.RecountDeadSQL)
	f.run("queue", "retention", "mail", "--dead", "1d", "-y").ok()
	match := func(where string) {
		for _, table := range []string{"jobs", "dead_jobs"} {
			f.exec(`UPDATE coppice.` + table + ` SET kind = CASE WHEN ` + where + ` THEN 'a' ELSE 'b' END`)
		}
		f.exec(storetest.RecountDeadSQL)
	}
	f.terminal, f.stdin, f.beforeRead = true, "y\n", func() { match("true") }
	for _, line := range []string{"dlq retry", "dlq delete", "dlq edit --priority 3", "dlq unkeep", "job cancel", "tree hold"} {
		match("id IN (1, 11)")
		f.run(strings.Fields(line+" --kind a")...).fails(1, "2 match now, more than the 1 confirmed")
	}
	require.Contains(t, f.run("audit", "--action", "bulk_start,edit,unkeep", "--json").ok(), `"rows": []`)
}

func TestACommandChangesNothingIfAnotherJobTakesThePlaceOfAConfirmedOne(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for id := 1; id <= 2; id++ {
		f.insert("dead_jobs", row{"id": id})
		f.insert("jobs", row{"id": 10 + id, "round": 1})
	}
	match := func(ids string) {
		for _, table := range []string{"jobs", "dead_jobs"} {
			f.exec(`UPDATE coppice.` + table + ` SET kind = CASE WHEN id IN (` + ids + `) THEN 'a' ELSE 'b' END`)
		}
		f.exec(storetest.RecountDeadSQL)
	}
	f.terminal, f.stdin, f.beforeRead = true, "y\n", func() { match("2, 12") }
	for _, line := range []string{"dlq retry", "dlq delete", "dlq dismiss --why old", "dlq edit --priority 3", "job cancel", "job edit --priority 3"} {
		match("1, 11")
		f.runWords(line+" --kind a").fails(1, "1 job has come to match since the plan was shown")
	}
	require.Contains(t, f.run("audit", "--json").ok(), `"rows": []`)

	match("1, 2")
	require.Contains(t, f.runWords("dlq delete --kind a").ok(), "1 dead letter deleted", "a selection may shrink")
}
