package consolebench_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/tests/consolebench"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const (
	searchPage = 50
	// From targetRows, a search that has to read the whole day may take targetRatio times as long as the SQL.
	targetRows  = 10_000_000
	targetRatio = 2.0
)

// TestSearchAtScale times searches of yesterday's completed jobs through the API, in turns with SQL that gives the same answer.
func TestSearchAtScale(t *testing.T) {
	testspeed.Long(t)
	b := newBench(t, "history", consolebench.LoadHistory)
	today := time.Unix(b.queryInt(t, `SELECT extract(epoch FROM max(finished_at))::bigint FROM coppice.history`), 0).UTC()
	day := today.AddDate(0, 0, -1).Format(time.DateOnly)
	const from = ` FROM coppice.history WHERE `
	onDay := fmt.Sprintf(`state = 'completed' AND finished_at >= '%s 00:00Z' AND finished_at < '%s 00:00Z'`,
		day, today.Format(time.DateOnly))
	ofDay := from + onDay
	var kind, account string
	require.NoError(t, b.store.Pool().QueryRow(t.Context(),
		`SELECT kind, args ->> 'account'`+ofDay+` AND kind <> 'batch' LIMIT 1`).Scan(&kind, &account))
	ofKind, isKind := from+`kind = '`+kind+`' AND `+onDay, "kind="+kind // the SQL is fastest with the kind first
	t.Logf("%d jobs on %s, %d of the kind %s", b.queryInt(t, `SELECT count(*)`+ofDay), day, b.queryInt(t, `SELECT count(*)`+ofKind), kind)

	for _, c := range []struct {
		name, from string
		where      []string
		count      bool // by attempts
		hasTarget  bool
	}{
		{"one value", ofKind + ` AND args ->> 'account' = '` + account + `'`, []string{isKind, "args.account=" + account}, false, true},
		{"a number, no match", ofKind + ` AND (args ->> 'account')::numeric >= 50000`, []string{isKind, "args.account>=50000"}, false, true},
		{"a result, no match", ofKind + ` AND (result ->> 'rows')::numeric >= 10000`, []string{isKind, "result.rows>=10000"}, false, true},
		{"a substring", ofKind + ` AND args ->> 'path' ILIKE '%4711.csv%'`, []string{isKind, "args.path~4711.csv"}, false, true},
		{"a count", ofKind + ` AND (args ->> 'account')::numeric < 25000`, []string{isKind, "args.account<25000"}, true, true},
		{"the newest jobs match", ofKind, []string{isKind}, false, false}, // this measures the fixed cost of a request
		{"all kinds, no match", ofDay + ` AND args ->> 'account' = '50000'`, []string{"args.account=50000"}, false, false},
	} {
		query := url.Values{"where": append(c.where, "state=completed", "finished="+day)}
		// The SQL gets the better of two plans: backward through the index, or through the whole partition.
		list, limit := `SELECT id, root_id, queue, kind, finished_at, args`+c.from, ` DESC LIMIT `+strconv.Itoa(searchPage)
		search, statements := b.searchIDs, []string{list + ` ORDER BY id` + limit, list + ` ORDER BY id + 0` + limit}
		if c.count {
			search, statements = b.countByAttempts, []string{`SELECT count(*), attempt` + c.from + ` GROUP BY attempt ORDER BY 1`}
		}
		ours, sql := b.compareSearch(t, func() []int64 { return search(t, maps.Clone(query)) }, statements)
		ratio := float64(ours) / float64(sql)
		t.Logf("%-22s search %7.1f ms   SQL %7.1f ms   ratio %.2f", c.name, ours.Seconds()*1000, sql.Seconds()*1000, ratio)
		if c.hasTarget && b.rows >= targetRows {
			assert.LessOrEqual(t, ratio, targetRatio, c.name)
		}
	}
}

// compareSearch returns the median times of a search and of the fastest statement. The first round only fills the caches.
func (b *bench) compareSearch(t *testing.T, search func() []int64, statements []string) (ours, sql time.Duration) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), b.url)
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()
	_, err = conn.Exec(t.Context(), `SET jit = off; SET max_parallel_workers_per_gather = 2`)
	require.NoError(t, err)
	times := make([][]time.Duration, 1+len(statements))
	for range 1 + b.pairs {
		began := time.Now()
		got := search()
		times[0] = append(times[0], time.Since(began))
		for i, statement := range statements {
			began = time.Now()
			rows, _ := conn.Query(t.Context(), statement)
			want, err := pgx.AppendRows([]int64(nil), rows, func(row pgx.CollectableRow) (first int64, err error) {
				err = row.Scan(append([]any{&first}, make([]any, len(row.RawValues())-1)...)...)
				return first, err
			})
			times[1+i] = append(times[1+i], time.Since(began))
			require.NoError(t, err)
			require.Equal(t, want, got, statement)
		}
	}
	medians := make([]time.Duration, len(times))
	for i, all := range times {
		sorted := slices.Sorted(slices.Values(all[1:]))
		medians[i] = (sorted[(b.pairs-1)/2] + sorted[b.pairs/2]) / 2
	}
	return medians[0], slices.Min(medians[1:])
}

func (b *bench) getJSON(t *testing.T, path string, query url.Values, into any) {
	t.Helper()
	_, body, err := b.send(b.request(t, path+"?"+query.Encode()))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(body, into))
}

// searchIDs follows the cursor until the page is full, as the console does.
func (b *bench) searchIDs(t *testing.T, query url.Values) (ids []int64) {
	t.Helper()
	for {
		var page view.SearchResult
		query.Set("limit", strconv.Itoa(searchPage-len(ids)))
		b.getJSON(t, "/jobs/search", query, &page)
		for _, job := range page.Jobs {
			ids = append(ids, int64(job.ID))
		}
		if page.Next == 0 || len(ids) == searchPage {
			return ids
		}
		query.Set("cursor", page.Next.String())
	}
}

// countByAttempts adds up the parts of a count, and returns the sums in ascending order.
func (b *bench) countByAttempts(t *testing.T, query url.Values) []int64 {
	t.Helper()
	sums := map[string]int64{}
	query.Set("by", "attempts")
	for {
		var part view.FieldCounts
		b.getJSON(t, "/jobs/search/counts", query, &part)
		for _, c := range part.Counts {
			sums[c.Where] += c.Count
		}
		if part.Next == "" {
			return slices.Sorted(maps.Values(sums))
		}
		query.Set("cursor", part.Next)
	}
}
