package testdb

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// SeedEnv names the environment variable with a fixed seed for randomized tests.
const SeedEnv = "COPPICE_SEED"

// Main runs a package's tests, releases the server and exits. A run that passes but leaks goroutines fails.
func Main(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	// The seed is not a command-line flag, because packages without rapid would reject it.
	if f, seed := flag.Lookup("rapid.seed"), os.Getenv(SeedEnv); f != nil && seed != "" {
		if err := f.Value.Set(seed); err != nil {
			fmt.Fprintf(os.Stderr, "testdb: %s is %q: %v\n", SeedEnv, seed, err)
			return 2
		}
	}
	code := m.Run()
	if err := shared.release(); err != nil {
		fmt.Fprintln(os.Stderr, "testdb: release the server:", err)
		code = max(code, 1)
	}
	if code != 0 {
		return code // failed tests may well leak goroutines
	}
	// reap waits for the server's process, which other test binaries may still use.
	if err := Leaked(goleak.IgnoreAnyFunction("github.com/coppicehq/coppice/internal/pglocal.reap")); err != nil {
		fmt.Fprintln(os.Stderr, "testdb:", err)
		return 1
	}
	return 0
}

// Leaked reports goroutines that remain after 20 seconds. Pools close cancelled connections in the background, which on
// a busy machine takes longer than goleak waits.
func Leaked(ignored ...goleak.Option) error {
	err := goleak.Find(ignored...)
	for end := time.Now().Add(20 * time.Second); err != nil && time.Now().Before(end); {
		err = goleak.Find(ignored...)
	}
	return err
}
