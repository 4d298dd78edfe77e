package storetest

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Sampled says whether to try one of the many interleavings: one in n, the same ones each time unless a seed is part of what it is given, or all
// with COPPICE_INTERLEAVE=all.
func Sampled(n int, of ...any) bool {
	if os.Getenv("COPPICE_INTERLEAVE") == "all" {
		return true
	}
	h := fnv.New32a()
	fmt.Fprint(h, of...)
	return h.Sum32()%uint32(n) == 0
}

// IsNilOrLostRace says whether an error only says that others were first.
func IsNilOrLostRace(err error) bool {
	var gone *store.NotLiveError
	var has *store.HasChildrenError
	var closed *store.NotOpenError
	return err == nil || errors.As(err, &gone) || errors.As(err, &has) || errors.As(err, &closed)
}

// Interruptible makes the transactions of the session "first" wait, once, after their n-th change to jobs, for whoever
// holds the advisory lock: in the middle, with everything locked that they have locked by then.
func (k *Fixture) Interruptible() {
	k.T.Helper()
	k.Exec(`CREATE SEQUENCE changes;
		CREATE TABLE interrupt AS SELECT 0::bigint AS at;
		CREATE FUNCTION interrupt() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_setting('application_name') = 'first' AND nextval('changes') = (SELECT at FROM interrupt) THEN
				PERFORM pg_advisory_xact_lock(42);
			END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER interrupt AFTER INSERT OR UPDATE OR DELETE ON coppice.jobs FOR EACH STATEMENT EXECUTE FUNCTION interrupt()`)
}

// InterruptAt says after which of its changes the first session is to wait.
func (k *Fixture) InterruptAt(n int) {
	k.T.Helper()
	k.Exec(`SELECT setval('changes', 1, false)`)
	k.Exec(`UPDATE interrupt SET at = $1`, n)
}

// Session is a store with a connection of its own, under a name.
func (k *Fixture) Session(name string) *store.Store {
	k.T.Helper()
	config, err := pgxpool.ParseConfig(k.DB.URL)
	require.NoError(k.T, err)
	config.ConnConfig.RuntimeParams["application_name"] = name
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	k.T.Cleanup(pool.Close)
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	return s
}

// IsBlocked says whether a session waits for a lock, of the kind or of any.
func (k *Fixture) IsBlocked(name, kind string) bool {
	return k.QueryInt(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = $1
		AND wait_event_type = 'Lock' AND ($2 = '' OR wait_event = $2)`, name, kind) > 0
}

// WaitDoneOr waits for a move to end or for what it is about to do; it answers whether it ended.
func (k *Fixture) WaitDoneOr(done <-chan error, reached func() bool) (ended bool, err error) {
	k.T.Helper()
	deadline := time.After(Timeout)
	for {
		select {
		case err = <-done:
			return true, err
		case <-deadline:
			k.T.Fatal("neither ended nor blocked")
		case <-time.After(3 * time.Millisecond):
			if reached() {
				return false, nil
			}
		}
	}
}

// SeedOf is the seed by which a test samples pairs: that of the environment, or a new one.
func SeedOf(t *testing.T) string {
	t.Helper()
	seed := cmp.Or(os.Getenv(testdb.SeedEnv), fmt.Sprint(rand.Uint32()))
	t.Logf("%s=%s tries the same pairs again", testdb.SeedEnv, seed)
	return seed
}

// Databases is on how many databases, side by side, a test tries its pairs. More take longer: each connection to each plans every statement anew.
const Databases = 2

// PairsOn lists the pairs of two sets that are tried on database n, those with the same first one behind another.
func PairsOn[T any](n int, firsts, seconds map[string]T) (pairs [][2]string) {
	for i, first := range slices.Sorted(maps.Keys(firsts)) {
		for _, second := range slices.Sorted(maps.Keys(seconds)) {
			if i%Databases == n {
				pairs = append(pairs, [2]string{first, second})
			}
		}
	}
	return pairs
}

// Concurrently calls f for 0 to n-1, each from a goroutine of its own, all released at one moment.
func Concurrently(t testing.TB, n int, f func(i int) error) {
	t.Helper()
	var ready sync.WaitGroup
	release := make(chan struct{})
	var group errgroup.Group
	ready.Add(n)
	for i := range n {
		group.Go(func() error {
			ready.Done()
			<-release
			return f(i)
		})
	}
	ready.Wait()
	close(release)
	require.NoError(t, group.Wait())
}

// ParentsOfTwo are n parents of two children.
func ParentsOfTwo(n int, options ...tree.Option) []*tree.Node {
	nodes := make([]*tree.Node, n)
	for i := range nodes {
		nodes[i] = tree.New(Task{}, options...).Add(tree.New(Task{}), tree.New(Task{}))
	}
	return nodes
}
