//go:build unix

package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestARejectionCountsTheJobsThatFailWithIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	insert := func(policy string) string {
		return f.insertDocument(`{"kind": "k", "on_dead": "` + policy + `", "children": [
			{"kind": "coppice.signal", "wait_for": {"name": "approve"}}, {"kind": "k", "children": [{"kind": "k"}]}]}`)
	}
	const dead = `SELECT count(*)::text FROM {s}.dead_jobs`
	root := insert("fail")
	require.Contains(t, f.do("signal reject --why no --dry-run %s approve", root), "3 other jobs would fail too")
	require.NotContains(t, f.do("signal send --dry-run %s approve", root), "fail")
	require.Equal(t, "3", fmt.Sprint(f.callAPI("/jobs/"+root+"/signal", `{"name": "approve", "reject": true, "dry_run": true}`)["failing"]))
	require.Contains(t, f.do("signal reject --why no --yes %s approve", root), "3 other jobs fail too")
	require.Equal(t, "4", f.text(dead))

	insert("fail")
	insert("fail")
	insert("wait")
	require.Contains(t, f.do("signal reject --why no --signal approve --dry-run"), "6 other jobs would fail too")
	require.EqualValues(t, 6, readJSON[view.SentSignals](f.runWords("signal reject --why no --signal approve --yes --json")).Failing)
	require.Equal(t, "13", f.text(dead))
}
