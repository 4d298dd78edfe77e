package cli

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// importCase is one import, whose kinds and queue no other in the database has.
type importCase struct {
	*fixture
	name, path string
}

func newImportCase(t *testing.T, shared *fixture, name, text string) *importCase {
	t.Helper()
	c := &importCase{&fixture{shared.DB, newConsole(t).on(shared.DB), shared.store}, name, filepath.Join(t.TempDir(), "rows.csv")}
	c.write(text)
	return c
}

func (c *importCase) write(text string) {
	require.NoError(c.t, os.WriteFile(c.path, []byte(text), 0o600))
}

func (c *importCase) args(more ...string) []string {
	names := []string{"--kind", c.name, "--parent-kind", c.name + ".all", "--queue", c.name}
	return slices.Concat([]string{"tree", "insert", "--each", c.path}, names, more)
}

func (c *importCase) insertRows(more ...string) view.Import {
	c.t.Helper()
	return readJSON[view.Import](c.run(c.args(append(more, "--json")...)...))
}

func (c *importCase) query(sql string) (text string) {
	c.t.Helper()
	sql = strings.NewReplacer("{s}", c.Schema, "{name}", c.name).Replace(sql)
	require.NoError(c.t, c.Pool.QueryRow(c.t.Context(), "SELECT coalesce(("+sql+")::text, '')").Scan(&text))
	return text
}

// requireRows requires that the import has one parent, and the first n of [numberedRows] once each, in any state.
func (c *importCase) requireRows(n int) {
	c.t.Helper()
	require.Equal(c.t, fmt.Sprintf("1 %d %d %d", n, n, n), c.query(`
		SELECT concat_ws(' ', count(*) FILTER (WHERE parent_id IS NULL), count(parent_id),
			count(DISTINCT child_key) FILTER (WHERE args->>'n' = child_key), coalesce(max(child_key::int), 0))
		FROM (SELECT parent_id, child_key, args, queue FROM {s}.jobs UNION ALL SELECT parent_id, child_key, args, queue FROM {s}.history
			UNION ALL SELECT parent_id, child_key, args, queue FROM {s}.dead_jobs) j WHERE queue = '{name}'`))
}

func (c *importCase) parent() string {
	return c.query(`SELECT max(id) FROM {s}.jobs WHERE kind = '{name}.all'`)
}

// interrupt runs the import so that it fails after its first chunk, of up to 100 rows, and returns the parent's ID.
func (c *importCase) interrupt(more ...string) string {
	c.t.Helper()
	c.exec(`ALTER TABLE {s}.jobs ADD CONSTRAINT refuse CHECK (child_key <> '101') NOT VALID`)
	c.run(c.args(more...)...).fails(exitFailed, "to continue it, run the same command again")
	c.exec(`ALTER TABLE {s}.jobs DROP CONSTRAINT refuse`)
	require.Equal(c.t, "false", c.query(`SELECT sealed FROM {s}.jobs WHERE id = `+c.parent()))
	return c.parent()
}

func numberedRows(n int) string {
	var text strings.Builder
	text.WriteString("n,name\n")
	for i := range n {
		fmt.Fprintf(&text, "%d,x\n", i+1)
	}
	return text.String()
}

func TestImportDryRunAndInvalidFlagsNeedNoDatabase(t *testing.T) {
	t.Parallel()
	c := newConsole(t)
	c.stdin = "Orders;\r\nid;total\r\n007;1,50\r\n"
	each := strings.Fields("tree insert --each - --kind a --parent-kind b")
	got := c.run(append(each, "--dry-run", "--key", "id")...)
	assert.Regexp(t, `(?s)separated by semicolons, header on line 2.*id, total.*rows +1.*key 007 +\{"id":"007","total":"1,50"\}`, got.ok())
	assert.Contains(t, got.err, `skipped line 1, above the header: "Orders"`)
	preview := readJSON[view.ImportDryRun](c.run(slices.Concat(each, []string{"--dry-run", "--json"})...))
	assert.Equal(t, []string{"id", "total"}, preview.Columns)
	for flags, words := range map[string]string{
		"--expect-rows 2":         "it has 1 row, but --expect-rows is 2",
		"--delimiter ab":          "invalid --delimiter",
		"--encoding klingon":      "unknown encoding",
		"--columns a,b":           "--columns needs --header-row",
		"--header-row 0":          "--columns must name",
		"--args [1]":              "--args must be a JSON object",
		"--tolerate -1":           "--tolerate: ",
		"--parent-max-attempts 0": "--parent-max-attempts: ",
		"--open 0s":               "invalid --open",
		"other.csv":               "--each reads one file",
	} {
		c.run(slices.Concat(each, strings.Fields(flags))...).fails(exitUsage, words)
	}
	c.run("tree", "insert", "rows.csv", "--kind", "a").fails(exitUsage, "--kind needs --each")
	c.run("tree", "insert", "--each", "-", "--kind", "a").fails(exitUsage, "--parent-kind is required")
}

