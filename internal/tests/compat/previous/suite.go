package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	compileError = regexp.MustCompile(`(?m)^(\S+_test\.go):(\d+):\d+: (.*)$`)
	testName     = regexp.MustCompile(`^(Test|Example|Fuzz|Benchmark)([^a-z.][^.]*)?$`)
)

// role says what a declaration is for.
type role int

const (
	roleImport role = iota
	roleHelper
	roleTest
)

// declaration is a top-level declaration, or one import.
type declaration struct {
	role        role
	pkg         string   // a folder's tests can be in two packages, such as tree and tree_test
	names       []string // a method has the form Type.Name
	mentions    []string // the identifiers in it
	first, last int      // its lines
	removed     bool
}

func (d declaration) sharesNameWith(other declaration) bool {
	return d.pkg == other.pkg && slices.ContainsFunc(d.names, func(name string) bool { return slices.Contains(other.names, name) })
}

// mayUse reports whether d names the other declaration, or is the type that has it as a method.
func (d declaration) mayUse(other declaration) bool {
	return slices.ContainsFunc(other.names, func(name string) bool {
		receiver, method, isMethod := strings.Cut(name, ".")
		if isMethod {
			return slices.Contains(d.mentions, method) || slices.Contains(d.names, receiver)
		}
		return slices.Contains(d.mentions, name)
	})
}

// testFile is a file of tests.
type testFile struct {
	name         string // relative to the repository
	text         []byte
	declarations []declaration
}

// suite is the release's tests in one folder.
type suite struct {
	folder   string
	files    []testFile // the release's, and then one for each current helper that was added
	current  []testFile // a helper is removed here once it has been added to files
	tests    int        // how many the release has
	leftOut  []string   // tests, each with its compile error
	replaced []string   // helpers, likewise
}

func readSuite(workspace, root, folder string) (s *suite, err error) {
	s = &suite{folder: folder}
	if s.files, err = readTestFiles(workspace, folder); err != nil {
		return nil, err
	}
	for _, f := range s.files {
		for _, d := range f.declarations {
			if d.role == roleTest {
				s.tests++
			}
		}
	}
	s.current, err = readTestFiles(root, folder)
	return s, err
}

// readTestFiles returns the test files of a folder that are compiled on this system.
func readTestFiles(root, folder string) (files []testFile, err error) {
	names, err := fs.Glob(os.DirFS(root), folder+"/*_test.go")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		compiled, err := build.Default.MatchFile(filepath.Join(root, folder), path.Base(name))
		if err != nil {
			return nil, err
		}
		if !compiled {
			continue
		}
		f := testFile{name: name}
		if f.text, err = fs.ReadFile(os.DirFS(root), name); err != nil {
			return nil, err
		}
		if f.declarations, err = parseDeclarations(name, f.text); err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

func parseDeclarations(name string, text []byte) (all []declaration, err error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	add := func(node ast.Node, r role, names []string) {
		all = append(all, declaration{
			role: r, pkg: file.Name.Name, names: names, mentions: identifiers(node),
			first: positions.Position(node.Pos()).Line, last: positions.Position(node.End()).Line,
		})
	}
	for _, spec := range file.Imports {
		add(spec, roleImport, nil)
	}
	for _, node := range file.Decls {
		switch names := declaredNames(node); {
		case len(names) == 0: // imports
		case testName.MatchString(names[0]) && names[0] != "TestMain":
			add(node, roleTest, names)
		default:
			add(node, roleHelper, slices.DeleteFunc(names, func(name string) bool { return name == "_" }))
		}
	}
	return all, nil
}

func declaredNames(node ast.Decl) (names []string) {
	if function, ok := node.(*ast.FuncDecl); ok {
		if function.Recv != nil {
			return []string{identifiers(function.Recv.List[0].Type)[0] + "." + function.Name.Name}
		}
		return []string{function.Name.Name}
	}
	for _, spec := range node.(*ast.GenDecl).Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			names = append(names, spec.Name.Name)
		case *ast.ValueSpec:
			for _, name := range spec.Names {
				names = append(names, name.Name)
			}
		}
	}
	return names
}

func identifiers(node ast.Node) (names []string) {
	for child := range ast.Preorder(node) {
		if identifier, ok := child.(*ast.Ident); ok {
			names = append(names, identifier.Name)
		}
	}
	return names
}

// reject removes declarations that have compile errors, and reports whether there were any.
//
// A test may only be rejected because of a helper, as when it passes a value to a helper that still has the old type. Tests are
// therefore removed only once nothing else has errors.
func (s *suite) reject(output string) bool {
	return s.rejectRoles(output, roleImport, roleHelper) || s.rejectRoles(output, roleTest)
}

func (s *suite) rejectRoles(output string, roles ...role) (changed bool) {
	for _, match := range compileError.FindAllStringSubmatch(output, -1) {
		line, _ := strconv.Atoi(match[2])
		d := s.at(filepath.ToSlash(match[1]), line)
		if d == nil || !slices.Contains(roles, d.role) {
			continue
		}
		d.removed = true
		changed = true
		note := fmt.Sprintf("%s:%d %s: %s", match[1], line, strings.Join(d.names, ", "), match[3])
		if d.role == roleTest {
			s.leftOut = append(s.leftOut, note)
		} else if s.addCurrentHelpers(d.sharesNameWith) {
			s.replaced = append(s.replaced, note)
		}
	}
	return changed
}

// at returns the remaining declaration in a line, or nil.
func (s *suite) at(name string, line int) *declaration {
	for _, f := range s.files {
		if f.name != name {
			continue
		}
		for i, d := range f.declarations {
			if !d.removed && d.first <= line && line <= d.last {
				return &f.declarations[i]
			}
		}
	}
	return nil
}

// addCurrentHelpers adds the wanted helpers of the current tests, with those that they use and the release lacks. It reports whether
// it found any. Each gets a file of its own with all imports of its original file, and the next compilation rejects the unused ones.
func (s *suite) addCurrentHelpers(wanted func(declaration) bool) (found bool) {
	for _, f := range s.current {
		for i, d := range f.declarations {
			if d.role != roleHelper || d.removed || !wanted(d) {
				continue
			}
			found = true
			f.declarations[i].removed = true
			alone := slices.Clone(f.declarations)
			for k := range alone {
				alone[k].removed = k != i && alone[k].role != roleImport
			}
			s.files = append(s.files, testFile{fmt.Sprintf("%s/current%d_%s", s.folder, i, path.Base(f.name)), f.text, alone})
			s.addCurrentHelpers(func(other declaration) bool { return d.mayUse(other) && !s.declares(other) })
		}
	}
	return found
}

func (s *suite) declares(wanted declaration) bool {
	return slices.ContainsFunc(s.files, func(f testFile) bool {
		return slices.ContainsFunc(f.declarations, func(d declaration) bool { return !d.removed && d.sharesNameWith(wanted) })
	})
}

// write stores the files. Removed declarations leave empty lines, so that failures have the line numbers of the release.
func (s *suite) write(workspace string) error {
	for _, f := range s.files {
		lines := bytes.Split(f.text, []byte("\n"))
		for _, d := range f.declarations {
			if d.removed {
				clear(lines[d.first-1 : d.last])
			}
		}
		if err := os.WriteFile(filepath.Join(workspace, f.name), bytes.Join(lines, []byte("\n")), 0o600); err != nil {
			return err
		}
	}
	return nil
}
