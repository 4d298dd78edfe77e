package sqlinsert_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func plan(document string) (*tree.Plan, error) {
	job, err := treedoc.Parse([]byte(document))
	if err != nil {
		return nil, err
	}
	return job.Plan()
}

// effect is what an insert did, in a form that does not depend on its ids or its time.
type effect struct {
	Outcome string // inserted, duplicate, replaced, invalid or held
	Path    string // of a refusal
	Rows    string
}

// rowsSQL prints all columns of all jobs, and the unpark requests. $1 is the id that the insert returned. Ids become ranks,
// and times count from the insert. Jobs keep their claim_seq if they are older than the transaction.
const rowsSQL = `WITH r AS (SELECT *, rank() OVER (ORDER BY id) AS n, coalesce(age_from, created_at) AS at FROM coppice.jobs)
SELECT concat_ws(E'\n', (SELECT string_agg(jsonb_strip_nulls(to_jsonb(j) - '{at,args,created_at}'::text[] || jsonb_build_object(
		'id', id = $1, 'parent_id', (SELECT n FROM r WHERE id = j.parent_id), 'root_id', (SELECT n FROM r WHERE id = j.root_id),
		'args', args_text, 'meta', meta_text, 'age_from', age_from IS NOT NULL, 'claim_seq', CASE WHEN created_at < now() THEN claim_seq END,
		'run_at', CASE WHEN run_at = now() THEN 'now' WHEN run_at > now() + '3660 days' THEN extract(epoch FROM run_at)::text
			ELSE (run_at - at)::text END,
		'deadline_at', deadline_at - at, 'seal_by', seal_by - at))::text, E'\n' ORDER BY n)
	FROM (SELECT * FROM r) j, LATERAL (SELECT j.args::text AS args_text, j.meta::text AS meta_text) texts),
	(SELECT string_agg((to_jsonb(m) - 'id')::text, E'\n') FROM coppice.marks m))`

// comparer inserts through Go and through SQL, in a transaction that it rolls back.
type comparer struct {
	*storetest.Fixture
	outcomes map[string]int
}

// withHolders returns a comparer in whose database jobs in several states hold dedup keys.
func withHolders(t *testing.T) comparer {
	t.Helper()
	k := storetest.New(t)
	k.MustInsert(
		tree.New(storetest.Task{}, tree.Dedup("ready"), tree.Group("g"), tree.Tags("old")),
		tree.New(storetest.Task{}, tree.Dedup("running"), tree.Queue("busy")),
		tree.New(storetest.Task{}, tree.Dedup("waiting"), tree.Open(time.Hour)),
		tree.New(storetest.Task{}, tree.Dedup("limited"), tree.MaxRunning(2), tree.Delay(time.Hour)))
	k.MustClaim(k.Worker(), "busy", 1)
	return comparer{k, map[string]int{}}
}

// compare checks that a call of a SQL function has the same effect as inserting the document through Go.
func (c comparer) compare(document, call string, args ...any) {
	t, ctx := c.T, c.T.Context()
	t.Helper()
	tx, err := c.DB.Pool.Begin(ctx)
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	observe := func(insert func(pgx.Tx) (int64, effect)) effect {
		inner, err := tx.Begin(ctx)
		require.NoError(t, err)
		id, e := insert(inner)
		if id != 0 {
			require.NoError(t, inner.QueryRow(ctx, rowsSQL, id).Scan(&e.Rows), document)
		}
		require.NoError(t, inner.Rollback(ctx))
		return e
	}
	want := observe(func(tx pgx.Tx) (int64, effect) { return c.throughGo(tx, document) })
	var message error
	got := observe(func(tx pgx.Tx) (id int64, e effect) {
		message = tx.QueryRow(ctx, `SELECT `+call+`, current_setting('coppice.insert_outcome')`, args...).Scan(&id, &e.Outcome)
		if refusal, ok := errors.AsType[*pgconn.PgError](message); ok {
			e = effect{Outcome: map[string]string{"22023": "invalid", "23505": "held"}[refusal.Code], Path: refusal.ColumnName}
			assert.True(t, strings.HasPrefix(refusal.Message, e.Path), refusal.Message)
		}
		return id, e
	})
	c.outcomes[want.Outcome]++
	if want != got {
		_, refusal := plan(document)
		wanted, found := strings.Split(want.Rows, "\n"), strings.Split(got.Rows, "\n")
		t.Errorf("%s\n%.1500s\nGo:  %s %q %v\n%.3000s\nSQL: %s %q %v\n%.3000s", call, document,
			want.Outcome, want.Path, refusal, without(wanted, found), got.Outcome, got.Path, message, without(found, wanted))
	}
}

func without(rows, others []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return slices.Contains(others, row) }), "\n")
}

