package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// newFilterFixture has dead letters that differ in every field that a filter can select by.
func newFilterFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, queue, kind, reason, fingerprint, error, args, tags, attempt, failed_at) VALUES
		(1, 1, 'dead', 'mail', 'mail.send', 'fatal', 'abc1000000000000', 'photos/eu: connection refused',
			'{"a":1,"b":2}', '{red}', 1, '2020-12-26 06:00Z'),
		(2, 2, 'dead', 'media', 'media.resize', 'lost', 'abc2000000000000', 'photos/us: connection refused',
			'{"a":1}', '{}', 2, '2020-12-26 07:00Z'),
		(8, 8, 'dead', 'other', 'other', 'by_hand', 'def0000000000000', 'photos/eu: timeout', '{"b":2}', '{}', 3, '2020-12-26 08:00Z'),
		(10, 10, 'dead', 'a,b', 'other', 'attempts_spent', 'fed0000000000000', 'x', '{}', '{}', 4, now() - interval '1 hour');
		SELECT setval('{s}.job_ids', 100)`)
	return f
}

// listed returns the ids that "dlq list" selects, the oldest first.
func (f *fixture) listed(flags ...string) []tree.ID {
	f.t.Helper()
	got := f.run(append([]string{"dlq", "list", "--oldest", "--json"}, flags...)...)
	if !assert.Equal(f.t, exitOK, got.code, "%q: %s", flags, got.err) {
		return nil
	}
	var ids []tree.ID
	for _, l := range parseJSON[view.DeadLetters](f.t, got.out).Letters {
		ids = append(ids, l.ID)
	}
	return ids
}

func TestRepeatedFilterFlagsCombine(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFilterFixture(t)
	for flags, want := range map[string][]tree.ID{
		"--text photos/eu --text refused":                               {1},
		"--queue mail --queue media":                                    {1, 2},
		"--queue mail --queue other --kind other":                       {8},
		"--kind mail.send --kind media.resize":                          {1, 2},
		"--fingerprint abc1000000000000 --fingerprint def0000000000000": {1, 8},
		"--reason fatal --reason lost":                                  {1, 2},
		"--tree 1 --tree 8":                                             {1, 8},
		`--args {"a":1} --args {"b":2}`:                                 {1},
		"--since 2020-12-26T07:30 --since 2020-01-01":                   {8, 10},
		"--until 2020-12-26T07:30 --until 1m":                           {1, 2},
		"--where attempts>=3 --where attempts>=1":                       {8, 10},
		"--queue a,b":         {10},
		"--limit 1 --limit 2": {1, 2},
	} {
		assert.Equal(t, want, f.listed(strings.Fields(flags)...), flags)
	}
	f.run("dlq", "delete", "--text", "photos/eu", "--text", "connection refused", "--yes").ok()
	assert.Equal(t, []tree.ID{2, 8, 10}, f.listed())
}

func TestRepeatedFlagsOfJobListAndAuditCombine(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFilterFixture(t)
	for id, name := range map[int]string{21: "a", 22: "b", 23: "c"} {
		f.insert("jobs",
			row{"id": id, "queue": name, "kind": name, "state": map[string]string{"a": "ready", "b": "scheduled", "c": "scheduled"}[name]})
		f.exec(fmt.Sprintf(`INSERT INTO {s}.audit (id, root_id, job_id, queue, actor, `+
			`action) OVERRIDING SYSTEM VALUE VALUES (%[1]d, %[1]d, %[1]d, '%[2]s', '%[2]s', '%[3]s')`,
			id, name, map[string]string{"a": "restore", "b": "run_now", "c": "hold"}[name]))
	}
	for line, want := range map[string]string{
		"job list --queue a --queue b":             "21 22",
		"job list --kind a --kind c":               "21 23",
		"job list --state READY --state scheduled": "21 22 23",
		"job list --after 22 --after 1":            "23",
		"audit --queue a --queue b":                "22 21",
		"audit --actor a --actor c":                "23 21",
		"audit --action retry --action Run-Now":    "22 21",
		"audit --tree 21 --tree 23":                "23 21",
		"audit --job 21 --job 22":                  "22 21",
		"audit --before 22 --before 99":            "21",
	} {
		got := f.run(append(strings.Fields(line), "--json")...)
		if !assert.Equal(t, exitOK, got.code, "%s: %s", line, got.err) {
			continue
		}
		var ids []string
		for text := range strings.Lines(got.out) {
			if id, ok := strings.CutPrefix(strings.TrimSpace(text), `"id": `); ok {
				ids = append(ids, strings.TrimSuffix(id, ","))
			}
		}
		assert.Equal(t, want, strings.Join(ids, " "), line)
	}
}

func TestContradictoryFiltersAreRejected(t *testing.T) {
	t.Parallel()
	f := newFilterFixture(t)
	for line, want := range map[string]string{
		"dlq delete --kept --kept=false --yes":       "--kept: given more than once",
		"dlq delete --orphans --orphans=false --all": "--orphans: given more than once",
		"reaper status --pass purge --pass rescue":   "--pass: given more than once",
		"dlq delete --id 1,000 --yes":                "ambiguous",
		"dlq delete --id 1,024 --yes":                "ambiguous",
		"dlq delete 1,234 --yes":                     "ambiguous",
		"dlq list --limit 1,000":                     "ambiguous",
		"dlq delete --until 01/02/2026":              "ambiguous",
		"dlq delete - --yes":                         "no IDs",
		"dlq delete --id - --all --yes":              "no IDs",
	} {
		got := f.run(strings.Fields(line)...)
		assert.Equal(t, exitUsage, got.code, line)
		assert.Contains(t, got.err, want, line)
	}
}

func TestNumbersAreDecimal(t *testing.T) {
	t.Parallel()
	f := newFilterFixture(t)
	assert.Equal(t, []tree.ID{10}, f.listed("--tree", "010"))
	f.run("dlq", "delete", "--id", "0010", "--yes").ok()
	assert.Equal(t, []tree.ID{1, 2, 8}, f.listed())
	assert.Contains(t, f.run("dlq", "list", "--id", "1,234").err, "1,234 is read as 2 IDs")
	assert.Contains(t, f.run("queue", "limit", "mail", "--max", "010").ok(), "10 jobs at a time")
}

func TestFingerprintsMatchByUniquePrefixInAnyCase(t *testing.T) {
	t.Parallel()
	f := newFilterFixture(t)
	assert.Equal(t, []tree.ID{1}, f.listed("--fingerprint", "ABC1000000000000"))
	assert.Equal(t, []tree.ID{2, 8}, f.listed("--fingerprint", "aBc2", "--fingerprint", "d"))
	assert.Empty(t, f.listed("--fingerprint", "%"))
	f.run("dlq", "delete", "--fingerprint", "abc", "--yes").fails(exitUsage, "ambiguous")
	assert.Len(t, f.listed(), 4)
}

func TestUnknownNamesGetAHint(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFilterFixture(t)
	f.exec(`INSERT INTO {s}.limits (key, max_running) VALUES ('api.example.com', 1)`)
	for line, want := range map[string]string{
		"dlq list --queue mial":                          `no queue named "mial"; did you mean "mail"?`,
		"dlq list --queue media --queue mial":            `no queue named "mial"`,
		"dlq causes --by-fingerprint --queue mail,media": "--queue mail --queue media",
		"dlq retry --kind media.*":                       `patterns are not supported; did you mean "media.resize"?`,
		"dlq delete --tag RED":                           `no tag named "RED"; did you mean "red"?`,
		"dlq keep --fingerprint abc3000000000000":        `no dead letter has the fingerprint "abc3000000000000"`,
		"job list --kind mail.sned":                      `did you mean "mail.send"?`,
		"audit --queue medai":                            `did you mean "media"?`,
		"queue pause mali":                               `did you mean "mail"?`,
		"limit delete api.exmaple.com --yes":             `no limit key named "api.exmaple.com"; did you mean "api.example.com"?`,
		"limit set api.example.org --max 1 --why typo":   `did you mean "api.example.com"?`,
	} {
		got := f.run(append(strings.Fields(line), "--json")...)
		assert.Equal(t, exitOK, got.code, line)
		assert.Contains(t, got.err, want, line)
		parseJSON[any](t, got.out)
	}
	assert.NotContains(t, f.run("job", "list", "--queue", "mail", "--kind", "other").err, "warning", "both exist")
}

func TestInputIsAcceptedAsPeopleTypeIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFilterFixture(t)
	for _, at := range []string{
		"2020-12-26 07:00", "2020-12-26 06:59:59.123456+00", "2020-12-26T08:00+01:00",
		"2020-12-26T07:00Z", "2020-12-26T08:00:00+0100", "2020/12/26 07:00:00",
	} {
		assert.Equal(t, []tree.ID{2, 8, 10}, f.listed("--since", at), at)
	}
	for _, ago := range []string{"2h ago", "now-2h", "1w", "30 days", "1.5d", "90min", "1h 30m", "P30D"} {
		assert.Equal(t, []tree.ID{10}, f.listed("--since", ago), ago)
	}
	assert.Equal(t, []tree.ID{2, 8}, f.listed("--id", "#2, 8"))
	assert.Equal(t, []tree.ID{10}, f.listed("--reason", "Attempts-Spent"))
	f.stdin = "\ufeff1\r\n8\r\n"
	assert.Equal(t, []tree.ID{1, 8}, f.listed("--id", "-"))
	for line, want := range map[string]string{
		"dlq show #2":            "media.resize",
		"dlq keep 1,2 #10":       "3 dead letters",
		"dlq delete - --dry-run": "2 dead letters would be deleted",
		"dlq retry 1 --delay 1d --spread 1d --dry-run":           "1 job",
		"limit set k --rate 500/s":                               "500/s",
		"limit set l --rate 30/min":                              "30/min",
		"queue retention mail --dead forever --history 1w --yes": "forever",
	} {
		got := f.run(strings.Fields(line)...)
		assert.Contains(t, got.out, want, "%s: %s", line, got.err)
	}
	b := readJSON[view.Retry](f.run(strings.Fields("dlq retry --all --rate 500/s --canary 1 --canary-share 80% --canary-within " +
		"1d --stop 10% --no-wait --yes --json")...)).Bulk
	assert.Equal(t, "500 0.8 86400 0.1", fmt.Sprint(b.Pace, b.Canary.Share, b.Canary.WithinSeconds, b.Stop.Share))
}

func TestRepeatedFlagsOfTreeListCombine(t *testing.T) {
	t.Parallel()
	f := newFilterFixture(t)
	f.exec(`UPDATE {s}.dead_jobs SET round = 1`)
	assert.Len(t, readJSON[view.Trees](f.run("tree", "list", "--queue", "mail", "--queue", "media", "--json")).Trees, 2)
	assert.Len(t, readJSON[view.Trees](f.run("tree", "list", "--kind", "other", "--kind", "mail.send", "--json")).Trees, 3)
	assert.Contains(t, f.run("tree", "list", "--queue", "mial").err, `did you mean "mail"?`)
}

func TestAReaperRunCanKeepForever(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFilterFixture(t)
	f.exec(`INSERT INTO {s}.audit (at, action, actor) VALUES (now() - interval '11 years', 'hold', 'ann')`)
	f.run("reaper", "retention", "--keep-audit", "forever").ok()
	f.run("reaper", "run").ok()
	assert.Contains(t, f.run("audit").ok(), "ann")
}
