//go:build unix

package workconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/coppicehq/coppice/tree"
)

func loadText(t *testing.T, name, text string) (config *Config, dir string, err error) {
	t.Helper()
	dir = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "job.sh"), []byte("#!/bin/sh\n"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	config, err = loadKinds(filepath.Join(dir, name), func(name string) string { return map[string]string{"SET": "value"}[name] })
	return config, dir, err
}

func TestConfigIsReadInEveryFormAndEncoding(t *testing.T) {
	t.Parallel()
	const inYAML = `queues: {a: 2, b: }
grace: 0
kinds:
  one: &base
    command: [./job.sh, 007, no, 😀]
    env: {N: 1.50}
    pass_env: SET
    timeout: 90
  two: {<<: *base, timeout: none, circuit: true}
`
	const kind = `"command": [".\/job.sh", "007", "no", "\ud83d\ude00"], "env": {"N": 1.50}, "pass_env": ["SET"]`
	const inJSON = "{\n\t" + `"queues": {"a": 2, "b": null}, "grace": "0s",
	"kinds": {"one": {` + kind + `, "timeout": "1m30s"}, "two": {` + kind + `, "timeout": "none", "circuit": {}}}}`
	for _, text := range []string{inYAML, inJSON} {
		wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
		require.NoError(t, err)
		for _, saved := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), wide} {
			config, dir, err := loadText(t, "config", saved)
			require.NoError(t, err)
			assert.Equal(t, map[string]int{"a": 2, "b": 0}, config.Queues)
			assert.Equal(t, new(time.Duration), config.Grace)
			require.Len(t, config.Kinds, 2)
			one, two := config.Kinds[0], config.Kinds[1]
			assert.Equal(t, one.Command, two.Command)
			assert.Equal(t, []string{dir, filepath.Join(dir, "job.sh")}, []string{one.Command.Dir, one.Command.Work.Path})
			assert.Equal(t, []string{"./job.sh", "007", "no", "😀"}, one.Command.Work.Args)
			assert.Equal(t, []string{"SET=value", "N=1.50"}, one.Command.Env)
			assert.Equal(t, []any{90 * time.Second, tree.NoTimeout, true}, []any{one.Timeout, two.Timeout, two.Circuit != nil})
		}
	}
}

func TestConfigErrorsNameTheLineAndTheField(t *testing.T) {
	t.Parallel()
	const k = "kinds:\n  k:\n    command: [sh]\n    "
	for text, want := range map[string]string{
		"":                                    "the file is empty",
		"```yaml\nkinds: {}":                  "code fence",
		"kinds: {}":                           `line 1: "kinds" must have at least one kind`,
		"kinds:\n\tk: {}":                     "not tabs",
		"kinds:\n  k:\n    timeout: 1s":       `line 2: kinds.k: needs "command" or "webhook"`,
		"kinds:\n  k:\n    command: sh -c x":  "line 3: kinds.k.command: expected a list",
		"kinds:\n  k:\n    command: [job.sh]": "write ./job.sh",
		"{\"kinds\":\n{\"k\":\n{\"dir\": []}}, \"kinds\": 1}": `line 2: kinds.k: needs`,
		k + "timout: 1s":          `line 4: kinds.k.timout: unknown field; did you mean "timeout"?`,
		k + "command: [sh]":       "line 4: kinds.k.command: given more than once",
		k + "webhook: {}":         `line 3: kinds.k.command: cannot be used with "webhook"`,
		k + "finalizer: [sh, {}]": "line 4: kinds.k.finalizer[1]: expected a string",
		k + "dir: job.sh":         "not a directory",
		k + "pass_env: [UNSET]":   "line 4: kinds.k.pass_env[0]: the variable UNSET is not set",
		k + "env: {A: }":          "line 4: kinds.k.env.A: has no value",
		k + "fatal_codes: [0]":    "line 4: kinds.k.fatal_codes[0]: 0 is outside 1 to 255",
		k + "\n---\nkinds: {}":    "line 6: a second document",
	} {
		_, _, err := loadText(t, "c.yaml", text)
		assert.ErrorContains(t, err, want, text)
		assert.ErrorContains(t, err, "c.yaml: ", text)
	}
	_, _, err := loadText(t, "c.json", "{\n\"kinds\": {},\n}")
	assert.ErrorContains(t, err, "line 3, column 1: trailing comma")
}

func FuzzConfig(f *testing.F) {
	f.Add("kinds: &a\n  <<: *a\n  k: {command: [sh], backoff: {base: 1}, circuit: {share: 10%}}\nqueues: *a")
	f.Fuzz(func(t *testing.T, text string) {
		l := &loader{config: &Config{}, folder: folder{dir: "/nonexistent"}, getenv: func(string) string { return "" }}
		if l.parse(text, false) == nil {
			require.NotEmpty(t, l.config.Kinds)
		}
	})
}

func TestTextThatYAMLWouldDropIsRefused(t *testing.T) {
	t.Parallel()
	const k, item = "kinds:\n  k:\n    command: ", "\n    - "
	for _, command := range []string{
		`[find, ., -type, f, !, -name, "*.keep", -delete]`, `[find, ., !, "-name", a]`, "[find, ! -name, a]", "[echo, !]", "[test, a, !=, b]",
		"[echo, !!]", "[echo, &more]", "[echo, out/{}]", "[sh]\n    env: {A: !env B}", item + "find" + item + "!" + item + "-name",
		item + "sh" + item + "-c" + item + "! grep a b", item + "echo" + item + "#general", item + "echo" + item + "!",
		item + "cut" + item + "-d" + item + "|" + item + "-f1", item + "expr" + item + "2" + item + ">" + item + "1", `[find, ., ! "-name", a]`,
	} {
		_, _, err := loadText(t, "c.yaml", k+command)
		assert.ErrorContains(t, err, "in quotes", command)
	}
	config, _, err := loadText(t, "c.yaml", k+`[echo, "!", a!, !!str 1, &x b, *x, a#b, '&c'] #!`)
	require.NoError(t, err)
	assert.Equal(t, []string{"echo", "!", "a!", "1", "b", "b", "a#b", "&c"}, config.Kinds[0].Command.Work.Args)
}

func TestEachWithoutAValueIsRefused(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "p.yaml")
	for each, want := range map[string]string{
		"": "line 4: steps.a.each: has no value", `""`: "each: has no value", "[a, ~]": "each[1]: is empty",
		"\n    - a\n    -\n    - b": "line 6: steps.a.each[1]: is empty",
	} {
		require.NoError(t, os.WriteFile(path, []byte("steps:\n  a:\n    command: [echo, 'out/{}']\n    each: "+each), 0o600))
		_, err := LoadPipeline(path, os.Getenv)
		assert.ErrorContains(t, err, want, each)
	}
	require.NoError(t, os.WriteFile(path, []byte("steps: {a: {command: [echo], each: [true, null, NULL]}}"), 0o600))
	_, err := LoadPipeline(path, os.Getenv)
	assert.NoError(t, err, "words are text")
}
