package consolebench_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/tests/consolebench"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// bench is a loaded database and the API that serves it.
type bench struct {
	rows, pairs int
	measuring   bool // false: the run only checks the benchmark
	temporary   bool
	url         string
	random      *rand.Rand
	store       *store.Store
	server      *httptest.Server
	cookies     []*http.Cookie    // of a browser's session
	names       *strings.Replacer // fills in the ids in a request
}

// newBench serves a database, which it loads if the given table is empty.
func newBench(t *testing.T, table string, load func(context.Context, *pgxpool.Pool, int) error) *bench {
	t.Helper()
	b := &bench{rows: consolebench.MinRows, pairs: 1, url: os.Getenv("COPPICE_CONSOLE_DATABASE")}
	b.random = rand.New(rand.NewPCG(1, 1))
	if rows := os.Getenv("COPPICE_CONSOLE_ROWS"); rows != "" {
		b.measuring, b.rows, b.pairs = true, number(t, rows), number(t, cmp.Or(os.Getenv("COPPICE_CONSOLE_PAIRS"), "4"))
	}
	if b.temporary = b.url == ""; b.temporary {
		b.url = testdb.New(t).URL
	}
	b.store = b.connect(t)
	if b.queryInt(t, `SELECT count(*) FROM (SELECT FROM coppice.`+table+` LIMIT 1) d`) == 0 {
		require.NoError(t, load(t.Context(), b.store.Pool(), b.rows))
	}
	b.serve(t)
	return b
}

func TestConsoleAtScale(t *testing.T) {
	testspeed.Long(t)
	b := newBench(t, "dead_jobs", consolebench.Load)
	b.findNames(t)
	t.Run("pages", func(t *testing.T) { b.timePages(t, pages()) })
	t.Run("consoles alone", b.timeConsoles)
	t.Run("statistics alone", b.timeStatistics)
	t.Run("drain with consoles", b.compareConsoles)
	t.Run("drain with statistics", b.compareStatistics)
	if b.temporary {
		report, err := b.store.Check(t.Context(), store.CheckOptions{})
		require.NoError(t, err)
		require.True(t, report.OK(), report.String())
	}
}

func number(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(text)
	require.NoError(t, err)
	require.Positive(t, n)
	return n
}

// connect returns a store with a pool of its own.
func (b *bench) connect(t *testing.T) *store.Store {
	t.Helper()
	config, err := pgxpool.ParseConfig(b.url)
	require.NoError(t, err)
	config.MaxConns = 8
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	st, err := store.New(pool, "coppice")
	require.NoError(t, err)
	return st
}

func (b *bench) queryInt(t *testing.T, sql string) (n int64) {
	t.Helper()
	require.NoError(t, b.store.Pool().QueryRow(t.Context(), sql).Scan(&n))
	return n
}

// serve starts the API, and signs in as a browser does, so that every request pays for its authentication.
func (b *bench) serve(t *testing.T) {
	t.Helper()
	st := b.connect(t)
	tokens := api.NewTokens(st)
	_, token, err := tokens.Create(t.Context(), store.By{Actor: "bench"}, api.Identity{Actor: "bench", Role: api.RoleOperator}, 0)
	require.NoError(t, err)
	handler, err := api.New(api.Config{Store: st, Authenticator: tokens, Context: t.Context()})
	require.NoError(t, err)
	b.server = httptest.NewServer(handler)
	t.Cleanup(b.server.Close)
	b.server.Client().Transport.(*http.Transport).MaxIdleConnsPerHost = 4 * consoles
	b.names = strings.NewReplacer()
	signIn := b.request(t, "/session ")
	signIn.Header.Set("Authorization", "Bearer "+token)
	header, _, err := b.send(signIn)
	require.NoError(t, err)
	b.cookies = (&http.Response{Header: header}).Cookies()
}

// findNames looks up the ids that requests refer to, and runs a bulk retry unless there is one.
func (b *bench) findNames(t *testing.T) {
	t.Helper()
	if b.queryInt(t, `SELECT count(*) FROM coppice.bulks`) == 0 {
		filter := deadletter.DeadFilter{Queue: "billing", Text: "index out of range"}
		operation, err := bulk.Start(t.Context(), pgdb.Of(b.store), bulk.Spec{Kind: dlq.BulkRetry, Filter: filter}, store.By{Actor: "bench"})
		require.NoError(t, err)
		for b.queryInt(t, `SELECT count(*) FROM coppice.bulks WHERE finished_at IS NULL`) > 0 {
			_, err := bulk.Step(t.Context(), pgdb.Of(b.store), operation.ID)
			require.NoError(t, err)
		}
	}
	_, body, err := b.send(b.request(t, "/dead-letters/causes"))
	require.NoError(t, err)
	var list view.DeadCauses
	require.NoError(t, json.Unmarshal(body, &list))
	var varied, variant string
	for _, c := range list.Causes {
		if varied == "" && strings.Contains(c.Error, "billing address") {
			varied = c.ID
		}
		if strings.HasPrefix(c.Error, "payout") {
			require.NotEmpty(t, c.Varies, "a minority of 1% is hidden")
			variant = c.Varies[0].Variants[1].ID
		}
	}
	require.NotEmpty(t, varied, string(body))
	root := int(consolebench.LargeTree(b.rows))
	b.names = strings.NewReplacer("{cause}", list.Causes[0].ID, "{varied}", varied, "{variant}", variant, "{tree}", fmt.Sprint(root),
		"{dead}", fmt.Sprint(root+b.rows/40), "{ready}", fmt.Sprint(root+b.rows/10-1), "{middle}", fmt.Sprint(b.rows/20),
		"{end}", fmt.Sprint(b.rows/10-100), "{old}", "250", "{bulk}", fmt.Sprint(b.queryInt(t, `SELECT min(id) FROM coppice.bulks`)))
}

// request builds a GET of a path below /api/v1, or a POST if a space and a body follow the path.
func (b *bench) request(t *testing.T, text string) *http.Request {
	t.Helper()
	path, body, post := strings.Cut(b.names.Replace(text), " ")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, b.server.URL+"/api/v1"+path, strings.NewReader(body))
	require.NoError(t, err)
	if post {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/json")
	}
	for _, cookie := range b.cookies {
		r.AddCookie(cookie)
	}
	return r
}

func (b *bench) send(r *http.Request) (http.Header, []byte, error) {
	response, err := b.server.Client().Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s: %s", r.URL.RequestURI(), response.Status, body)
	}
	return response.Header, body, err
}