func TestImport(t *testing.T) { //nolint:tparallel // the subtests alter the table that they share
	t.Parallel()
	shared := newFixture(t)

	t.Run("sets keys and options", func(t *testing.T) {
		c := newImportCase(t, shared, "options", "z,id\n<a>,007\n")
		c.insertRows("--key", "id", "--args", `{"n": 1.0}`, "--max-attempts", "3", "--parent-args", `{"p":1}`, "--on-dead", "proceed",
			"--tolerate", "2", "--max-running", "4", "--parent-max-attempts", "5")
		assert.Equal(t, `007 {"z":"\u003ca\u003e","id":"007","n":1.0} 3`,
			c.query(`SELECT concat_ws(' ', child_key, args, max_attempts) FROM {s}.jobs WHERE kind = '{name}'`))
		assert.Equal(t, `options {"p":1} 5 proceed 2 4 t`, c.query(`SELECT concat_ws(' ', queue, args, max_attempts, on_dead,
			tolerate_count, tree_limit, sealed) FROM {s}.jobs WHERE kind = '{name}.all'`))
	})

	t.Run("runs the manual's example", func(t *testing.T) {
		page, err := os.ReadFile("../../../../docs/guides/rows.md")
		require.NoError(t, err)
		blocks := strings.Split(string(page), "```")
		c := newImportCase(t, shared, "order", strings.TrimPrefix(blocks[1], "csv\n"))
		commands := slices.IndexFunc(blocks, func(block string) bool { return strings.HasPrefix(block, "sh\n") })
		for _, line := range lines(blocks[commands])[1:] {
			command, _, _ := strings.Cut(line, "#")
			args := strings.Fields(command)[1:]
			args[slices.Index(args, "orders.csv")] = c.path
			c.run(args...).ok()
		}
		assert.Contains(t, blocks[commands+1], "args `"+c.query(`SELECT args FROM {s}.jobs WHERE kind = '{name}' AND child_key = '007'`)+"`")
	})

	t.Run("inserts nothing from an invalid file or pipe", func(t *testing.T) {
		c := newImportCase(t, shared, "invalid", numberedRows(300)+"301")
		c.run(c.args()...).fails(exitUsage, "line 302")
		c.path, c.stdin = "-", numberedRows(300)+`301,"x`
		c.run(c.args()...).fails(exitUsage, "standard input: line 302")
		assert.Empty(t, c.parent())
	})

	t.Run("repeats nothing unless it is new or was cancelled", func(t *testing.T) {
		c := newImportCase(t, shared, "again", numberedRows(3))
		first := c.insertRows()
		assert.Equal(t, view.Import{ID: first.ID, Status: "unchanged", Rows: 3}, c.insertRows())
		c.requireRows(3)
		second := c.insertRows("--new")
		assert.Equal(t, view.Import{ID: second.ID, Status: "inserted", Rows: 3, Inserted: 3}, second)
		c.run("tree", "cancel", second.ID.String(), "--yes").ok()
		assert.Greater(t, c.insertRows().ID, second.ID)
	})

	t.Run("keeps other rows and options out of an unfinished tree", func(t *testing.T) {
		c := newImportCase(t, shared, "changed", numberedRows(120))
		id := c.interrupt()
		c.run(c.args("--priority", "1")...).fails(exitFailed, "tree "+id+" is an unfinished import of these rows with other options")
		c.write(numberedRows(119))
		c.run(c.args()...).fails(exitFailed, "tree "+id+" is an unfinished import of this file")
		c.write(strings.ReplaceAll(numberedRows(120), "\n", "\r\n")) // the same rows
		assert.Equal(t, "resumed", c.insertRows("--new").Status)
		c.requireRows(120)
	})

	t.Run("does not take a pipe that is cut short for another import", func(t *testing.T) {
		c := newImportCase(t, shared, "pipe", "")
		c.path, c.stdin = "-", numberedRows(120)
		id := c.interrupt()
		c.stdin = numberedRows(110)
		c.run(c.args()...).fails(exitFailed, "is an unfinished import from a pipe")
		c.stdin = numberedRows(120)
		c.run(c.args()...).fails(exitOK, "resuming tree "+id)
		c.requireRows(120)
	})

	t.Run("continues after its open period and a retry", func(t *testing.T) {
		c := newImportCase(t, shared, "expired", numberedRows(120))
		id := c.interrupt()
		c.exec(`UPDATE {s}.jobs SET seal_by = now() - interval '1s' WHERE id = ` + id)
		c.run("reaper", "run").ok()
		c.run(c.args()...).fails(exitFailed, "run coppice dlq retry "+id)
		c.run(c.args("--priority", "1")...).fails(exitFailed, "run coppice dlq delete --tree "+id)
		c.run("dlq", "retry", id, "--yes").ok()
		assert.Equal(t, "resumed", c.insertRows().Status)
		c.requireRows(120)
	})

	t.Run("reports a seal that came too early", func(t *testing.T) {
		c := newImportCase(t, shared, "sealed", numberedRows(120))
		c.run("job", "seal", c.interrupt(), "--yes").ok()
		c.run(c.args()...).fails(exitFailed, "was sealed with only")
	})

	t.Run("bounds chunks by bytes", func(t *testing.T) {
		c := newImportCase(t, shared, "wide", "name\n"+strings.Repeat(strings.Repeat("x", 300_000)+"\n", 3))
		c.insertRows()
		assert.NotEqual(t, "1", c.query(`SELECT count(DISTINCT xmin::text) FROM {s}.jobs WHERE kind = '{name}'`))
	})

	t.Run("encrypts", func(t *testing.T) {
		c := newImportCase(t, shared, "secret", numberedRows(120))
		key := "k1:" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32)))
		c.env[app.KeysEnv] = key
		c.interrupt("--parent-args", `{"name":1}`)
		c.env[app.KeysEnv] = ""
		c.run(c.args("--parent-args", `{"name":1}`)...).fails(exitFailed, "encryption settings")
		c.env[app.KeysEnv] = key
		c.insertRows("--parent-args", `{"name":1}`)
		assert.Equal(t, "121 0", c.query(`SELECT count(*) || ' ' || count(args->'name') FROM {s}.jobs WHERE queue = '{name}'`))
	})
}