func (c comparer) throughGo(tx pgx.Tx, document string) (int64, effect) {
	p, err := plan(document)
	if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
		return 0, effect{Outcome: "invalid", Path: invalid.Path}
	}
	require.NoError(c.T, err)
	out, err := enqueue.InsertTx(c.T.Context(), pgdb.Of(c.Store), pgdb.PgxTx(tx), p)
	if held, ok := errors.AsType[*storetype.DuplicateError](err); ok {
		return 0, effect{Outcome: "held", Path: strings.TrimPrefix(treedoc.Path(held.Path)+".dedup_key", ".")}
	}
	require.NoError(c.T, err)
	switch root := out[0]; {
	case root.Replaced:
		return int64(root.ID), effect{Outcome: "replaced"}
	case root.Duplicate:
		return int64(root.ID), effect{Outcome: "duplicate"}
	default:
		return int64(root.ID), effect{Outcome: "inserted"}
	}
}

func (c comparer) compareTree(document string) {
	c.T.Helper()
	c.compare(document, `coppice.insert_tree($1::json)`, document)
}

func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	h := fnv.New64a()
	fmt.Fprint(h, storetest.SeedOf(t))
	return rand.New(rand.NewPCG(h.Sum64(), 0))
}

func TestEveryValueOfEveryFieldIsTreatedAsInGo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c := withHolders(t)
	for _, member := range oddMembers() {
		document := "{" + strings.Join(withMember(member), ", ") + "}"
		if strings.HasPrefix(member, `"key"`) {
			document = `{"kind": "parent", "children": [` + document + `]}`
		}
		c.compareTree(document)
	}
	for _, document := range list(`null | 1 | "a" | [] | [{"kind": "a"}] | {}`) {
		c.compareTree(document)
	}
	for _, args := range []string{
		strings.Repeat("x", tree.MaxArgsBytes-2), strings.Repeat("x", tree.MaxArgsBytes-1), strings.Repeat("<", tree.MaxArgsBytes/6+1),
	} {
		c.compareTree(`{"kind": "a", "args": "` + args + `"}`)
	}
}

func TestRandomTreesAreTreatedAsInGo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	c, g := withHolders(t), newGenerator(seeded(t))
	for range storetest.Rounds(t, 600) {
		c.compareTree(g.document())
	}
	t.Log(c.outcomes)
	assert.Positive(t, c.outcomes["inserted"])
	assert.Positive(t, c.outcomes["invalid"])
}

func TestHeldKeysAreTreatedAsInGo(t *testing.T) {
	t.Parallel()
	c := withHolders(t)
	job := func(key, policy string, children ...string) string {
		document := fmt.Sprintf(`{"kind": "a", "queue": "q", "dedup_key": %q, "on_duplicate": %q`, key, policy)
		if children != nil {
			document += `, "children": [` + strings.Join(children, ",") + `]`
		}
		return document + "}"
	}
	const leaf = `{"kind": "leaf"}`
	for _, key := range []string{"ready", "running", "waiting", "limited"} {
		for _, policy := range []string{"ignore", "replace", "skip"} {
			c.compareTree(job(key, policy))
		}
	}
	for _, policy := range []string{"ignore", "skip"} {
		c.compareTree(job("ready", policy, ""))
		c.compareTree(job("ready", policy, leaf, job("free", "ignore"), job("running", "ignore")))
		c.compareTree(job("free", "ignore", job("ready", policy, leaf, job("below", "ignore"), job("running", "ignore"))))
		c.compareTree(`{"kind": "a", "delay": 5, "children": [` + job("ready", policy) + "," + job("waiting", "skip") + `]}`)
	}
	assert.ElementsMatch(t, []string{"inserted", "duplicate", "replaced", "held"}, slices.Collect(maps.Keys(c.outcomes)))
}

// option is an argument of insert_job, and the same value in a document.
type option struct{ sql, json string }

