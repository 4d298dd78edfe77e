package repocheck_test

import (
	"go/ast"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestReadmeProgramMatchesItsExample(t *testing.T) {
	t.Parallel()
	const begin, end = "shows what follows, up to the next mark, as a program of its own.\n", "// That is all of it.\n"
	_, program, found := strings.Cut(read(t, "engine/service/example_test.go"), begin)
	require.True(t, found, "the comment where the program begins")
	program, _, found = strings.Cut(program, end)
	require.True(t, found, "the comment where the program ends")

	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindAllStringSubmatch(read(t, "README.md"), -1)
	require.NotEmpty(t, blocks)
	assert.Equal(t, "package main\n\n"+strings.TrimSpace(program)+"\n", blocks[0][1],
		"README.md's first block of Go is the program of engine/service/example_test.go")
}

// TestManualShowsOnlyCodeFromExamples requires each block of Go in the manual to be an excerpt of an example test,
// apart from its indentation. The README's program is compared whole by its own test.
func TestManualShowsOnlyCodeFromExamples(t *testing.T) {
	t.Parallel()
	indent := regexp.MustCompile(`(?m)^\t+`)
	var examples strings.Builder
	for _, f := range goFiles(t) {
		if f.isTest() && strings.HasPrefix(path.Base(f.name), "example_") {
			examples.WriteString(indent.ReplaceAllString(f.text, ""))
		}
	}
	comparedWhole := map[string]string{"README.md": "package main\n"}
	goBlock := regexp.MustCompile("(?ms)^```go\n(.*?)^```$")
	pages, err := fs.Glob(os.DirFS(root(t)), "docs/*.md")
	require.NoError(t, err)
	nested, err := fs.Glob(os.DirFS(root(t)), "docs/*/*.md")
	require.NoError(t, err)
	require.NotEmpty(t, nested)
	for _, page := range slices.Concat(pages, nested, []string{"README.md"}) {
		for _, block := range goBlock.FindAllStringSubmatch(read(t, page), -1) {
			assert.NotContains(t, block[1], "orExit", "%s calls a helper that readers do not have", page)
			if prefix, ok := comparedWhole[page]; ok && strings.HasPrefix(block[1], prefix) {
				continue
			}
			if !strings.Contains(examples.String(), indent.ReplaceAllString(block[1], "")) {
				t.Errorf("%s shows code that is in no example test:\n%s", page, block[1])
			}
		}
	}
}

// TestRecipesShowCodeThatRuns compares a function in docs/reference/jobs.md with its original.
func TestRecipesShowCodeThatRuns(t *testing.T) {
	t.Parallel()
	reindex := regexp.MustCompile(`(?ms)^func reindex.*?^}$`).FindString(read(t, "engine/example_changes_test.go"))
	assert.Contains(t, read(t, "docs/reference/jobs.md"), "```go\n"+reindex+"\n```\n")
}

// TestManualNamesTheLimits compares the table in docs/reference/limits.md with the constants of package tree.
func TestManualNamesTheLimits(t *testing.T) {
	t.Parallel()
	want := map[string]int{
		"MaxSignalNameBytes": tree.MaxSignalNameBytes, "MaxPromptBytes": tree.MaxPromptBytes,
		"MaxSignalPayloadBytes": tree.MaxSignalPayloadBytes,
		"MaxArgsBytes":          tree.MaxArgsBytes, "MaxResultBytes": tree.MaxResultBytes, "MaxMetaBytes": tree.MaxMetaBytes,
		"MaxCheckpointBytes": tree.MaxCheckpointBytes, "MaxStepsBytes": tree.MaxStepsBytes,
		"MaxJSONDepth": tree.MaxJSONDepth, "MaxKindBytes": tree.MaxKindBytes, "MaxQueueBytes": tree.MaxQueueBytes,
		"MaxKeyBytes": tree.MaxKeyBytes, "MaxTagBytes": tree.MaxTagBytes, "MaxTags": tree.MaxTags,
		"MaxFailureJobs": tree.MaxFailureJobs, "MaxFailureBytes": tree.MaxFailureBytes,
		"MaxAfter": tree.MaxAfter, "MaxNeeds": tree.MaxNeeds,
		"MaxNodes": tree.MaxNodes, "MaxDepth": tree.MaxDepth, "MaxAttemptLimit": tree.MaxAttemptLimit,
		"MinPriority": tree.MinPriority, "MaxPriority": tree.MaxPriority, "MaxRunningLimit": tree.MaxRunningLimit,
		"MaxErrorBytes": tree.MaxErrorBytes, "MaxStackBytes": tree.MaxStackBytes,
		"MaxDuration": int(tree.MaxDuration.Hours() / 24), // in days
	}
	for _, name := range limitsOfTree(t) {
		assert.Contains(t, want, name, "a limit that this test does not know")
	}
	got := map[string]int{}
	row := regexp.MustCompile("(?m)^\\|[^|]+\\| (-?[0-9,]+)[^|]*\\| `tree\\.([A-Za-z]+)` \\|$")
	for _, match := range row.FindAllStringSubmatch(read(t, "docs/reference/limits.md"), -1) {
		n, err := strconv.Atoi(strings.ReplaceAll(match[1], ",", ""))
		require.NoError(t, err)
		got[match[2]] = n
	}
	assert.Equal(t, want, got, "the table in docs/reference/limits.md")
}

// limitsOfTree lists the constants of package tree that are limits.
func limitsOfTree(t *testing.T) []string {
	t.Helper()
	var names []string
	for _, f := range goFiles(t) {
		if f.dir() != "tree" || f.isTest() {
			continue
		}
		ast.Inspect(f.ast, func(node ast.Node) bool {
			spec, ok := node.(*ast.ValueSpec)
			if !ok {
				return true
			}
			for _, name := range spec.Names {
				if strings.HasPrefix(name.Name, "Max") || strings.HasPrefix(name.Name, "Min") {
					names = append(names, name.Name)
				}
			}
			return true
		})
	}
	require.NotEmpty(t, names)
	return names
}