type (
	importedRow struct{ N string }
	importedAll struct{}
)

func (importedRow) Kind() string { return "work" }
func (importedAll) Kind() string { return "work.all" }

func TestImportSkipsChildrenThatHaveRunAndWaitsForTheResult(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := newImportCase(t, newFixture(t), "work", numberedRows(150))
	id := c.interrupt()
	c.after = time.After
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(context.Context, *engine.Job[importedRow]) (engine.None, error) { return engine.None{}, nil })
	engine.MustFinalize(handlers, func(_ context.Context, _ *engine.Job[importedAll], children *engine.Children) (int, error) {
		return children.Completed, nil
	})
	client, err := engine.NewClient(c.Pool, engine.ClientConfig{Schema: c.Schema})
	require.NoError(t, err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"work": {}}})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- worker.Run(ctx) }()
	defer func() {
		stop()
		assert.NoError(t, <-stopped)
	}()
	idle := func() bool { return c.query(`SELECT pending FROM {s}.jobs WHERE id = `+id) == "0" }
	require.Eventually(t, testdb.Paced(idle), time.Minute, time.Millisecond)
	for _, said := range []string{"resuming tree " + id, "nothing to insert: tree " + id + " (completed)"} {
		got := c.run(c.args("--wait")...)
		assert.Equal(t, "150\n", got.ok())
		assert.Contains(t, got.err, said)
	}
	c.requireRows(150)
	c.exec(`DELETE FROM {s}.history`)
	c.run(c.args()...).fails(exitOK, "no longer in the history")
}

func TestAWorkbookThatAnEarlierReleaseRoundedIsNotImportedTwice(t *testing.T) {
	t.Parallel()
	c := newImportCase(t, newFixture(t), "book", "")
	c.path += ".xlsx"
	save := func(account int64, age time.Duration) {
		book, err := os.ReadFile(fmt.Sprintf("testdata/account-%d.xlsx", account)) // from importer/tabular/testdata/writer
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(c.path, book, 0o600))
		require.NoError(t, os.Chtimes(c.path, time.Time{}, time.Now().Add(-age)))
	}
	const asOfEarlierRelease = `UPDATE {s}.idempotency_keys SET answer = (answer::jsonb - 'exact_cells')::json`
	save(1234567890123460, time.Hour)
	c.insertRows()
	c.exec(asOfEarlierRelease)
	assert.Zero(t, c.insertRows().Inserted)

	save(1234567890123456, time.Hour) // to the import, this is an unmodified file with other rows
	c.run(c.args()...).fails(exitFailed, "from a release that rounded cells")
	assert.Equal(t, 1, c.insertRows("--new").Inserted)
	save(1, time.Hour)
	assert.Equal(t, 1, c.insertRows().Inserted, "this release made the last import")
	c.exec(asOfEarlierRelease)
	save(2, -time.Minute)
	assert.Equal(t, 1, c.insertRows().Inserted, "the file has been modified")
}
