package dlq_test

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// letter is a job of the model: dead, live or purged. It has the fields that a filter can select.
type letter struct {
	ID, RootID, ParentID tree.ID
	Place                string

	Queue, Kind string
	Reason      tree.Reason
	Fingerprint string
	Error       string
	Args        string
	Tags        []string
	FailedAt    time.Time
	Attempt     int
	Kept        bool
}

// model holds a few trees with dead letters in memory, and answers every query by brute force.
type model struct {
	*fixture
	jobs map[tree.ID]*letter
}

const (
	isDead = "dead_jobs"
	isLive = "jobs"
	isGone = ""
)

// drawTime draws one of a few times, so that ties are common.
func drawTime(t *rapid.T, name string) time.Time {
	return time.Date(2026, 1, 1, 0, 0, 0, 1000*rapid.IntRange(0, 3).Draw(t, name), time.UTC)
}

// drawText draws characters that are special to a filter, LIKE, a regular expression or a locale.
func drawText(t *rapid.T, name string, maxLen int) string {
	parts := []string{
		"%", "_", `\`, ".", "*", "a", "A", "ä", "Ä", "k", "\u212A", "s", "ſ", "ß", "ẞ",
		"σ", "ς", "Σ", "i", "İ", "ı", "木", "e\u0301", " ",
	}
	return strings.Join(rapid.SliceOfN(rapid.SampledFrom(parts), 0, maxLen).Draw(t, name), "")
}

// drawJSON draws from few keys and values, so that one document often contains another.
func drawJSON(t *rapid.T, depth int) any {
	switch kind := rapid.IntRange(0, 5).Draw(t, "json"); {
	case kind <= 1 && depth > 0:
		out := map[string]any{}
		for _, key := range rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b"}), 0, 2).Draw(t, "keys") {
			out[key] = drawJSON(t, depth-1)
		}
		return out
	case kind <= 3 && depth > 0:
		out := make([]any, rapid.IntRange(0, 2).Draw(t, "elements"))
		for i := range out {
			out[i] = drawJSON(t, depth-1)
		}
		return out
	}
	return rapid.SampledFrom([]any{nil, true, 1.0, 2.5, "1", "a"}).Draw(t, "scalar")
}

// contains is PostgreSQL's jsonb @> for decoded values. Only a top-level array can contain a scalar.
func contains(all, part any, topLevel bool) bool {
	switch all := all.(type) {
	case map[string]any:
		some, is := part.(map[string]any)
		for key, value := range some {
			has, there := all[key]
			is = is && there && contains(has, value, false)
		}
		return is
	case []any:
		some, is := part.([]any)
		if !is {
			_, object := part.(map[string]any)
			return topLevel && !object && slices.Contains(all, part)
		}
		return !slices.ContainsFunc(some, func(one any) bool {
			return !slices.ContainsFunc(all, func(has any) bool { return contains(has, one, false) })
		})
	}
	return reflect.DeepEqual(all, part)
}

// matches evaluates each field of a filter separately.
func (l *letter) matches(f dlq.Filter) bool {
	var all, part any
	_ = json.Unmarshal([]byte(l.Args), &all)
	_ = json.Unmarshal(f.Args, &part)
	return (f.IDs == nil || slices.Contains(f.IDs, l.ID)) &&
		(f.Queue == "" || f.Queue == l.Queue) && (f.Kind == "" || f.Kind == l.Kind) && (f.Reason == "" || f.Reason == l.Reason) &&
		(f.RootID == 0 || f.RootID == l.RootID) && (f.ParentID == 0 || f.ParentID == l.ParentID) && (!f.RootsOnly || l.ParentID == 0) &&
		(f.Fingerprint == "" || f.Fingerprint == l.Fingerprint) && (f.Text == "" || containsFold(l.Error, f.Text)) &&
		(f.Args == nil || contains(all, part, true)) &&
		!slices.ContainsFunc(f.Tags, func(tag string) bool { return !slices.Contains(l.Tags, tag) }) &&
		(f.FailedAfter.IsZero() || !l.FailedAt.Before(f.FailedAfter)) && (f.FailedBefore.IsZero() || l.FailedAt.Before(f.FailedBefore)) &&
		l.Attempt >= f.MinAttempts && (f.MaxAttempts == 0 || l.Attempt <= f.MaxAttempts) && (f.Kept == nil || *f.Kept == l.Kept)
}

// matching returns the dead letters that match f, oldest first.
func (m *model) matching(f dlq.Filter) (out []*letter) {
	for _, l := range m.jobs {
		if l.Place == isDead && l.matches(f) {
			out = append(out, l)
		}
	}
	slices.SortFunc(out, func(a, b *letter) int { return cmp.Or(a.FailedAt.Compare(b.FailedAt), cmp.Compare(a.ID, b.ID)) })
	return out
}

func idsOf(letters []*letter) (ids []tree.ID) {
	for _, l := range letters {
		ids = append(ids, l.ID)
	}
	return ids
}

// populate draws the jobs and inserts them with consistent counters.
func (m *model) populate(t *rapid.T) {
	m.jobs = map[tree.ID]*letter{}
	n := tree.ID(rapid.IntRange(0, 12).Draw(t, "jobs"))
	children := map[tree.ID]map[string]int{}
	for id := tree.ID(1); id <= n; id++ {
		l := &letter{
			ID: id, RootID: id, ParentID: max(0, tree.ID(rapid.Int64Range(-3, int64(id-1)).Draw(t, "parent"))),
			Place:       rapid.SampledFrom([]string{isDead, isDead, isDead, isDead, isLive, isGone}).Draw(t, "place"),
			Queue:       rapid.SampledFrom([]string{"q", "Q", "mail"}).Draw(t, "queue"),
			Kind:        rapid.SampledFrom([]string{"k", "k_"}).Draw(t, "kind"),
			Reason:      rapid.SampledFrom([]tree.Reason{tree.ReasonFatal, tree.ReasonLost}).Draw(t, "reason"),
			Fingerprint: rapid.SampledFrom([]string{"", "f", "g"}).Draw(t, "fingerprint"), Error: drawText(t, "error", 5),
			Tags:     rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "%"}), 0, 3).Draw(t, "tags"),
			FailedAt: drawTime(t, "died"), Attempt: rapid.IntRange(0, 3).Draw(t, "attempt"),
			Kept: rapid.IntRange(0, 3).Draw(t, "kept") == 0,
		}
		args, err := json.Marshal(drawJSON(t, 2))
		require.NoError(t, err)
		l.Args = string(args)
		if parent := m.jobs[l.ParentID]; parent != nil {
			l.RootID = parent.RootID
			if parent.Place == isGone && l.Place == isLive {
				l.Place = isDead // a live job always has its parent
			}
		}
		m.jobs[id] = l
		if children[l.ParentID] == nil {
			children[l.ParentID] = map[string]int{}
		}
		children[l.ParentID][l.Place]++
	}
	batch := &pgx.Batch{}
	batch.Queue(`DELETE FROM coppice.jobs`)
	batch.Queue(`DELETE FROM coppice.dead_jobs`)
	batch.Queue(`DELETE FROM coppice.keeps`)
	for _, l := range m.jobs {
		dead, live, state := children[l.ID][isDead], children[l.ID][isLive], tree.Ready
		round := min(len(children[l.ID]), 1) // a job that has ever had children is a finalizer
		if dead+live > 0 {
			state = tree.Waiting
		}
		switch l.Place {
		case isLive:
			batch.Queue(`INSERT INTO coppice.jobs (id, root_id, parent_id, state, kind, queue, args, round, pending, dead, stalled_at)
				VALUES ($1, $2, nullif($3::bigint, 0), $4, $5, $6, $7::text::json, $10, $8, $9, CASE WHEN $9 > 0 THEN now() END)`,
				l.ID, l.RootID, l.ParentID, state, l.Kind, l.Queue, l.Args, live, dead, round)
		case isDead:
			batch.Queue(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, args, round, pending, dead,
					reason, fingerprint, error, tags, failed_at, attempt, kept)
				VALUES ($1, $2, nullif($3::bigint, 0), 'dead', $4, $5, $6::text::json, $16, $7, $8,
					$9, $10, nullif($11, ''), $12, $13, $14, $15)`,
				l.ID, l.RootID, l.ParentID, l.Kind, l.Queue, l.Args, live, dead,
				l.Reason, l.Fingerprint, l.Error, l.Tags, l.FailedAt, l.Attempt, l.Kept, round)
		}
	}
	require.NoError(t, m.db.Pool.SendBatch(m.t.Context(), batch).Close())
	if rapid.Bool().Draw(t, "fold") {
		_, err := deadletter.FoldTallies(m.t.Context(), pgdb.Of(m.store))
		require.NoError(t, err)
	}
}

