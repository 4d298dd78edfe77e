package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestListsShowCountAndExportFields(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('secret', true);
		INSERT INTO coppice.history (id, root_id, state, queue, kind, args, round)
			SELECT i, i, 'completed', 'q', 'k', '{"site":"New York"}', 1 FROM generate_series(1, 300) i;
		INSERT INTO coppice.dead_jobs (id, root_id, state, queue, kind, args, reason) VALUES (301, 301, 'dead', 'q', 'k', '{"site":"New York"}', 'fatal');
		INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args) VALUES
			(302, 302, 'ready', 'q', 'k', '{"site":"New York"}'), (303, 303, 'ready', 'secret', 'k', '{"site":"Oslo"}');
		SELECT setval('coppice.job_ids', 303)`)
	run := func(line string) result { return f.run(strings.Fields(line)...) }
	for list, count := range map[string]string{"job search": "302", "job list": "1", "dlq list": "1", "tree list --finished": "300"} {
		assert.Regexp(t, `(?s) ARGS\n.* site=New York\n`, run(list).ok(), list)
		assert.Contains(t, run(list+" --json").ok(), "site=New York", list)
		assert.Regexp(t, `(?s) ARGS.SITE +RESULT.ROWS\n.* New York +-\n`, run(list+" --show args.site,result.rows").ok(), list)
		assert.Contains(t, run(list+" --count-by args.site").ok(), " "+count+`  New York`, list)
		run(list+" --show arg.site").fails(exitUsage, "did you mean args.site")
		run(list+" --count-by kind --show id").fails(exitUsage, "cannot be used with --show")
	}
	assert.Contains(t, run("job list --count-by args.site").ok(), `--where 'args.site="New York"'`)

	exported := run("job search --where args.site!=Oslo --format jsonl")
	assert.Equal(t, 302, strings.Count(exported.ok(), `"args":{"site":"New York"}`))
	assert.Contains(t, exported.err, "left out 1 job ")
	assert.Contains(t, run("job search --where args.site=Oslo").err, "left out 1 job ")
	assert.Contains(t, run("job search result.rows>5").err, "put --where before it")
	run("job search --format csv --limit 5").fails(exitUsage, "it exports all matches")

	// Only the rows of an export have this column, so it fails after its scan has begun.
	f.exec(`ALTER TABLE coppice.history RENAME result TO gone`)
	failed := run("job search --format jsonl --reveal")
	f.exec(`ALTER TABLE coppice.history RENAME gone TO result`)
	assert.NotEqual(t, exitOK, failed.code)
	assert.Contains(t, failed.out, "this export is incomplete", "an empty file would say that nothing matches")
}
