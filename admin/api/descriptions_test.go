package api

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// viewComments returns the comments of package view's structs and their JSON fields, in the form of descriptions.json.
func viewComments(t *testing.T) map[string]string {
	t.Helper()
	names, err := filepath.Glob("../../internal/operator/view/*.go")
	require.NoError(t, err)
	comments := map[string]string{}
	link := regexp.MustCompile(`\[([\w.]+)\]`)
	add := func(key string, comment *ast.CommentGroup) {
		if text := strings.Join(strings.Fields(comment.Text()), " "); text != "" {
			comments[key] = link.ReplaceAllString(text, "$1")
		}
	}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		require.NoError(t, err)
		var doc *ast.CommentGroup
		var typeName string
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.GenDecl:
				doc = node.Doc
			case *ast.TypeSpec:
				typeName = node.Name.Name
				add(typeName, doc)
			case *ast.Field:
				if node.Tag != nil && len(node.Names) == 1 {
					add(typeName+"."+node.Names[0].Name, node.Doc)
					add(typeName+"."+node.Names[0].Name, node.Comment)
				}
			}
		}
	}
	return comments
}

func TestOpenAPIDocumentIsCurrent(t *testing.T) {
	t.Parallel()
	comments := viewComments(t)
	require.NotEmpty(t, comments["Job.Failures"])
	descriptions, err := json.MarshalIndent(comments, "", "  ")
	require.NoError(t, err)
	document, err := describe(comments)
	require.NoError(t, err)
	for file, want := range map[string][]byte{"descriptions.json": append(descriptions, '\n'), "../../docs/openapi.json": document} {
		if os.Getenv("UPDATE_DOCS") != "" {
			require.NoError(t, os.WriteFile(file, want, 0o644))
		}
		committed, err := os.ReadFile(file)
		require.NoError(t, err)
		if string(committed) != string(want) {
			t.Errorf("%s is outdated; run make generate", file)
		}
	}
}