// drawFilter draws a filter with up to three fields.
func drawFilter(t *rapid.T) (f dlq.Filter) {
	id := func(name string) tree.ID { return tree.ID(rapid.IntRange(1, 13).Draw(t, name)) }
	fields := []func(){
		func() { f.Queue = rapid.SampledFrom([]string{"q", "Q", "mail"}).Draw(t, "of queue") },
		func() { f.Kind = rapid.SampledFrom([]string{"k", "k_", "K"}).Draw(t, "of kind") },
		func() {
			f.Reason = rapid.SampledFrom([]tree.Reason{tree.ReasonFatal, tree.ReasonLost}).Draw(t, "of reason")
		},
		func() { f.RootID = id("of tree") },
		func() { f.ParentID = id("of parent") },
		func() { f.RootsOnly = true },
		func() { f.Fingerprint = rapid.SampledFrom([]string{"f", "g"}).Draw(t, "of fingerprint") },
		func() { f.Text = drawText(t, "text", 2) },
		func() { f.Args, _ = json.Marshal(drawJSON(t, 2)) },
		func() { f.Tags = rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "%"}), 0, 2).Draw(t, "of tags") },
		func() { f.FailedAfter = drawTime(t, "after") },
		func() { f.FailedBefore = drawTime(t, "before") },
		func() { f.MinAttempts = rapid.IntRange(0, 3).Draw(t, "min attempts") },
		func() { f.MaxAttempts = rapid.IntRange(0, 3).Draw(t, "max attempts") },
		func() { f.Kept = new(rapid.Bool().Draw(t, "of kept")) },
		func() {
			f.IDs = []tree.ID{}
			for range rapid.IntRange(0, 6).Draw(t, "ids") {
				f.IDs = append(f.IDs, id("id"))
			}
		},
	}
	for range rapid.IntRange(0, 3).Draw(t, "fields") {
		rapid.SampledFrom(fields).Draw(t, "field")()
	}
	return f
}

