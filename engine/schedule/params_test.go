package schedule_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// sales is a nightly schedule whose ticks fall on the previous day in UTC. They begin on the eve of summer time, far in the future.
func sales() schedule.Definition {
	return schedule.Definition{
		Name: "s", Cron: "30 0 * * *", Zone: "Europe/Berlin", Start: march(27, 12), Document: []byte(`{"kind": "sales"}`), Pace: 1000,
		Params: []schedule.Param{{Name: "day", Date: "-1d"}, {Name: "region", Default: new("eu")}},
	}
}

// march returns a time in UTC. Berlin's clocks go forward on March 29.
func march(day, hour int) time.Time { return time.Date(2099, time.March, day, hour, 0, 0, 0, time.UTC) }

func (f *fixture) define(def schedule.Definition) {
	f.t.Helper()
	_, err := f.Create(f.t.Context(), def, ann())
	require.NoError(f.t, err)
}

func (f *fixture) trigger(overlap schedule.OverlapPolicy, region string) schedule.Run {
	f.t.Helper()
	o := schedule.TriggerOptions{Overlap: overlap, Params: map[string]string{"region": region}, Allow: tree.Allow{tree.FindingPending}}
	run, err := f.TriggerWith(f.t.Context(), "s", o, ann())
	require.NoError(f.t, err)
	return run
}

// requireParams compares the live roots, oldest first, as "KIND MONTH-DAY REGION".
func (f *fixture) requireParams(want ...string) {
	f.t.Helper()
	require.Equal(f.t, want, column[string](f, `SELECT concat_ws(' ', kind, right(args ->> 'day', 5), args ->> 'region')
		FROM coppice.jobs WHERE parent_id IS NULL ORDER BY id`))
}

// drain runs a scheduler at a time, and then once a second until it has nothing left to start.
func (f *fixture) drain(s *schedule.Scheduler, at time.Time) {
	for f.travel(at); f.runDue(s) > 0; f.travel(at) {
		at = at.Add(time.Second)
	}
}

