//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRetriedRowsObeyALimitThatTheFileHasGained(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps:
  alone: {each: [a, b, c, d], script: 'test -e fixed'}
  shared: {each: [a, b, c, d], limit: api, script: 'test -e fixed'}
`)
	d.insertRun()
	d.serveFile()
	d.write("fixed", "")
	d.edit("alone: {", "alone: {max_running: 1, ")
	d.edit("shared: {", "shared: {max_running: 1, ")
	d.do("dlq retry --all --yes")
	d.serveFile("--concurrency", "8")

	const rows = `(SELECT * FROM {s}.history WHERE parent_id <> root_id AND state = 'completed' AND attempt = 1)`
	require.Equal(t, "api/p:shared:1/4 p:alone/4",
		d.column(`SELECT concat_ws('/', limit_key, group_key, count(*)) FROM `+rows+` r GROUP BY limit_key, group_key`))
}

func TestAContinuedLocalRunObeysALimitThatTheFileHasGained(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "steps:\n  rows: {each: [a, b, c], script: 'test -e fixed'}\n")
	require.Equal(t, exitFailed, d.start().code)
	d.write("fixed", "")
	d.edit("rows: {", "rows: {max_running: 1, ")
	d.start("--continue", d.column(`SELECT DISTINCT root_id FROM {s}.dead_jobs`)).ok()
	require.Equal(t, "3", d.column(`SELECT count(limit_key) FROM {s}.history WHERE state = 'completed'`))
}
