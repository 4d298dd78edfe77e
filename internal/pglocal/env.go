package pglocal

import (
	"os"
	"slices"
)

// serverEnv returns the environment of the server and its tools: the system's program and library paths, and nothing
// that changes PostgreSQL's behavior.
func serverEnv() []string {
	env := []string{"LC_ALL=C"} // untranslated messages; macOS also requires a valid locale
	for _, name := range []string{"PATH", "LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH", "TMPDIR", "SystemRoot", "TEMP"} {
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	return slices.Clip(env)
}