func options() map[string][]option {
	same := func(cast string, texts ...string) (out []option) {
		for _, text := range texts {
			out = append(out, option{"'" + text + "'" + cast, text})
		}
		return out
	}
	texts := func(values ...string) (out []option) {
		for i, value := range quoted(values...) {
			out = append(out, option{"'" + values[i] + "'", value})
		}
		return out
	}
	name := texts("a", "b", `é "\<`, "x\ty", "", "\u3000", strings.Repeat("é", 65), strings.Repeat("x", 513))
	number := same("", "1", "7", "0", "-1", "10001", "40000", "1000001")
	interval := []option{
		{"'90 s'", "90"},
		{"'1 day 00:00:00.0005'", `"24h500us"`},
		{"'0'", "0"},
		{"'-1 s'", "-1"},
		{"'3650 days'", `"3650d"`},
		{"'3651 days'", `"3651d"`},
		{"'1 month'", `"1 month"`},
		{"'1 year'", `"1y"`},
		{"'1 day -1 hour'", `"23h"`},
	}
	array := []option{
		{"ARRAY['b', 'é,\"']", `["b", "é,\""]`},
		{"'{}'", "[]"},
		{"'[5:5]={a}'", `["a"]`},
		{"'{a,NULL}'", `["a", null]`},
		{"'{{a}}'", `[["a"]]`},
	}
	return map[string][]option{
		"kind": append(texts("coppice.signal"), name...), "queue": name, "group": name, "limit": name, "subject": name, "origin": name,
		"args":      same("", fields()["args"].usual...),
		"dedup_key": append(texts("ready", "running", "limited"), name...), "on_duplicate": texts("replace", "skip", "ignore", "", "x"),
		"on_dead": texts("fail", "x"), "on_lost": texts("dead_letter", "x"),
		"priority": number, "max_running": number, "max_attempts": number, "tolerate": number, "tolerate_ratio": same("", "0.1", "2"),
		"delay": interval, "timeout": interval, "max_age": interval, "deadline": interval, "open": interval, "keep_for": interval,
		"run_at":  texts("2100-01-31 15:04:05.123456+05:30", "2001-01-01 00:00Z", "infinity", "10000-01-01 00:00Z"),
		"backoff": same("", `{"base": "2s", "jitter": 0.5}`, `{"factor": 0.5}`), "wait_for": same("", `{"name": "ok"}`),
		"tags": array, "expect": array, "meta": same("", `{"b": "<", "a": null}`, `{"a": 1}`, "[]"),
	}
}

func (c comparer) compareJob(chosen map[string]option) {
	c.T.Helper()
	chosen["kind"] = cmp.Or(chosen["kind"], option{"'a'", `"a"`})
	var arguments, members []string
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		arguments = append(arguments, fmt.Sprintf("%q => %s", name, chosen[name].sql))
		members = append(members, fmt.Sprintf("%q: %s", name, chosen[name].json))
	}
	c.compare("{"+strings.Join(members, ", ")+"}", "coppice.insert_job("+strings.Join(arguments, ", ")+")")
}

func TestInsertJobTreatsItsOptionsAsGoDoes(t *testing.T) {
	t.Parallel()
	c, r, all := withHolders(t), seeded(t), options()
	order := slices.Sorted(maps.Keys(all))
	if !testspeed.Short(t) {
		for _, name := range order {
			for _, value := range all[name] {
				c.compareJob(map[string]option{name: value})
			}
		}
	}
	c.compareJob(map[string]option{"kind": all["kind"][0], "wait_for": all["wait_for"][0]})
	common := list("args | queue | priority | delay | run_at | group | limit | max_attempts | dedup_key | dedup_key | on_duplicate | tags")
	for i := range storetest.Rounds(t, 200) {
		from := [][]string{order, common}[i%2]
		chosen, members := map[string]option{}, map[string]json.RawMessage{"kind": []byte(`"a"`)}
		for range 8 {
			name := from[r.IntN(len(from))]
			value := all[name][r.IntN(len(all[name]))]
			with := maps.Clone(members)
			with[name] = []byte(value.json)
			document, err := json.Marshal(with)
			require.NoError(t, err)
			if _, err := plan(string(document)); err == nil {
				chosen[name], members = value, with
			}
		}
		c.compareJob(chosen)
	}
}

// A new field of the document needs a migration that teaches it to insert_tree (docs/internals/sql-inserts.md).
func TestSQLKnowsEveryFieldOfTheDocument(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	namesOf := func(typ reflect.Type) (names []string) {
		for f := range typ.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
				names = append(names, name)
			}
		}
		return names
	}
	for document, typ := range map[string]reflect.Type{
		`{"?": 1}`:                            reflect.TypeFor[treedoc.Job](),
		`{"kind": "a", "backoff": {"?": 1}}`:  reflect.TypeFor[treedoc.Backoff](),
		`{"kind": "a", "wait_for": {"?": 1}}`: reflect.TypeFor[treedoc.WaitFor](),
	} {
		_, err := k.DB.Pool.Exec(t.Context(), `SELECT coppice.insert_tree($1)`, document)
		_, known, _ := strings.Cut(refusalOf(t, err).Message, "expected one of ")
		assert.ElementsMatch(t, namesOf(typ), strings.Split(known, ", "), typ.Name())
	}
	assert.ElementsMatch(t, namesOf(reflect.TypeFor[treedoc.Job]()), slices.Collect(maps.Keys(fields())), "the generator needs its values")

	parameters := k.QueryText(`SELECT array_to_string(proargnames, ' ') FROM pg_proc WHERE oid = 'coppice.insert_job'::regproc`)
	assert.Equal(t, "kind args queue priority delay run_at group limit max_running max_attempts timeout max_age backoff on_lost dedup_key "+
		"on_duplicate on_dead tolerate tolerate_ratio deadline open subject origin wait_for expect tags meta keep_for options notify",
		parameters, "the signature never changes")
}

func refusalOf(t *testing.T, err error) *pgconn.PgError {
	t.Helper()
	var refusal *pgconn.PgError
	require.ErrorAs(t, err, &refusal)
	return refusal
}
