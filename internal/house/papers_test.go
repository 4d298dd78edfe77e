package house_test

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

func TestEveryDependencyHasItsReason(t *testing.T) {
	t.Parallel()
	edit := exec.CommandContext(t.Context(), "go", "mod", "edit", "-json")
	edit.Dir = root(t)
	out, err := edit.Output()
	require.NoError(t, err)
	var mod struct {
		Require []struct {
			Path     string
			Indirect bool
		}
	}
	require.NoError(t, json.Unmarshal(out, &mod))
	var direct []string
	for _, r := range mod.Require {
		if !r.Indirect {
			direct = append(direct, r.Path)
		}
	}

	var written []string
	row := regexp.MustCompile("(?m)^\\| `([^`]+)` +\\| *[^ |][^|]*\\| *[^ |][^|]*\\|$")
	for _, match := range row.FindAllStringSubmatch(read(t, "docs/dependencies.md"), -1) {
		written = append(written, match[1])
	}
	assert.ElementsMatch(t, direct, written, "the direct requirements of go.mod and the table of docs/dependencies.md")
}

func TestMakeHelpListsEveryTarget(t *testing.T) {
	t.Parallel()
	makefile := read(t, "Makefile")
	phony := regexp.MustCompile(`(?m)^\.PHONY: (.+)$`).FindStringSubmatch(makefile)
	require.NotNil(t, phony)
	targets := regexp.MustCompile(`(?m)^([a-z-]+):`).FindAllStringSubmatch(makefile, -1)
	require.NotEmpty(t, targets)

	help := exec.CommandContext(t.Context(), "make", "--no-print-directory")
	help.Dir = root(t)
	out, err := help.Output()
	require.NoError(t, err, "help is what make does by default")
	for _, target := range targets {
		assert.Regexp(t, `(?m)^`+target[1]+` +[a-z]`, string(out), "make help says what %s does", target[1])
		assert.Regexp(t, `\b`+target[1]+`\b`, phony[1], "%s is no file", target[1])
	}
}

func TestChangelogHasAnUnreleasedSection(t *testing.T) {
	t.Parallel()
	assert.Regexp(t, `(?m)^## \[Unreleased\]$`, read(t, "CHANGELOG.md"))
}

// TestSemanticsListsEveryReason holds the tables of what users may compare with against the constants.
func TestSemanticsListsEveryReason(t *testing.T) {
	t.Parallel()
	said := read(t, "docs/semantics.md")
	for _, file := range []string{"tree/reason.go", "tree/state.go", "store/explain.go", "store/restore_refuse.go"} {
		values := regexp.MustCompile(`(?m)^\t\w+ +[A-Z]\w+ += "(\w+)"`).FindAllStringSubmatch(read(t, file), -1)
		require.NotEmpty(t, values, file)
		for _, v := range values {
			assert.Contains(t, said, "`"+v[1]+"`", file)
		}
	}
}

// TestPapersAreShortAndLinkToWhatIsThere is about all Markdown files, and the headings that links lead to.
func TestPapersAreShortAndLinkToWhatIsThere(t *testing.T) {
	t.Parallel()
	list := exec.CommandContext(t.Context(), "find", ".", "-name", "*.md", "-not", "-path", "*/node_modules/*", "-not", "-path", "./.git/*")
	list.Dir = root(t)
	out, err := list.Output()
	require.NoError(t, err)
	heading := regexp.MustCompile(`(?m)^#+ +(.+)$`)
	code := regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
	notInAnchors := regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	anchors := map[string][]string{} // by file
	for name := range strings.FieldsSeq(string(out)) {
		text := read(t, name)
		assert.LessOrEqual(t, strings.Count(text, "\n"), maxLines, name)
		for _, link := range regexp.MustCompile(`\]\(([^):]+)\)`).FindAllStringSubmatch(code.ReplaceAllString(text, ""), -1) {
			file, anchor, _ := strings.Cut(link[1], "#")
			target := path.Join(path.Dir(name), file)
			if file == "" {
				target = name
			}
			_, err := os.Stat(path.Join(root(t), target))
			if !assert.NoError(t, err, "%s links to %s", name, link[1]) || anchor == "" {
				continue
			}
			if anchors[target] == nil {
				for _, h := range heading.FindAllStringSubmatch(read(t, target), -1) {
					anchors[target] = append(anchors[target], strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-"))
				}
			}
			assert.Contains(t, anchors[target], anchor, "%s links to %s", name, link[1])
		}
	}
}

func TestLicenseIsApache2(t *testing.T) {
	t.Parallel()
	text := read(t, "LICENSE")
	assert.Contains(t, text, "Apache License")
	assert.Contains(t, text, "END OF TERMS AND CONDITIONS", "the whole text")
}

// TestTheActionsOfTheAuditAreKnown holds what the statements of package store write into the audit against the list that commands go by, and that
// against the table that people read.
func TestTheActionsOfTheAuditAreKnown(t *testing.T) {
	t.Parallel()
	literal := regexp.MustCompile(`\b(?:action(?::| :?=)|(?:by|ctx, id, by|name, by|queue, by),) "([a-z_]*[a-z])"` +
		`|INSERT INTO \{s\}\.audit \([a-z_, ]+\)\s+(?:SELECT|VALUES \()\s*(?:[\w.$:]+, )*'([a-z_]+)'`)
	written := map[string]bool{"bulk_done": true} // whose name is made of a state
	for _, f := range goFiles(t) {
		if f.dir() != "store" || f.isTest() {
			continue
		}
		for _, match := range literal.FindAllStringSubmatch(f.text, -1) {
			written[match[1]+match[2]] = true
		}
	}
	delete(written, "coppice") // an actor
	assert.ElementsMatch(t, slices.Collect(maps.Keys(written)), store.AuditActions())

	_, table, _ := strings.Cut(read(t, "docs/schema.md"), "\n## Audit log\n")
	table, _, _ = strings.Cut(table, "\n## ")
	var told []string
	for _, match := range regexp.MustCompile("(?m)^\\| (`[^|]+) \\|").FindAllStringSubmatch(table, -1) {
		told = append(told, strings.Split(strings.Trim(match[1], "`"), "`, `")...)
	}
	assert.ElementsMatch(t, store.AuditActions(), told, "the table of docs/schema.md")
}
