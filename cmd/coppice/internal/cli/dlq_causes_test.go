package cli

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestCausesOfAnOutage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	f := fixtureOn(t, db)
	in, err := incident.Create(t.Context(), db.Pool, incident.Config{Schema: db.Schema, Size: incident.Full(), Seed: 1})
	require.NoError(t, err)

	list := readJSON[view.DeadCauses](f.run("dlq", "causes", "--json"))
	require.LessOrEqual(t, len(list.Causes), 15)
	require.Equal(t, []int64{int64(in.Size.DeadLetters()), 0}, []int64{list.Total, list.Other})
	f.terminal, f.columns, f.env["NO_COLOR"] = true, 80, "1"
	table := f.run("dlq", "causes", "--expand").ok()
	for line := range strings.Lines(table) {
		require.LessOrEqual(t, utf8.RuneCountInString(line), 80+len("\n"))
	}
	f.terminal = false
	statuses := map[string]bool{}
	for _, c := range list.Causes {
		statuses[c.Status] = true
		require.Regexp(t, `(?m)^`+c.ID+` .* `+strings.Join(c.Kinds, ",")+`\n  \S`, table)
		var selected int64
		for _, g := range readJSON[view.DeadGroups](f.run("dlq", "causes", "--by-fingerprint", "--json", "--limit", "1000", "--cause", c.ID)).Groups {
			selected += g.Count
		}
		require.Equal(t, c.Count, selected, c.Template)
	}
	require.True(t, statuses["503"] && statuses["429"])

	orphans := readJSON[view.DeadCauses](f.run("dlq", "causes", "--orphans", "--json"))
	require.EqualValues(t, in.Size.Digests.Dead, orphans.Total)
	orphan := fmt.Sprint(orphans.Causes[0].Sample)
	require.Contains(t, f.run("dlq", "list", "--id", orphan).ok(), ", orphan")
	require.Regexp(t, `(?ms)^orphan +yes.*^expires +never$`, f.run("dlq", "show", orphan).ok())
	f.exec(`INSERT INTO coppice.queues (name, dead_retention) VALUES ('mail', '1 day')
		ON CONFLICT (name) DO UPDATE SET dead_retention = '1 day'`)
	shown := readJSON[view.Job](f.run("dlq", "show", orphan, "--json"))
	require.True(t, shown.Orphan && shown.PurgeAt.After(*shown.FailedAt))

	planned := readJSON[map[string]any](f.run("dlq", "retry", "--cause", list.Causes[2].ID, "--only", "--dry-run", "--json"))
	require.EqualValues(t, list.Causes[2].Count, planned["matched"])

	f.run("dlq", "delete", "--cause", list.Causes[0].ID+", "+list.Causes[1].ID, "--yes").ok()
	require.Equal(t, list.Total-list.Causes[0].Count-list.Causes[1].Count, readJSON[view.DeadCauses](f.run("dlq", "causes", "--json")).Total)
	require.Contains(t, f.run("dlq", "list", "--cause", "00000000").err, "no dead letter has the cause 00000000")
	for _, bad := range []string{"503", ",", " "} {
		f.run("dlq", "delete", "--cause", bad, "--yes").fails(exitUsage, "--cause: invalid cause")
	}
}

func TestCausesShowThreeVariantsUnderWhatTheyShare(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addEvidence(60)
	f.exec(`UPDATE {s}.dead_jobs SET fingerprint = '0123456789abcdef',
		error = format('charge "%s": declined', (ARRAY['acme', 'globex', 'initech', 'hooli', 'umbrella'])[1 + id % 5])`)
	f.exec(storetest.RecountDeadSQL)
	cause := readJSON[view.DeadCauses](f.run("dlq", "causes", "--json")).Causes[0]
	require.Equal(t, `charge "…": declined`, cause.Common)
	require.NotContains(t, cause.Headline, "…", "it is that of the sample")
	require.Len(t, cause.Varies[0].Variants, 5)

	variants := func(table string) int { return strings.Count(table, " "+cause.ID+":") }
	table := f.run("dlq", "causes").ok()
	require.Contains(t, table, cause.Common)
	require.Equal(t, 3, variants(table), table)
	require.Contains(t, table, "and 2 more variants: --cause "+cause.ID)
	require.Equal(t, 5, variants(f.run("dlq", "causes", "--expand").ok()))
	require.Equal(t, 5, variants(f.run("dlq", "causes", "--cause", cause.ID).ok()))
	require.Contains(t, f.run("status").ok(), cause.Common)
}
