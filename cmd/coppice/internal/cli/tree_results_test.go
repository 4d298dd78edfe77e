package cli

import (
	"encoding/csv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

// addFinishedTree adds tree 40 with the given children, from 41.
func (f *fixture) addFinishedTree(children ...row) {
	f.exec(`SELECT setval('{s}.job_ids', 99)`)
	f.insert("history", row{"id": 40, "round": 1, "completed": len(children)})
	for i, child := range children {
		child["id"], child["root_id"], child["parent_id"] = 41+i, 40, 40
		f.insert("history", child)
	}
}

func TestTreeResultsListsChildrenInEveryState(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addAlbumTree()
	f.run("tree", "results", "1").fails(exitFailed, "job 1 lacks 1 of its 7 children")
	f.run("tree", "results", "1", "--format", "xml").fails(exitUsage, "jsonl or csv")
	f.exec(`UPDATE {s}.history SET skipped = id = 3, result = CASE id WHEN 2 THEN E'{"n":\n 12345678901234567890}'::json END`)
	got := f.run("tree", "results", "1", "--partial")
	require.Contains(t, got.err, "warning: the results are incomplete")
	//nolint:testifylint // several lines, not one JSON value
	require.Equal(t, `{"id":2,"key":"2.png","kind":"resize","state":"completed","args":{},"result":{"n":12345678901234567890},"error":null}
{"id":3,"key":"3.png","kind":"resize","state":"skipped","args":{},"result":null,"error":null}
{"id":4,"key":"4.png","kind":"resize","state":"dead","args":{},"result":null,"error":"no such file\n\u001b[2J"}
{"id":5,"key":"5.png","kind":"resize","state":"ready","args":{},"result":null,"error":null}
{"id":6,"key":"6.png","kind":"resize","state":"running","args":{},"result":null,"error":"panic: nil map"}
{"id":7,"key":"7.png","kind":"chapter","state":"waiting","args":{},"result":null,"error":null}
`, got.ok())
	f.terminal = true
	require.NotContains(t, f.run("tree", "results", "1", "--partial", "--format", "csv").ok(), "\x1b")
}

func TestTreeResultsHasNoFormulasInCSV(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addFinishedTree(
		row{"child_key": "=1+1", "args": `" @x"`, "result": `"-2+3"`, "error": "\tx"},
		row{"child_key": "'a", "args": `{"a":"b,c"}`, "result": `-2`, "error": "a\u200db\nc"},
	)
	rows, err := csv.NewReader(strings.NewReader(f.run("tree", "results", "40", "--format", "csv").ok())).ReadAll()
	require.NoError(t, err)
	require.Equal(t, [][]string{
		{"id", "key", "kind", "state", "args", "result", "error"},
		{"41", "'=1+1", "k", "completed", "' @x", "'-2+3", "'\tx"},
		{"42", "''a", "k", "completed", `{"a":"b,c"}`, "-2", "a\u200db\nc"},
	}, rows)
}

func TestTreeResultsNeedsKeysAndReveal(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addFinishedTree(row{"args": `"in"`, "result": `"out"`})
	f.env[app.KeysEnv] = "k:MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="
	f.run("encryption", "reencrypt", "--yes").ok()
	f.exec(`INSERT INTO {s}.queues (name, hidden) VALUES ('q', true)`)
	f.run("tree", "results", "40").fails(exitFailed, "--reveal")
	require.Contains(t, f.run("tree", "results", "40", "--reveal").ok(), `"args":"in","result":"out"`)
	delete(f.env, app.KeysEnv)
	f.run("tree", "results", "40", "--reveal").fails(exitFailed, app.KeysEnv)
}

func TestTreeRerunRepeatsEffectsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addFinishedTree(row{"child_key": "pay", "steps": `{"charge": 1}`}, row{"child_key": "mail"})
	f.run("tree", "rerun", "40", "--yes").fails(exitFailed, "charge in job 41 (pay)")
	require.Contains(t, f.run("tree", "rerun", "40", "--repeat-once-only", "--dry-run").ok(), "charge in job 41 (pay)")
	require.Equal(t, "100\n", f.run("tree", "rerun", "40", "--from", "mail").ok())
	require.Contains(t, f.run("audit", "--tree", "40", "--action", "rerun").ok(), "to tree 100, 2 jobs")
}
