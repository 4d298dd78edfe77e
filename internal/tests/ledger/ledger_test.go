//go:build unix

package ledger

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func TestFixedSeedsUseEveryActionAndKeepTheProperties(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	command := commandUnderTest(t)
	seeds := []uint64{54, 2003, 7014}
	all := testspeed.All(t)
	if all {
		seeds = append(seeds, 11, 22, 25, 31, 41, 47, 58, 69, 106, 147, 1002, 1005, 1014, 1019, 1026, 2000, 2002, 2010)
	}
	used := make([][]string, len(seeds))
	for i, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			used[i] = checkSeed(t, command, seed)
		})
	}
	t.Cleanup(func() {
		isPartial := slices.ContainsFunc(used, func(names []string) bool { return names == nil }) // a seed has failed, or -run has left it out
		if all && !isPartial {
			assert.Subset(t, slices.Concat(used...), repertoire(), "add a seed; make test-ledger shows what each uses")
		}
	})
}

func TestNewSeeds(t *testing.T) { //nolint:tparallel // its own seeds use all processors
	if os.Getenv("COPPICE_LEDGER_SEEDS") == "" {
		t.Skip("make test-ledger runs this test")
	}
	count, err := strconv.ParseUint(os.Getenv("COPPICE_LEDGER_SEEDS"), 10, 64)
	require.NoError(t, err)
	first, err := strconv.ParseUint(cmp.Or(os.Getenv(testdb.SeedEnv), fmt.Sprint(rand.Uint32())), 10, 64)
	require.NoError(t, err)
	command := commandUnderTest(t)
	t.Parallel()
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			checkSeed(t, command, seed)
		})
	}
}

func TestSavedScripts(t *testing.T) {
	t.Parallel()
	pattern := os.Getenv("COPPICE_LEDGER_SCRIPT")
	if pattern == "" {
		testspeed.Slow(t)
		pattern = "testdata/*.txt"
	}
	paths, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, paths, "no file matches %s", pattern)
	command := commandUnderTest(t)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			out := replaySaved(t, command, strings.Split(string(text), "\n"))
			requireNoBreach(t, command, out)
			t.Log("\n" + strings.Join(out.transcript, "\n"))
		})
	}
}

// checkSeed plays the scenario of a seed, and returns what it has used of the [repertoire].
func checkSeed(t *testing.T, command binary, seed uint64) (used []string) {
	t.Helper()
	out := play(t, command, func(s *scenario) { used = generate(s, seed) })
	requireNoBreach(t, command, out)
	text := strings.Join(out.transcript, "\n")
	require.NoError(t, os.WriteFile(filepath.Join(t.ArtifactDir(), "transcript"), []byte(text), 0o600)) // which -artifacts keeps
	t.Logf("transcript %s uses: %s", out.digest(), strings.Join(used, ", "))
	return used
}

// requireNoBreach reduces a failure, and prints it.
func requireNoBreach(t *testing.T, command binary, out outcome) {
	t.Helper()
	if out.breach == nil {
		return
	}
	limit, err := time.ParseDuration(cmp.Or(os.Getenv("COPPICE_LEDGER_REDUCE"), "2m"))
	require.NoError(t, err)
	if out.breach.rule == scriptApplies { // no shorter script would show that
		limit = 0
	}
	began := time.Now()
	reduce(out.script, func(script []string) bool {
		if time.Since(began) >= limit {
			return false
		}
		shorter := replay(t, command, script)
		if shorter.breach == nil || shorter.breach.rule != out.breach.rule {
			return false
		}
		out = shorter
		return true
	})
	t.Fatalf("%s: %s\n\nTo replay it, save these lines and run make test-ledger SCRIPT=FILE:\n\n%s\n\nWhat happened:\n\n%s",
		out.breach.rule, out.breach.detail, strings.Join(out.script, "\n"), strings.Join(out.transcript, "\n"))
}
