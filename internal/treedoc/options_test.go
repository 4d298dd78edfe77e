package treedoc_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/treedoc"
)

// readFiles returns the text of the repository's files that match a pattern, without tests.
func readFiles(t *testing.T, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob("../../" + pattern)
	require.NoError(t, err)
	var all []byte
	for _, path := range paths {
		if !strings.HasSuffix(path, "_test.go") {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			all = append(all, text...)
		}
	}
	return string(all)
}

// This reads the sources, because an option that is stored in the metadata has no field in tree.Spec.
func TestEveryOptionIsInDocumentsAndInTheManual(t *testing.T) {
	t.Parallel()
	options := regexp.MustCompile(`(?m)^func ([A-Z]\w*)\(.*\) Option \{`).FindAllStringSubmatch(readFiles(t, "tree/*.go"), -1)
	require.NotEmpty(t, options)
	mention := regexp.MustCompile(`tree\.\w+`)
	code, manual := mention.FindAllString(readFiles(t, "internal/treedoc/plan.go")+readFiles(t, "internal/treedoc/needs.go")+
		readFiles(t, "internal/treedoc/on_failure.go"), -1), readFiles(t, "docs/*/*.md")
	documented := mention.FindAllString(strings.NewReplacer("`tree.", " tree.", "`", " tree.").Replace(manual), -1) // code may omit the package
	for _, option := range options {
		name := option[1]
		assigned := name == "Tags" || name == "Meta" // a document sets all of them at once
		assert.True(t, assigned || slices.Contains(code, "tree."+name), "no field of a document sets tree.%s", name)
		assert.True(t, slices.Contains(documented, "tree."+name), "no page in docs mentions tree.%s", name)
	}
}

func TestEveryFieldChangesThePlan(t *testing.T) {
	t.Parallel()
	documents := []string{
		`{"kind": "k" %s}`, `{"kind": "k", "dedup_key": "d" %s}`, `{"kind": "k", "children": [{"kind": "k", "key": "first"}, {"kind": "k" %s}]}`,
		`{"kind": "k", "on_failure": {"kind": "f"} %s}`,
	}
	for f := range reflect.TypeFor[treedoc.Job]().Fields() {
		field, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if field == "kind" || field == "wait_for" || field == "$schema" { // no job is valid both with and without the first two
			continue
		}
		changed := false
		for _, document := range documents {
			without, err := plan(fmt.Sprintf(document, ""))
			require.NoError(t, err)
			for _, value := range samples()[field] {
				with, err := plan(fmt.Sprintf(document, fmt.Sprintf(", %q: %s", field, value)))
				changed = changed || err == nil && !reflect.DeepEqual(with, without)
			}
		}
		assert.True(t, changed, "no sample of %s has an effect: add the field to plan.go and to samples", field)
	}
}
