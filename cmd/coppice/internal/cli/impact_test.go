package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestImpactCommands(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.insert("dead_jobs", row{"id": 1, "meta": `{"coppice.subject": "user:1", "coppice.origin": "checkout"}`})
	f.insert("dead_jobs", row{"id": 2})
	assert.Equal(t, "user:2: none (no live or dead jobs)\n", f.run("impact", "show", "user:2").ok())
	assert.Regexp(t, `^user:1: degraded\n.*\ncheckout +degraded +0 +1 +1\n`, f.run("impact", "show", "user:1").ok())

	f.run("impact", "set", "checkout", "blocked").fails(exitUsage, "blocking")
	f.run("impact", "set", "checkout", "Blocking").ok()
	assert.Equal(t, []view.Origin{{Origin: "checkout", Impact: tree.ImpactBlocking}},
		readJSON[view.Origins](f.run("impact", "list", "--json")).Origins)
	assert.Equal(t, tree.ImpactBlocking, readJSON[view.SubjectImpact](f.run("impact", "show", "user:1", "--json")).Impact)
	assert.Regexp(t, `impact:? +blocking`, f.run("dlq", "show", "1").ok())
	assert.Regexp(t, `blocking +user:1`, f.run("dlq", "list", "--impact", "degraded,blocking").ok())
	assert.NotContains(t, f.run("dlq", "list", "--impact", "none").ok(), "IMPACT")
	assert.Len(t, readJSON[view.DeadLetters](f.run("dlq", "list", "--subject", "user:1", "--origin", "checkout", "--json")).Letters, 1)
	f.run("dlq", "delete", "--subject", "", "--yes").fails(exitUsage, "--subject: empty value")

	assert.Contains(t, f.run("impact", "delete", "checkout").ok(), "is no longer mapped")
	assert.Contains(t, f.run("impact", "delete", "checkout").ok(), "was not mapped")
	assert.Contains(t, f.run("audit", "--action", "impact_delete").ok(), "origin checkout")
}
