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

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

// Rounds returns how often to run a race: n, or a tenth of that with -short. Use -count for more.
func Rounds(t testing.TB, n int) int {
	t.Helper()
	if testspeed.Short(t) {
		return n / 10
	}
	return n
}

// Concurrently calls f for 0 to n-1, each in its own goroutine, all released at the same moment.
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

// IsNilOrLostRace reports whether err is nil, or says only that a concurrent operation came first.
func IsNilOrLostRace(err error) bool {
	var notLive *store.NotLiveError
	var hasChildren *storetype.HasChildrenError
	var notOpen *storetype.NotOpenError
	return err == nil || errors.As(err, &notLive) || errors.As(err, &hasChildren) || errors.As(err, &notOpen)
}

// Interruptible installs a trigger that pauses the session "first" once, after the change to jobs that InterruptAt selects. The
// session waits for advisory lock 42 in the middle of its transaction, and keeps the locks that it has taken.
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

// InterruptAt makes the session "first" pause after its n-th change to jobs.
func (k *Fixture) InterruptAt(n int) {
	k.T.Helper()
	k.Exec(`SELECT setval('changes', 1, false)`)
	k.Exec(`UPDATE interrupt SET at = $1`, n)
}

// Sampled reports whether to try the interleaving that its arguments identify. It selects one in n, always the same ones unless an
// argument is a seed, or all of them with COPPICE_INTERLEAVE=all.
func Sampled(n int, of ...any) bool {
	if os.Getenv("COPPICE_INTERLEAVE") == "all" {
		return true
	}
	h := fnv.New32a()
	fmt.Fprint(h, of...)
	return h.Sum32()%uint32(n) == 0
}

// SeedOf returns and logs the seed for sampling: the one in the environment, or a random one.
func SeedOf(t *testing.T) string {
	t.Helper()
	seed := cmp.Or(os.Getenv(testdb.SeedEnv), fmt.Sprint(rand.Uint32()))
	t.Logf("%s=%s reproduces the sampled pairs", testdb.SeedEnv, seed)
	return seed
}

// Databases is the number of databases on which a test tries its pairs in parallel. More are slower, because each new connection
// plans every statement again.
const Databases = 2

// PairsOn returns the pairs of keys to try on database n, grouped by their first key.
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
