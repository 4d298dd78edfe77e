package program

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/reserved"
)

func TestSecretsAreWithheldUnderAnyName(t *testing.T) {
	t.Parallel()
	kept := []string{"PATH=/usr/lib/postgresql/bin", "USER=postgres", "NOTE=postgres is up", "AWS_SECRET_ACCESS_KEY=own", "COPPICE_SCHEMA=s"}
	secret := []string{
		"COPPICE_TOKEN=0123456789abcdef", "HEADER=Bearer 0123456789abcdef", "COPPICE_JOB_ID=1", "PGHOST=db", "DATABASE_URL=host=db",
		"JDBC=jdbc:postgresql://db/app", "DB_PASS=postgres", "DSN=host=db password='postgres'", "HOOK=whsec_abc",
		"OTHER=coppice_1_" + strings.Repeat("a", 43),
	}
	inherited, withheld := Inherited(append(secret, kept...), []string{"postgres", ""})
	assert.Equal(t, kept, inherited)
	assert.Len(t, withheld, len(secret))
	assert.Equal(t, []string{"A=3", "B=2"}, merge([]string{"A=1", "B=2"}, []string{"A=3"}))
}

func TestLatestProgressIsReadFromWholeLines(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                    `{"progress":null,"checkpoint":null}`,
		"0.1\n25%\r\n":                        `{"progress":0.25,"checkpoint":null}`,
		"1/4\n0.7":                            `{"progress":0.25,"checkpoint":null}`,
		`{"checkpoint": 1.50}` + "\n0.5\n{\"": `{"progress":0.5,"checkpoint":1.50}`,
		`{"progress": 1, "checkpoint": [1]}`:  `{"progress":1,"checkpoint":[1]}`,
	} {
		got, err := latestProgress(text, false)
		assert.NoError(t, err, text)
		assert.Equal(t, want, compact(got), text)
	}
	for _, text := range []string{"50", "0/0", "half", `{"percent": 1}`, "{"} {
		_, err := latestProgress(text, true)
		assert.Error(t, err, text)
	}
}

func TestChildrenAreReadFromLinesOrArrays(t *testing.T) {
	t.Parallel()
	const job = `{"kind": "k"}`
	for text, want := range map[string]int{
		"": 0, "[]": 0, job + "\r\n\r\n" + job: 2, "{\n\"kind\": \"k\"\n}\n" + job: 2, "[" + job + ",\n" + job + "]\n" + job: 3,
	} {
		children, err := runner.Children(t.Context(), strings.NewReader(text))
		assert.NoError(t, err, text)
		assert.Len(t, children, want, text)
	}
	for text, want := range map[string]string{
		job + "\n\n{\"kind\": ": "line 3: invalid JSON", "[" + job: "line 1: invalid JSON", job + "\n7": "line 2: expected an object",
		job + ",": "line 1: invalid JSON", `{"kind": "k", "priority": 99999}`: "line 1: priority", "{'kind': 'k'}": "line 1: invalid JSON",
	} {
		_, err := runner.Children(t.Context(), strings.NewReader(text))
		assert.ErrorContains(t, err, want, text)
	}
}

func FuzzFilesOfAProgram(f *testing.F) {
	f.Add(`[{"kind": "k", "children": []}]` + "\n1/2\n")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := runner.Children(t.Context(), strings.NewReader(text)); err != nil {
			require.Regexp(t, `^line \d+: `, err.Error())
		}
		if p, _ := latestProgress(text, true); p.Fraction != nil {
			require.InDelta(t, 0.5, *p.Fraction, 0.5)
		}
	})
}

func TestOnlyAbandonedDirectoriesAreRemoved(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	for name, age := range map[string]time.Duration{
		dirPrefix + "abandoned": time.Hour, dirPrefix + "locked": time.Hour, dirPrefix + "new": -time.Hour, "other": time.Hour,
	} {
		lock := filepath.Join(temp, name, lockFile)
		require.NoError(t, os.Mkdir(filepath.Dir(lock), 0o700))
		require.NoError(t, os.WriteFile(lock, nil, 0o600))
		require.NoError(t, os.Chtimes(lock, time.Time{}, time.Now().Add(-age)))
	}
	lock := flock.New(filepath.Join(temp, dirPrefix+"locked", lockFile))
	require.NoError(t, lock.Lock())
	removeAbandoned(temp)
	require.NoError(t, lock.Close())
	left, err := filepath.Glob(filepath.Join(temp, "*"))
	require.NoError(t, err)
	assert.Len(t, left, 3)
	assert.NotContains(t, left, filepath.Join(temp, dirPrefix+"abandoned"))
}

func TestThousandsOfDependenciesAreLeftOutOfTheEnvironment(t *testing.T) {
	facts := &view.JobFacts{Meta: map[string]string{"a": "b", reserved.After: "x"}}
	assert.Contains(t, jobVariables(facts, "", ""), `COPPICE_META={"a":"b","coppice.after":"x"}`)
	facts.Meta[reserved.After] = strings.Repeat("a-step-with-a-name,", 10_000)
	assert.Contains(t, jobVariables(facts, "", ""), `COPPICE_META={"a":"b"}`)
}
