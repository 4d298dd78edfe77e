package cli

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestALaterAttemptGetsTheRunThatAnEarlierOneInserted(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps:\n"+loadStep)
	outer := d.jobsFixture().MustInsert(tree.New(storetest.Task{}))[0]
	jobs := d.jobsFixture()
	worker := jobs.Worker()
	attempt := func() (run string) {
		claim := jobs.MustClaim(worker, tree.DefaultQueue, 1)[0]
		d.env["COPPICE_JOB_ID"], d.env["COPPICE_ROOT_ID"] = outer.String(), outer.String()
		printed := d.output("tree", "insert", "p.yaml")
		delete(d.env, "COPPICE_JOB_ID")
		d.serveFile()
		jobs.MustSettle(worker, storetest.Dead(&claim))
		return regexp.MustCompile(`(?m)^\d+$`).FindString(printed)
	}
	d.write("broken", "load")
	first := attempt()
	require.NotEmpty(t, first)
	d.write("broken", "")
	d.runWords("dlq retry --all --yes").ok()
	assert.Equal(t, first, attempt())
	d.ran("load load")
}
