//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestQueueFairAndShares(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	id := f.insertDocument("kind: k\nshare: acme\nchildren: [{kind: k}, {kind: k}]")
	f.run("job", "insert", "--kind", "k", "--share", "zeta").ok()
	f.run("job", "insert", "--kind", "k", "--share", "").fails(exitUsage, "--share")
	assert.Regexp(t, `share:? +acme`, f.run("job", "show", id).ok())
	assert.Regexp(t, `key "acme" +k +0 +2 .*\nkey "zeta" +k +0 +1 `, f.run("queue", "shares", "default").ok())
	assert.Empty(t, f.run("queue", "shares", "unused").ok())

	assert.Contains(t, f.run("queue", "fair", "default").ok(), "is now fair")
	assert.Contains(t, f.run("queue", "fair", "default").ok(), "was already fair")
	assert.Contains(t, f.run("queue", "list").ok(), "default (fair)")
	assert.True(t, readJSON[view.QueueShares](f.run("queue", "shares", "default", "--json")).Fair)
	assert.Contains(t, f.run("queue", "fair", "default", "--off").ok(), "is no longer fair")
	assert.Regexp(t, `(?s)queue_unfair.*queue_fair`, f.run("audit", "--action", "fair").ok())
}

func TestQueueFairNamesTheRoleThatItNeeds(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newRoleFixture(t, testroles.Worker)
	f.run("queue", "fair", "media").fails(1, "use the role that runs the migrations")
}

func TestDoctorComparesFairQueuesWithTheirIndexes(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t)
	index := "{s}." + jobsql.FairIndex("a b")
	f.run("queue", "fair", "a b").ok()
	for _, mistake := range []string{`DROP INDEX ` + index, `UPDATE pg_index SET indisvalid = false WHERE indexrelid = '` + index + `'::regclass`} {
		f.admin(mistake)
		assert.Contains(t, f.doctor().problems(), `the index of fair queue "a b" is missing or invalid`)
		assert.NotContains(t, f.run("queue", "list").ok(), "(fair)")
		f.run("queue", "fair", "a b").ok()
		assert.NotContains(t, f.run("doctor").ok(), "fair queue")
	}
	f.admin(`UPDATE {s}.queues SET fair = false`)
	assert.Contains(t, f.run("doctor", "--json").ok(), "belongs to no fair queue")
}

func TestAnImportTakesSharesFromAFlagOrAColumn(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	c := newImportCase(t, newFixture(t), "shares", "id,tenant,note\n1,a,x\n2,b,\n")
	c.run(c.args("--share-column", "tenent")...).fails(exitUsage, `--share-column: there is no column "tenent"; did you mean "tenant"?`)
	c.run(c.args("--share-column", "note")...).fails(exitUsage, `line 3: the share in column "note"`)
	c.insertRows("--share", "all")
	for range 2 {
		c.insertRows("--share", "all", "--share-column", "tenant")
	}
	assert.Equal(t, "all all all all a b", c.query(`SELECT string_agg(meta ->> 'coppice.share', ' ' ORDER BY id) FROM {s}.jobs`))
}
