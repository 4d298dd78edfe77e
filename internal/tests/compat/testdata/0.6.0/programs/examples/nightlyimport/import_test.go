package nightlyimport_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/nightlyimport"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// shop is the import of a copy of testdata, at noon.
type shop struct {
	*enginetest.Env
	folder string
}

func newShop(t *testing.T) *shop {
	t.Helper()
	folder, handlers := t.TempDir(), engine.NewRegistry()
	require.NoError(t, os.CopyFS(folder, os.DirFS("testdata")))
	importer := &nightlyimport.Importer{Logger: slog.New(slog.DiscardHandler)}
	require.NoError(t, importer.Register(handlers))
	env := enginetest.New(t, handlers, enginetest.Config{
		Schedules:     []schedule.Definition{importer.Schedule(folder, "")},
		SchedulesFrom: time.Date(2026, time.March, 2, 12, 0, 0, 0, time.UTC),
	})
	importer.Pool = env.Pool()
	require.NoError(t, importer.Prepare(t.Context()))
	return &shop{env, folder}
}

// nextDay lets a night pass, and returns its run.
func (s *shop) nextDay(t *testing.T) *enginetest.Job {
	t.Helper()
	before := len(s.Jobs(t))
	s.RunFor(t, 24*time.Hour)
	return s.Jobs(t).RequireCount(t, before+1, enginetest.OfKind("nightlyimport"))[before]
}

// approve approves a run, and returns it as it ended.
func (s *shop) approve(t *testing.T, run *enginetest.Job) *enginetest.Job {
	t.Helper()
	_, err := s.Client().SendSignal(t.Context(), run.ID, engine.Delivery{Name: "approve", Actor: "buyer"})
	require.NoError(t, err)
	s.Drain(t, run.ID)
	return s.Tree(t, run.ID)
}

func (s *shop) write(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(s.folder, name), []byte(text), 0o600))
}

func (s *shop) catalog(t *testing.T) (text string) {
	t.Helper()
	const query = `SELECT coalesce(string_agg(sku || '=' || cents, ' ' ORDER BY sku), '') FROM nightlyimport_products`
	require.NoError(t, s.Pool().QueryRow(t.Context(), query).Scan(&text))
	return text
}

const published = "A-100=3490 A-101=104900 B-7=1850 B-8=600"

func TestPricesArePublishedOnceAfterTheApproval(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	tel, err := telemetry.New(s.Client(), telemetry.Config{SkipGauges: true})
	require.NoError(t, err)
	s.write(t, "Notes.CSV", "call the supplier")
	s.write(t, "~$north.csv", "a lock file")
	s.Inject(t, enginetest.OfKind("nightlyimport.load", tree.Key("1")), enginetest.Interrupt(engine.ErrTimeout), enginetest.LoseWorker())
	s.Inject(t, enginetest.OfKind("nightlyimport.publish"), enginetest.DeliverTwice())

	run := s.nextDay(t)
	run.RequireShape(t, `
		nightlyimport waiting
		  nightlyimport.list completed result=["Notes.CSV", "north.csv", "south.csv"]
		  nightlyimport.summarize completed
		    nightlyimport.load dead reason=fatal
		    nightlyimport.load completed attempt=2
		    nightlyimport.load completed attempt=1
		  coppice.signal waiting key=approve`)
	loaded := nightlyimport.Loaded{Rows: 4, Skipped: 1, Problems: []string{
		"Notes.CSV: not a price list: its first row must name the columns sku, name and price",
		`north.csv: line 4: the price "ask" is not an amount such as 12.50`,
	}}
	require.Equal(t, nightlyimport.Summary{Files: 2, Unreadable: 1, New: 4, Loaded: loaded},
		enginetest.Result[nightlyimport.Summary](t, run.Children[1]))
	require.Empty(t, s.catalog(t))

	require.Equal(t, 4, enginetest.Result[int](t, s.approve(t, run)))
	require.Equal(t, published, s.catalog(t))
	page := httptest.NewRecorder()
	tel.MetricsHandler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	require.Regexp(t, `coppice_attempts_total\{kind="nightlyimport.load",outcome="completed",.*\} 2\n`, page.Body.String())
}

func TestARunThatIsNotApprovedChangesNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s := newShop(t)
	ignored := s.nextDay(t)
	rejected := s.nextDay(t)
	_, err := s.Client().SendSignal(t.Context(), rejected.ID, engine.Delivery{Name: "approve", Reject: true, Actor: "buyer"})
	require.NoError(t, err)
	s.write(t, "west.csv", "sku,name,price\nB-8,Whetstone,7")
	third := s.nextDay(t)
	require.Equal(t, tree.ReasonSignalTimeout, s.Tree(t, ignored.ID).Children[2].Reason)
	require.Equal(t, tree.ReasonRejected, s.Tree(t, rejected.ID).Children[2].Reason)
	require.Empty(t, s.catalog(t))

	require.Equal(t, 1, enginetest.Result[nightlyimport.Summary](t, third.Children[1]).Duplicates)
	s.approve(t, third)
	const latest = "A-100=3490 A-101=104900 B-7=1850 B-8=700"
	require.Equal(t, latest, s.catalog(t))

	_, err = dlq.New(s.Client().Store()).Retry(t.Context(), dlq.By{Actor: "buyer"}, dlq.Options{}, ignored.ID)
	require.NoError(t, err)
	require.Contains(t, s.approve(t, ignored).Error, "a later run was published")
	require.Equal(t, latest, s.catalog(t))
}

func TestAnEmptyFolderNeedsNoApproval(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	s := newShop(t)
	require.NoError(t, os.Remove(filepath.Join(s.folder, "north.csv")))
	require.NoError(t, os.Remove(filepath.Join(s.folder, "south.csv")))
	s.nextDay(t).RequireShape(t, "nightlyimport cancelled \n nightlyimport.list cancelled")
}