func TestRunsGetTheParamsOfTheirTick(t *testing.T) { //nolint:tparallel // the scenarios share one database
	t.Parallel()
	scenarios(t, map[string]func(*fixture){
		"a catch-up crosses summer time, and an edit repeats none of it": func(f *fixture) {
			def := sales()
			def.Missed, def.Window, def.Overlap, def.Pace = schedule.MissedAll, 9*day, schedule.OverlapAllow, 2
			first := f.process("app", def)
			f.runDue(first)
			f.travel(march(30, 12))
			require.Equal(f.t, 1, f.runDue(first))
			def.Document, def.Params[1].Default = []byte(`{"kind": "edited"}`), new("us")
			f.drain(f.process("app", def), march(30, 13))
			f.requireParams("sales 03-27 eu", "edited 03-28 us", "edited 03-29 us")
			require.Equal(f.t, []string{"Europe/Berlin"}, column[string](f, `SELECT DISTINCT meta ->> 'coppice.schedule_zone' FROM coppice.jobs`))
		},
		"a queued trigger keeps its values and its day": func(f *fixture) {
			def := sales()
			def.Cron, def.Params[1].Default = schedule.Manual, nil
			f.define(def)
			require.Equal(f.t, schedule.Active, f.get().State)
			require.Zero(f.t, f.at(march(29, 22)))
			_, err := f.Trigger(f.t.Context(), "s", "", ann())
			require.ErrorContains(f.t, err, `"region" is required`)
			f.trigger("", "us")
			require.Equal(f.t, schedule.RunQueued, f.trigger(schedule.OverlapQueue, `a "b" <c>`).State)
			f.endLast()
			f.at(march(31, 12))
			f.requireParams(`sales 03-29 a "b" <c>`)
			require.Empty(f.t, column[int](f, `SELECT id FROM coppice.schedule_runs WHERE params IS NOT NULL`))
		},
		"requests with different values are different runs": func(f *fixture) {
			program := f.process("app", sales())
			f.runDue(program)
			f.travel(march(2, 12))
			first := f.trigger(schedule.OverlapAllow, "us")
			f.trigger(schedule.OverlapAllow, "jp")
			require.Equal(f.t, first.ID, f.trigger(schedule.OverlapAllow, "us").ID)
			f.runDue(program)
			f.requireParams("sales 03-01 us", "sales 03-01 jp")
		},
		"a request is skipped if its param is no longer declared": func(f *fixture) {
			def := sales()
			f.runDue(f.process("app", def))
			f.trigger("", "us")
			def.Params = nil
			require.Zero(f.t, f.runDue(f.process("app", def)))
			f.requireRuns("trigger params")
		},
		"the root keeps its other args": func(f *fixture) {
			def := sales()
			def.Document = []byte(`{"kind": "sales", "args": {"day": "", "n": 9007199254740993}}`)
			f.define(def)
			f.at(march(28, 1))
			require.Equal(f.t, `[{"day":"2099-03-27","n":9007199254740993,"region":"eu"}]`, //nolint:testifylint // JSONEq would round the number
				fmt.Sprint(column[string](f, `SELECT args::text FROM coppice.jobs`)))
		},
		"values are encrypted, and survive a change of keys": encryptedParams,
		"a hidden queue hides the defaults": func(f *fixture) {
			f.define(sales())
			f.exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('default', true)`)
			f.Scheduler = schedule.ForStore(f.client.Store().Redacted(), nil)
			require.Equal(f.t, "(hidden)", *f.get().Params[1].Default)
		},
		"faulty definitions": func(f *fixture) {
			for want, edit := range map[string]func(*schedule.Definition){
				"a tick has no value": func(d *schedule.Definition) { d.Params[1].Default = nil },
				"placeholder":         func(d *schedule.Definition) { d.Params[1].Default = new("(hidden)") },
				"invalid date offset": func(d *schedule.Definition) { d.Params[0].Date = "1h" },
				"JSON object":         func(d *schedule.Definition) { d.Document = []byte(`{"kind": "k", "args": [1]}`) },
			} {
				def := sales()
				edit(&def)
				_, err := schedule.New(f.client, schedule.Config{Schedules: []schedule.Definition{def}})
				require.ErrorIs(f.t, err, schedule.ErrInvalid)
				require.ErrorContains(f.t, err, want)
			}
		},
	})
}

// useKeys gives the fixture a scheduler with the keys of the given one-letter ids. The first encrypts.
func (f *fixture) useKeys(ids ...string) {
	for i, id := range ids {
		ids[i] = id + ":" + strings.Repeat(id, 42) + "A="
	}
	keys, err := encryption.ParseKeyring(strings.Join(ids, ","))
	require.NoError(f.t, err)
	f.client = f.newClient(engine.ClientConfig{Codec: keys})
	f.Scheduler = f.process("")
}

func encryptedParams(f *fixture) {
	keyless, def := f.Scheduler, sales()
	def.Params = append(def.Params, schedule.Param{Name: "account", Default: new("secret default")})
	f.useKeys("a")
	f.define(def)
	f.travel(march(28, 1))
	_, err := keyless.RunDue(f.t.Context())
	require.ErrorContains(f.t, err, "no encryption keys")
	require.Contains(f.t, f.get().Error, "no encryption keys")
	require.Equal(f.t, 1, f.runDue(f.Scheduler))
	f.trigger(schedule.OverlapQueue, "secret value")
	for _, table := range []string{"schedules", "schedule_runs", "audit", "jobs"} {
		require.Empty(f.t, column[string](f, `SELECT t::text FROM coppice.`+table+` t WHERE t::text LIKE '%secret %'`))
	}

	f.useKeys("b", "a")
	uses, err := encryption.KeysInUse(f.t.Context(), f.client.Store())
	require.NoError(f.t, err)
	require.Contains(f.t, uses, encryption.KeyUse{KeyID: "a", Table: "schedules", Payloads: 3})
	_, err = encryption.Reencrypt(f.t.Context(), f.client.Store(), ann())
	require.NoError(f.t, err)
	f.useKeys("b")
	f.endLast()
	require.Equal(f.t, 1, f.runDue(f.Scheduler))
	args, err := pgdb.Of(f.client.Store()).Cipher().Decrypt(payload.Args("sales"), column[[]byte](f, `SELECT args::text FROM coppice.jobs`)[0])
	require.NoError(f.t, err)
	require.JSONEq(f.t, `{"account": "secret default", "day": "2099-03-27", "region": "secret value"}`, string(args))
}

func TestAScheduleHoldsTheLargestPipeline(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Long(t) // beside other work on two cores, this insert can exceed the scheduler's time limit
	t.Parallel()
	scenarios(t, map[string]func(*fixture){"a chain of 20,000 steps": func(f *fixture) {
		def := sales()
		def.Document = []byte(`{"kind": "sales", "children": [{"kind": "first", "key": "0"}`)
		for i := 1; i < 20_000; i++ {
			def.Document = fmt.Appendf(def.Document, `, {"kind": "sales:%d", "key": "%[1]d", "after": ["%d"]}`, i, i-1)
		}
		def.Document = append(def.Document, "]}"...)
		f.define(def)
		require.Equal(f.t, 1, f.at(march(28, 1)))
		require.Equal(f.t, []int{20_001}, column[int](f, `SELECT count(*) FROM coppice.jobs`))
	}})
}
