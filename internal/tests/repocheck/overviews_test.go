package repocheck_test

import (
	"cmp"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// overviews returns the comments of the main public packages, by folder.
func overviews(t *testing.T) map[string]string {
	t.Helper()
	folders := []string{"engine", "tree", "dlq", "reaper", "store"}
	texts := map[string]string{}
	for _, f := range goFiles(t) {
		if slices.Contains(folders, f.dir()) && path.Base(f.name) == "doc.go" {
			texts[f.dir()] = f.ast.Doc.Text()
		}
	}
	require.Len(t, texts, len(folders))
	return texts
}

// Each paragraph of code is an excerpt of the package's examples, apart from indentation and error checks.
func TestOverviewsShowOnlyCodeFromExamples(t *testing.T) {
	t.Parallel()
	omitted := regexp.MustCompile(`(?m)^\t+(orExit\(err\)\n)?`)
	for folder, text := range overviews(t) {
		var examples strings.Builder
		for _, f := range goFiles(t) {
			if strings.HasPrefix(f.name, folder+"/example_") {
				examples.WriteString(omitted.ReplaceAllString(f.text, ""))
			}
		}
		blocks := regexp.MustCompile(`(?m)(^\t.*\n)+`).FindAllString(text, -1)
		assert.NotEmpty(t, blocks, "%s/doc.go shows no code", folder)
		for _, block := range blocks {
			if !strings.Contains(examples.String(), omitted.ReplaceAllString(block, "")) {
				t.Errorf("%s/doc.go shows code that is in no example:\n%s", folder, block)
			}
		}
	}
}

// A list item of the form "[Constant]: text" gives the constant's value.
func TestOverviewsHaveTrueLinksAndLimits(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	packages := newConstantImporter(t)
	link := regexp.MustCompile(`\s\(?\[\*?(?:([a-z]+)\.)?([A-Z]\w*)(?:\.(\w+))?](: \d.*)?`)
	for folder, text := range overviews(t) {
		for _, match := range link.FindAllStringSubmatch(text, -1) {
			pkg, err := packages.Import(path.Join(module, cmp.Or(match[1], folder)))
			require.NoError(t, err, match[0])
			target := pkg.Scope().Lookup(match[2])
			if member := match[3]; target != nil && member != "" {
				target, _, _ = types.LookupFieldOrMethod(target.Type(), true, pkg, member)
			}
			if target == nil {
				t.Errorf("%s/doc.go links to a name that does not exist: %s", folder, match[0])
			}
			if c, ok := target.(*types.Const); ok && match[4] != "" {
				stated := slices.ContainsFunc(spellings(c), func(form string) bool { return mentions(match[4], form) })
				assert.True(t, stated, "%s/doc.go gives a wrong value: %s", folder, match[0])
			}
		}
	}
}