// requireList reads all pages, of a few entries each.
func (m *model) requireList(t *rapid.T, f dlq.Filter, want []tree.ID) {
	page := dlq.Page{Limit: rapid.IntRange(1, 5).Draw(t, "limit"), OldestFirst: rapid.Bool().Draw(t, "oldest")}
	if !page.OldestFirst {
		want = slices.Clone(want)
		slices.Reverse(want)
	}
	var got []tree.ID
	for {
		entries, next, err := m.List(m.t.Context(), f, page)
		require.NoError(t, err)
		for _, e := range entries {
			got = append(got, e.ID)
		}
		if next == "" {
			break
		}
		require.Len(t, entries, page.Limit)
		require.LessOrEqual(t, len(got), len(want))
		page.Cursor = next
	}
	require.Equal(t, want, got)
}

func (m *model) requireGroups(t *rapid.T, f dlq.Filter, want []*letter) {
	n, err := m.Count(m.t.Context(), f)
	require.NoError(t, err)
	require.EqualValues(t, len(want), n)
	type key struct {
		queue, kind string
		reason      tree.Reason
		fingerprint string
	}
	of := map[key][]*letter{}
	for _, l := range want {
		k := key{l.Queue, l.Kind, l.Reason, l.Fingerprint}
		of[k] = append(of[k], l)
	}
	groups, more, err := m.Groups(m.t.Context(), f)
	require.NoError(t, err)
	require.False(t, more)
	require.Len(t, groups, len(of))
	require.True(t, slices.IsSortedFunc(groups, func(a, b dlqtype.Group) int { return cmp.Compare(b.Count, a.Count) }))
	for _, g := range groups {
		members := of[key{g.Queue, g.Kind, g.Reason, g.Fingerprint}]
		require.EqualValues(t, len(members), g.Count)
		require.True(t, g.First.Equal(members[0].FailedAt) && g.Last.Equal(members[len(members)-1].FailedAt))
		require.Contains(t, idsOf(members), g.Sample)
		require.Equal(t, m.jobs[g.Sample].Error, g.Error)
	}
}

// missingAncestor returns the purged ancestor of a dead letter, or zero if the dead letter can be restored.
func (m *model) missingAncestor(l *letter) tree.ID {
	for l.Place == isDead && l.ParentID != 0 {
		if l = m.jobs[l.ParentID]; l.Place == isGone {
			return l.ID
		}
	}
	return 0
}

