package treedoc_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

func plan(text string) (*tree.Plan, error) {
	job, err := treedoc.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	return job.Plan()
}

type report struct{ N json.Number }

func (report) Kind() string { return "report" }

type part struct{}

func (part) Kind() string { return "part" }

const everyOption = `{"kind": "report", "args": {"N": 12345678901234567890.10}, "queue": "q", "priority": -3, "delay": "90s",
	"group": "g", "limit": "l", "max_running": 4, "max_attempts": 3, "timeout": "none", "max_age": 7200, "on_lost": "dead_letter",
	"backoff": {"base": 0.5, "factor": 3, "cap": "1 min", "jitter": 0.2}, "dedup_key": "d", "dedup_for": "1h", "on_duplicate": "skip",
	"on_dead": "fail", "tolerate": 2, "tolerate_ratio": 0.5, "deadline": "1d", "open": "1h", "tags": ["a"], "meta": {"k": "v"},
	"keep_for": 0, "children": [{"kind": "part", "key": "one", "run_at": "2030-01-02T03:04:05Z", "queue": null},
		{"kind": "part", "children": []}]}`

func TestDocumentPlansLikeTheOptionsOfPackageTree(t *testing.T) {
	t.Parallel()
	want, err := tree.NewPlan(tree.New(report{"12345678901234567890.10"}, tree.Queue("q"), tree.Priority(-3), tree.Delay(90*time.Second),
		tree.Group("g"), tree.Limit("l"), tree.MaxRunning(4), tree.MaxAttempts(3), tree.Timeout(tree.NoTimeout), tree.MaxAge(2*time.Hour),
		tree.OnLost(tree.LostDeadLetter), tree.WithBackoff(tree.Backoff{Base: time.Second / 2, Factor: 3, Cap: time.Minute, Jitter: 0.2}),
		tree.Dedup("d"), tree.DedupFor(time.Hour), tree.OnDuplicate(tree.Skip), tree.OnDead(tree.Fail), tree.Tolerate(2), tree.TolerateRatio(0.5),
		tree.Deadline(24*time.Hour), tree.Open(time.Hour), tree.Tags("a"), tree.Meta("k", "v"), tree.KeepFor(0),
	).Add(tree.New(part{}, tree.Key("one"), tree.At(time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC))), tree.New(part{}).Add()))
	require.NoError(t, err)
	got, err := plan(everyOption)
	require.NoError(t, err)
	require.Equal(t, want, got)

	want, err = tree.NewPlan(tree.WaitFor("event", time.Minute, tree.SkipOnTimeout()))
	require.NoError(t, err)
	step, err := plan(`{"kind": "coppice.signal", "wait_for": {"name": "event", "timeout": "1m", "skip_on_timeout": true}}`)
	require.NoError(t, err)
	require.Equal(t, want, step)

	want, err = tree.NewPlan(tree.New(part{}).Add(tree.New(part{}, tree.Once()), tree.New(part{}, tree.Dedup("d"), tree.OnceFor(time.Hour))))
	require.NoError(t, err)
	once, err := plan(`{"kind": "part", "children": [{"kind": "part", "once": true}, {"kind": "part", "dedup_key": "d", "once_for": "1h"}]}`)
	require.NoError(t, err)
	require.Equal(t, want, once)

	specs := slices.Concat(got.Specs, step.Specs, once.Specs)
	for f := range reflect.TypeFor[tree.Spec]().Fields() {
		isSet := func(s tree.Spec) bool { return !reflect.ValueOf(s).FieldByIndex(f.Index).IsZero() }
		require.True(t, !f.IsExported() || f.Name == "Root" || slices.ContainsFunc(specs, isSet), "the document cannot set Spec.%s", f.Name)
	}
}

func TestErrorsNameThePath(t *testing.T) {
	t.Parallel()
	for child, want := range map[string]string{
		`7`:                                       ": expected an object",
		`{}`:                                      ".kind: is empty",
		`{"kind": "a", "kind": "b"}`:              ".kind: given more than once",
		`{"kind": "a", "Queue": "b"}`:             ".Queue: unknown field",
		`{"kind": "a", "queue": ""}`:              ".queue: is empty",
		`{"kind": "a", "priority": 1.5}`:          ".priority: expected a whole number",
		`{"kind": "a", "max_attempts": 0}`:        ".max_attempts: 0 is outside",
		`{"kind": "a", "delay": "soon"}`:          ".delay: invalid duration",
		`{"kind": "a", "delay": ""}`:              ".delay: invalid duration",
		`{"kind": "a", "open": -5}`:               ".open: -5s is outside",
		`{"kind": "a", "run_at": "2h"}`:           ".run_at: invalid time",
		`{"kind": "a", "args": "\u0000"}`:         ".args: ",
		`{"kind": "a", "backoff": {"cap": true}}`: ".backoff.cap: invalid duration",
		`{"kind": "a", "backoff": {"max": 1}}`:    `.backoff: unknown field "max"`,
		`{"kind": "a", "children": {}}`:           ".children: expected a list",
	} {
		_, err := plan(`{"kind": "r", "children": [{"kind": "a"}, {"kind": "b", "children": [` + child + `]}]}`)
		require.ErrorIs(t, err, tree.ErrInvalid, child)
		require.ErrorContains(t, err, "children[1].children[0]"+want)
	}
	_, err := plan(strings.Repeat(`{"kind": "a", "children": [`, 20_000) + strings.Repeat("]}", 20_000))
	require.ErrorIs(t, err, tree.ErrInvalid)
}

func FuzzDocument(f *testing.F) {
	f.Add(everyOption)
	f.Add(`{"kind": "a", "delay": 1e400, "children": [null]}`)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := plan(text); err != nil {
			require.ErrorAs(t, err, new(*treedoc.Error))
		}
	})
}
