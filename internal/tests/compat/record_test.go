package compat_test

import (
	"cmp"
	"fmt"
	"go/format"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/tests/compat"
)

// TestRecordRelease adds the folder of the last release: see docs/internals/releasing.md.
func TestRecordRelease(t *testing.T) {
	t.Parallel()
	if os.Getenv("COPPICE_RECORD") == "" {
		t.Skip("set COPPICE_RECORD to the version to record")
	}
	require.Equal(t, compat.LastVersion, os.Getenv("COPPICE_RECORD"), "set LastVersion first")
	require.NoDirExists(t, recordedFolder, "a release is recorded once")
	source := cmp.Or(os.Getenv("COPPICE_RECORD_SOURCE"), compat.Root(t))
	c, command := loadCheckout(t, source), buildCommand(t, source)
	m, packages := readManual(t, source, c), c.publicPackages(t)

	record(t, "go.txt", m.goNames(packages, c.deprecatedNames(t)).String())
	commands := m.commands(describeCommands(t, command.in(t.TempDir(), nil)))
	require.Contains(t, commands, "coppice dlq retry --all", "the layout of the help has changed")
	record(t, "commands.txt", commands.String())
	for _, language := range clientLanguages() {
		record(t, language+".txt", m.clientNames(describeClient(t, source, language)).String())
	}
	for _, name := range []string{"openapi.json", "tree.schema.json", "pipeline.schema.json"} {
		record(t, name, readFile(t, filepath.Join(source, "docs", name)))
	}
	recordPrograms(t, source, c)
	recordYAML(t, m, command)
}

func record(t testing.TB, name, text string) {
	t.Helper()
	writeFile(t, filepath.Join(recordedFolder, name), text)
}

// exampleFiles returns the folders of examples with their tests, and the example tests of the public packages.
func exampleFiles(t testing.TB, source string, c *checkout) (names []string) {
	t.Helper()
	for _, folder := range []string{"examples", "clients/python/examples", "clients/typescript/examples"} {
		for _, name := range filesIn(t, filepath.Join(source, folder)) {
			if isDeployment := strings.HasPrefix(name, "deploy/"); !isDeployment && path.Ext(name) != ".md" {
				names = append(names, folder+"/"+name)
			}
		}
	}
	for _, p := range c.libraries() {
		tests, err := filepath.Glob(filepath.Join(p.Dir, "*example*_test.go"))
		require.NoError(t, err)
		for _, name := range tests {
			names = append(names, path.Join(strings.TrimPrefix(p.ImportPath, module+"/"), filepath.Base(name)))
		}
	}
	return names
}

func recordPrograms(t testing.TB, source string, c *checkout) {
	t.Helper()
	const moved = module + "/internal/tests/compat/" + recordedFolder + "/programs/examples/"
	for _, name := range exampleFiles(t, source, c) {
		text := readFile(t, filepath.Join(source, name))
		if path.Ext(name) == ".go" {
			formatted, err := format.Source([]byte(strings.ReplaceAll(text, `"`+module+"/examples/", `"`+moved)))
			require.NoError(t, err)
			text = string(formatted)
		}
		record(t, "programs/"+name, text)
		info, err := os.Stat(filepath.Join(source, name))
		require.NoError(t, err)
		require.NoError(t, os.Chmod(filepath.Join(recordedFolder, "programs", name), info.Mode()))
	}
	for _, p := range c.libraries() {
		if folder := "programs/" + strings.TrimPrefix(p.ImportPath, module+"/"); len(filesIn(t, filepath.Join(recordedFolder, folder))) > 0 {
			record(t, folder+"/helpers_test.go", exampleHelpers(t, p))
		}
	}
	program := regexp.MustCompile("(?ms)^```go\n(package main\n.*?)^```$").FindStringSubmatch(readFile(t, filepath.Join(source, "README.md")))
	require.NotNil(t, program, "README.md has no program")
	record(t, "programs/readme/main.go", program[1])
}

// recordYAML records the blocks of YAML that the release accepts, and logs the others. Those are fragments, or for other programs.
func recordYAML(t testing.TB, m manual, command command) {
	t.Helper()
	check := newYAMLChecker(t, command)
	for page, text := range m.pages {
	blocks:
		for i, block := range regexp.MustCompile("(?ms)^```yaml\n(.*?)^```$").FindAllStringSubmatch(text, -1) {
			name := fmt.Sprintf("%s-%d.yaml", strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(page, "docs/"), ".md"), "/", "-"), i+1)
			var refusals []string
			for _, folder := range []string{"work", "insert", "run"} {
				r := check(folder, block[1])
				if r.code == 0 {
					record(t, "yaml/"+folder+"/"+name, block[1])
					continue blocks
				}
				refusals = append(refusals, r.stderr)
			}
			t.Logf("%s is not recorded:\n%s", name, strings.Join(refusals, ""))
		}
	}
}