// retry predicts the result of retrying entries, and which jobs are restored.
func (m *model) retry(entries []*letter) (out dlq.Retried, restored map[tree.ID]bool) {
	trees := map[tree.ID]bool{}
	for _, l := range entries {
		if gone := m.missingAncestor(l); gone != 0 {
			out.Refused = append(out.Refused, dlq.Refusal{ID: l.ID, Because: dlq.RefusedGone, Ancestor: gone})
		} else {
			trees[l.RootID] = true
		}
	}
	restored = map[tree.ID]bool{}
	for _, l := range m.jobs {
		if l.Place == isDead && trees[l.RootID] && m.missingAncestor(l) == 0 {
			restored[l.ID] = true
		}
	}
	out.Entries, out.Trees, out.Jobs = len(trees), len(trees), len(restored)
	return out, restored
}

func requireRetried(t *rapid.T, want dlq.Retried, got *dlq.Retried) {
	require.Equal(t, [3]int{want.Entries, want.Trees, want.Jobs}, [3]int{got.Entries, got.Trees, got.Jobs})
	require.ElementsMatch(t, want.Refused, got.Refused)
}

// act applies a random operation to all matches, and checks that the other dead letters remain.
func (m *model) act(t *rapid.T, f dlq.Filter) {
	ctx, want := m.t.Context(), m.matching(f)
	f.All = true
	retried, restored := m.retry(want)
	plan, matched, err := m.PlanMatching(ctx, dlq.Options{}, f)
	require.NoError(t, err)
	require.EqualValues(t, len(want), matched)
	requireRetried(t, retried, &plan.Retried)

	left := map[tree.ID]bool{}
	for _, l := range m.matching(dlq.Filter{}) {
		left[l.ID] = true
	}
	unkept := 0
	deleted := map[tree.ID]bool{}
	for _, l := range want {
		if !l.Kept {
			unkept++
		}
		deleted[l.ID] = !slices.ContainsFunc(slices.Collect(maps.Values(m.jobs)), func(child *letter) bool {
			return child.ParentID == l.ID && child.Place == isLive
		})
	}
	removed := func(id tree.ID, _ bool) bool { return deleted[id] }
	switch act := rapid.SampledFrom([]string{"retry", "delete", "bulk retry", "bulk delete", "keep"}).Draw(t, "act"); act {
	case "retry":
		got, err := m.RetryMatching(ctx, testActor(), dlq.Options{}, f, nil)
		require.NoError(t, err)
		requireRetried(t, retried, got)
		removed = func(id tree.ID, _ bool) bool { return restored[id] }
	case "delete":
		_, err := m.DeleteMatching(ctx, testActor(), f, nil)
		require.NoError(t, err)
	case "keep":
		n, err := m.KeepMatching(ctx, testActor(), true, f, nil)
		require.NoError(t, err)
		require.Equal(t, unkept, n)
		removed = func(tree.ID, bool) bool { return false }
	default:
		spec := dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: f}
		if act == "bulk retry" {
			spec.Kind, removed = dlq.BulkRetry, func(id tree.ID, _ bool) bool { return restored[id] }
		}
		b, err := m.Start(ctx, testActor(), spec)
		require.NoError(t, err)
		require.EqualValues(t, len(want), b.Matched)
		b, err = m.Run(ctx, b.ID, nil)
		require.NoError(t, err)
		require.Equal(t, dlq.BulkDone, b.State)
	}
	maps.DeleteFunc(left, removed)
	ids, err := m.db.Pool.Query(ctx, `SELECT id FROM coppice.dead_jobs ORDER BY id`)
	require.NoError(t, err)
	remaining, err := pgx.CollectRows(ids, pgx.RowTo[tree.ID])
	require.NoError(t, err)
	require.ElementsMatch(t, slices.AppendSeq([]tree.ID{}, maps.Keys(left)), remaining)
}

// Lists, counts, groups, plans and changes must all interpret a filter in the same way.
func TestFiltersAgreeWithAnInMemoryModel(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	m := &model{fixture: newFixture(t)}
	rapid.Check(t, func(t *rapid.T) {
		m.populate(t)
		var f dlq.Filter
		for range 5 {
			f = drawFilter(t)
			want := m.matching(f)
			m.requireList(t, f, idsOf(want))
			m.requireGroups(t, f, want)
		}
		m.act(t, f)
	})
}
