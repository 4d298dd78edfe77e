package repocheck_test

import (
	"encoding/json"
	"go/ast"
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

	"github.com/coppicehq/coppice/internal/operator/ops"
)

func TestEveryDependencyIsDocumented(t *testing.T) {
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
	for _, match := range row.FindAllStringSubmatch(read(t, "docs/internals/libraries.md"), -1) {
		written = append(written, match[1])
	}
	assert.ElementsMatch(t, direct, written, "the direct requirements of go.mod and the table of docs/internals/libraries.md")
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
		assert.Regexp(t, `\b`+target[1]+`\b`, phony[1], "%s is phony", target[1])
	}
}

func TestChangelogHasAnUnreleasedSection(t *testing.T) {
	t.Parallel()
	assert.Regexp(t, `(?m)^## \[Unreleased\]$`, read(t, "CHANGELOG.md"))
}

// Programs compare with these values, so the manual must list all of them.
func TestManualListsEveryReason(t *testing.T) {
	t.Parallel()
	page := read(t, "docs/reference/semantics.md") + read(t, "docs/reference/findings.md")
	found := map[string]bool{"Reason": false, "Outcome": false, "State": false, "Because": false, "RefusedBecause": false} // by type
	for _, f := range goFiles(t) {
		if f.isTest() || !f.under("tree", "store", "internal/store") ||
			f.under("internal/store/recovery/bulk", "internal/store/periods/period", "internal/store/periods/standing") { // their State is not a job's
			continue
		}
		for node := range ast.Preorder(f.ast) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 {
				continue
			}
			_, typ := splitTypeName(spec.Type)
			value, isLiteral := spec.Values[0].(*ast.BasicLit)
			if _, wanted := found[typ]; wanted && isLiteral {
				found[typ] = true
				assert.Contains(t, page, "`"+strings.Trim(value.Value, `"`)+"`", f.at(spec))
			}
		}
	}
	for typ, ok := range found {
		assert.True(t, ok, "no constant of type %s", typ)
	}
}

// A link must point to an existing file and, if it has an anchor, to an existing heading.
func TestDocsAreShortAndHaveNoBrokenLinks(t *testing.T) {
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
		if name != "./docs/reference/commands.md" && name != "./bench/RESULTS.md" { // generated, and as long as there are commands or cases
			assert.LessOrEqual(t, strings.Count(text, "\n"), maxLines, name)
		}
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
					words := notInAnchors.ReplaceAllString(strings.ToLower(h[1]), "")
					anchors[target] = append(anchors[target], strings.ReplaceAll(words, " ", "-"))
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

// The actions that the code writes to the audit log, those that commands accept and those in the manual must agree.
func TestAuditActionsAreListedAndDocumented(t *testing.T) {
	t.Parallel()
	literal := regexp.MustCompile(`\b(?:[aA]ction(?::| :?=)|Action[A-Z]\w+ +=|by,) "([a-z_]*[a-z])"` +
		`|INSERT INTO \{s\}\.audit \([a-z_, ]+\)\s+(?:SELECT|VALUES \()\s*(?:[\w.$:]+, )*'([a-z_]+)'|action: endstate\.(\w+)`)
	written := map[string]bool{
		"bulk_done": true, "audit_retention": true, "errors_retention": true, "idle_retention": true,
		"dismissed_retention": true, "tokens_retention": true, "local_runs_retention": true, "held_history_retention": true,
		"periods_retention": true, "refuse_insert": true,
	} // built from names, or written by a function of the schema
	for _, f := range goFiles(t) {
		if !f.under("store", "internal/store", "engine/internal") || f.isTest() {
			continue
		}
		for _, match := range literal.FindAllStringSubmatch(f.text, -1) {
			written[match[1]+match[2]+strings.ToLower(match[3])] = true
		}
	}
	delete(written, "coppice") // an actor
	assert.ElementsMatch(t, slices.Collect(maps.Keys(written)), ops.AuditActions())

	_, table, _ := strings.Cut(read(t, "docs/reference/schema.md"), "\n## Audit log\n")
	table, _, _ = strings.Cut(table, "\n## ")
	var documented []string
	for _, match := range regexp.MustCompile("(?m)^\\| (`[^|]+) \\|").FindAllStringSubmatch(table, -1) {
		documented = append(documented, strings.Split(strings.Trim(match[1], "`"), "`, `")...)
	}
	assert.ElementsMatch(t, ops.AuditActions(), documented, "the table of docs/reference/schema.md")
}
