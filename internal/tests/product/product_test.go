package product

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/testdata/inprocess"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const (
	// scenariosEnv names the variable with the number of scenarios, which have consecutive seeds.
	scenariosEnv = "COPPICE_SCENARIOS"
	// thoroughScenarios is the length of a search from which every action and event must occur.
	thoroughScenarios = 100
	// maxExtraScenarios bounds the search for events that have not yet occurred.
	maxExtraScenarios = 2_000
	// scenariosPerSystem share their schemas, because a new one costs more than a scenario.
	scenariosPerSystem = 100
	// seedsPerVariant consecutive seeds have the same variant, so that a short run needs only one or two schemas.
	seedsPerVariant = 8
	maxFailures     = 50
)

// asCommandEnv names the variable that makes the test binary act as the coppice command, which saves building one.
const asCommandEnv = "COPPICE_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommandEnv) != "" {
		inprocess.Main()
	}
	testdb.MainWithFewPartitions(m)
}

func TestFeaturesWorkTogether(t *testing.T) {
	search{short: 1, usual: seedsPerVariant}.inTestKit(t, (*scenario).combineFeatures)
}

// search runs the scenarios of consecutive seeds.
type search struct {
	short, usual uint64 // the numbers of scenarios with and without -short
}

// inTestKit runs scenarios on systems in the test kit.
func (c search) inTestKit(t *testing.T, body func(*scenario)) {
	t.Helper()
	db := testdb.New(t)
	c.start(t, scenariosPerSystem, func() func(*trial) {
		systems := map[variant]*system{}
		return func(tr *trial) {
			n := tr.seed / seedsPerVariant
			v := variant{encrypted: n%2 == 0, batched: n%4 >= 2}
			if systems[v] == nil {
				systems[v] = newSystem(tr.t, db.URL, v)
			}
			s := &scenario{system: systems[v], trial: tr, plans: map[string]*plan{}}
			s.run(body)
		}
	})
	db.AssertNoDeadlocks(t)
}

// start runs the seeds in subtests of up to groupSize. newGroup returns the function that runs the trials of one subtest.
func (c search) start(t *testing.T, groupSize uint64, newGroup func() func(*trial)) {
	t.Helper()
	count := c.usual
	if testspeed.Short(t) {
		count = c.short
	}
	first, count := fromEnv(t, testdb.SeedEnv, uint64(rand.Uint32())), fromEnv(t, scenariosEnv, count)
	events := coverage{}
	seed, failures := first, 0
	// Running on until every event has occurred keeps the check of coverage independent of the first seed.
	incomplete := func() bool { return count >= thoroughScenarios && !t.Failed() && len(events.missing()) > 0 }
	more := func() bool {
		return failures < maxFailures && (seed < first+count || incomplete() && seed < first+count+maxExtraScenarios)
	}
	for test := t; more(); {
		from := seed
		passed := t.Run(fmt.Sprint("from seed ", from), func(t *testing.T) {
			body := newGroup()
			for more() && seed < from+groupSize {
				tr := &trial{t: t, seed: seed, rand: rand.New(rand.NewPCG(seed, 0)), events: events}
				seed++ // first, because a failure does not return
				tr.report(test, body)
			}
		})
		require.NotEqual(t, from, seed, "no scenario ran")
		if !passed {
			failures++
		}
	}
	t.Logf("seeds %d to %d: %v", first, seed-1, events)
	require.False(t, incomplete(), "these never occurred: %q", events.missing())
}

func fromEnv(t *testing.T, name string, fallback uint64) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(name), fmt.Sprint(fallback)), 10, 63)
	require.NoError(t, err, name)
	return n
}

// coverage counts how often each action took effect, and each of the features' events occurred.
type coverage map[string]int

func (c coverage) expect(event string) { c[event] += 0 }

func (c coverage) missing() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(event string) bool { return c[event] > 0 })
}
