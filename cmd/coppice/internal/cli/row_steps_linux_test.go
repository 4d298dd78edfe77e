package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// busySeconds returns the CPU time of the whole machine, which covers the worker, its programs and the server.
func busySeconds(b *testing.B) float64 {
	b.Helper()
	stat, err := os.ReadFile("/proc/stat")
	require.NoError(b, err)
	var user, nice, system float64
	_, err = fmt.Sscanf(string(stat), "cpu %f %f %f", &user, &nice, &system)
	require.NoError(b, err)
	return (user + nice + system) / 100
}

// BenchmarkRowsWithSteps compares the CPU time of 10,000 rows of three steps with that of 30,000 plain rows. It needs a quiet machine.
func BenchmarkRowsWithSteps(b *testing.B) {
	const plain = `name: p
steps:
  list: {command: [seq, "30000"]}
  rows: {each: list, command: [echo, "{}"]}`
	const chained = `name: p
steps:
  list: {command: [seq, "10000"]}
  rows:
    each: list
    steps:
      a: {command: [echo, "{}"]}
      b: {after: a, command: [echo, "{}"]}
      c: {after: b, command: [echo, "{}"]}`
	for name, run := range map[string]func(f *fixture, file string){
		"local": func(f *fixture, file string) { f.run("run", file).ok() },
		"worker": func(f *fixture, file string) {
			f.run("tree", "insert", file).ok()
			f.run("work", "--config", file, "--until-idle").ok()
		},
	} {
		b.Run(name, func(b *testing.B) {
			cost := func(pipeline string) float64 {
				f, file := newFixture(b), filepath.Join(b.TempDir(), "p.yaml")
				require.NoError(b, os.WriteFile(file, []byte(pipeline), 0o600))
				before := busySeconds(b)
				run(f, file)
				used := busySeconds(b) - before
				require.Equal(b, "completed", f.text(`SELECT state FROM {s}.history WHERE parent_id IS NULL`))
				return used
			}
			var ofPlain, ofChained float64
			for b.Loop() {
				ofPlain += cost(plain)
				ofChained += cost(chained)
			}
			b.ReportMetric(ofPlain/float64(b.N), "plain-cpu-s")
			b.ReportMetric(ofChained/float64(b.N), "steps-cpu-s")
			b.ReportMetric(ofChained/ofPlain, "ratio")
		})
	}
}
