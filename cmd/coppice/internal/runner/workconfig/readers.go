package workconfig

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/shellscript"
)

// A variable that cannot be set looks empty, and no program reports that. But to fail every step that lacks one would also fail those that
// read the value from $COPPICE_INPUTS_FILE, or do not need it. So this file finds out whether the code of a command reads a variable:
//
//   - It follows the names of files, from the script through shell files, Makefiles, imports and the scripts in PATH.
//   - A file reads a variable if it expands it without setting it, or looks it up as in os.environ["parts"].
//   - Some code cannot be followed: a compiled program of the project, a computed command, or a computed name. That may read the variable
//     if the name occurs in it, or for a command in any shell file of the folder. Such a guess does not count if the step uses the file of inputs.

const inputsFileVariable = "COPPICE_INPUTS_FILE"

// The limits of a search.
const (
	maxCodeFiles     = 500
	maxFolderEntries = 10_000
	maxProgramBytes  = 256 << 20
)

var (
	// envLookup matches how other languages than the shell read a variable: os.getenv("x"), process.env.x, $ENV{x}, env::var("x"), printenv x.
	envLookup = regexp.MustCompile(`(?i:(?:\b|get|print|lookup)env(?:iron)?|GetEnvironmentVariable)(?:(?:\.get|\.fetch|::var)?\s*[[({]\s*\\?["']?|[.:]|\s+)([A-Za-z_]\w*)`)
	// envFields matches const {a, b} = process.env.
	envFields = regexp.MustCompile(`\{([^{}]*)\}\s*=\s*process\.env\b`)
	// computedName matches a lookup whose name is not written out.
	computedName = regexp.MustCompile(`\$\{!\w|\beval\s|\bprintenv\s+"?\$|(?i:\b(?:get)?env(?:iron)?)(?:\.get)?[[(]\s*[a-z_$]`)
	// ownDefault matches an assignment such as x=${x:-0}, or ${x:=0}. Its name is read if both names are the same, or there is only one.
	ownDefault   = regexp.MustCompile(`\b(\w+)=["']?\$\{?(\w+)|\$\{(\w+):?=`)
	makeVariable = regexp.MustCompile(`\$(?:\$\{?|[({])(\w+)`)
	unsetNames   = regexp.MustCompile(`\bunset((?:[ \t]+[\w-]+)+)`)
	importLine   = regexp.MustCompile(`(?m)^.*\b(import|require|require_relative|use|include|source)\b.*$`)
	codeSuffix   = regexp.MustCompile(`(?i)\.(py|[cm]?[jt]s|rb|pl|pm|php|r|lua|awk|jq|go|ps1|mk)$`)
)

// code is a script, or a file that a command runs.
type code struct {
	name     string // for errors
	text     string
	shell    *shellscript.Facts // nil: another language
	compiled bool
	guessed  bool // nothing names it, but a computed command may

	reads map[string]bool
}

// readers is the code of a command.
type readers struct {
	code       []*code
	usesInputs bool
	provided   map[string]bool // the command's own scripts set or unset these for the files that they call
}

// of returns the name of some code that reads a variable, or "" if there is none. onlyFiles leaves out the command's own scripts.
func (r *readers) of(variable string, onlyFiles bool) string {
	for _, c := range r.code {
		isOwn := c.name == ownCode
		switch {
		case isOwn && onlyFiles, !isOwn && r.provided[variable], c.guessed && r.usesInputs:
		case c.reads[variable], !r.usesInputs && c.mayRead(variable):
			return c.name
		}
	}
	return ""
}

// mayRead reports whether the name of a variable occurs in code whose lookups cannot be seen.
func (c *code) mayRead(variable string) bool {
	if c.compiled || !strings.Contains(c.text, variable) {
		return strings.Contains(c.text, variable)
	}
	return computedName.MatchString(c.text) && wordsOf(c.text).bare[variable] && (c.shell == nil || !c.shell.Sets(variable))
}

const ownCode = "the script"

// readers reads the command's code as it is now.
func (t *template) readers() *readers {
	s := codeSearch{fileSearch: t.searchFiles(), home: t.folder.current().dir, seen: map[string]bool{}}
	r := &readers{provided: map[string]bool{}}
	scripts := t.shellArguments()
	for _, script := range scripts {
		s.add(&code{name: ownCode, text: script, shell: shellscript.Analyze(script)})
	}
	for _, args := range [][]string{t.args, t.finalizer} {
		if len(args) > 0 && len(placeholder.ShellScripts(args)) == 0 {
			s.add(&code{name: ownCode, text: strings.Join(args, " ")})
			s.addCall(args[0])
		}
	}
	s.follow()
	r.code = s.code
	for _, c := range r.code {
		c.findReads()
		r.usesInputs = r.usesInputs || (!c.guessed && strings.Contains(c.text, inputsFileVariable))
		if c.name != ownCode || c.shell == nil {
			continue
		}
		for name := range wordsOf(c.text).bare {
			r.provided[name] = r.provided[name] || (c.shell.Sets(name) && !c.reads[name])
		}
		for _, match := range unsetNames.FindAllStringSubmatch(c.text, -1) {
			for _, name := range strings.Fields(match[1]) {
				r.provided[name] = true
			}
		}
	}
	return r
}

// findReads sets the variables that the code takes from its environment. A read that falls back on the file of inputs does not count.
func (c *code) findReads() {
	c.reads = map[string]bool{}
	if c.compiled {
		return
	}
	hasFallback := strings.Contains(c.text, inputsFileVariable)
	lookups := map[string]int{}
	for _, match := range envLookup.FindAllStringSubmatch(c.text, -1) {
		lookups[match[1]]++
	}
	for _, match := range envFields.FindAllStringSubmatch(c.text, -1) {
		for name := range wordsOf(match[1]).bare {
			lookups[name]++
		}
	}
	for name, n := range lookups {
		isAlsoKey := strings.Count(c.text, `"`+name+`"`)+strings.Count(c.text, `'`+name+`'`) > n
		c.reads[name] = (!hasFallback || !isAlsoKey) && (c.shell == nil || !c.shell.Sets(name))
	}
	switch {
	case isMakefile(c.name):
		for _, match := range makeVariable.FindAllStringSubmatch(c.text, -1) {
			c.reads[match[1]] = true
		}
	case c.shell != nil:
		c.findExpansions(hasFallback)
	}
}

func (c *code) findExpansions(hasFallback bool) {
	optional := map[string]bool{}
	for _, read := range c.shell.Reads {
		optional[read.Name] = optional[read.Name] || (hasFallback && read.HasDefault)
		c.reads[read.Name] = true
	}
	for name := range wordsOf(c.text).expanded { // also in quotes, as for sh -c, and in a script that cannot be parsed
		isJqArgument := strings.Contains(c.text, "as $"+name) || regexp.MustCompile(`--\w+ `+name+`\b`).MatchString(c.text)
		c.reads[name] = c.reads[name] || (!c.shell.Sets(name) && !isJqArgument)
	}
	for name, isOptional := range optional {
		c.reads[name] = !isOptional
	}
	for _, match := range ownDefault.FindAllStringSubmatch(c.text, -1) {
		if !hasFallback && match[1] == match[2] {
			c.reads[match[1]+match[3]] = true
		}
	}
}

func isMakefile(path string) bool {
	return strings.HasSuffix(strings.ToLower(path), "makefile") || filepath.Ext(path) == ".mk"
}

// codeSearch collects the code that a command may run.
type codeSearch struct {
	fileSearch
	home     string // the file's folder
	seen     map[string]bool
	code     []*code
	computed bool // a command, or the file that a shell gets, is not written out
}

func (s *codeSearch) add(c *code) { s.code = append(s.code, c) }

// follow adds the files that the code names, and those that these name in turn.
func (s *codeSearch) follow() {
	for i := 0; i < len(s.code); i++ { // the list grows
		if c := s.code[i]; !c.compiled {
			s.addNamedIn(c)
		}
	}
	if !s.computed {
		return
	}
	named, entries := len(s.code), 0
	_ = filepath.WalkDir(s.home, func(path string, entry fs.DirEntry, err error) error { // what cannot be read cannot be run
		switch entries++; {
		case err != nil:
		case entries > maxFolderEntries:
			return filepath.SkipAll
		case entry.IsDir() && path != s.home && (entry.Name()[0] == '.' || entry.Name() == "node_modules"):
			return filepath.SkipDir
		case filepath.Ext(path) == ".sh", filepath.Ext(path) == ".bash":
			s.addPath(path, true)
		}
		return nil //nolint:nilerr // the other files still count
	})
	for _, c := range s.code[named:] {
		c.guessed = true
	}
}

func (s *codeSearch) addNamedIn(c *code) {
	words := fileWord.FindAllString(c.text, -1)
	found := len(s.code)
	for i, word := range words {
		var previous string
		if i > 0 {
			previous = words[i-1]
		}
		s.addName(word, placeholder.IsShell(previous) || previous == "." || previous == "source")
		if previous == "-m" {
			s.addModule(word, ".py")
		}
	}
	if c.shell == nil {
		for _, line := range importLine.FindAllString(c.text, -1) {
			s.addImports(fileWord.FindAllString(line, -1), filepath.Ext(c.name))
		}
		return
	}
	for _, call := range c.shell.Calls {
		s.addCall(call[0])
		runsFile := placeholder.IsShell(call[0]) || call[0] == "." || call[0] == "source"
		isPattern := slices.ContainsFunc(words, func(word string) bool { return word == ".sh" }) // as in steps/*.sh
		if runsFile && len(call) > 1 && call[1] == "" && (len(s.code) == found || isPattern) {
			s.computed = true
		}
	}
	s.computed = s.computed || (c.shell.ComputesCommand && len(s.code) == found)
}

// addImports adds the modules of a line such as "from jobs import count".
func (s *codeSearch) addImports(words []string, suffix string) {
	for _, word := range words {
		s.addModule(word, suffix)
		if len(words) > 1 {
			s.addModule(words[1]+"."+word, suffix)
		}
	}
}

func (s *codeSearch) addModule(name, suffix string) {
	if !strings.Contains(name, "/") {
		name = strings.ReplaceAll(strings.TrimLeft(name, "."), ".", "/")
	}
	for _, file := range []string{"", "/__init__", "/__main__", "/index"} {
		s.addName(name+file+suffix, false)
	}
}

// addCall adds the script that a command's first word names in PATH, or the Makefile of make.
func (s *codeSearch) addCall(name string) {
	if name == "make" {
		for _, file := range []string{"GNUmakefile", "makefile", "Makefile"} {
			s.addName(file, false)
		}
	}
	if name == "" || strings.Contains(name, "/") {
		return
	}
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		s.addPath((&folder{dir: s.home}).resolve(filepath.Join(dir, name)), false)
	}
}

func (s *codeSearch) addName(word string, isShell bool) {
	names := []string{word}
	if start, rest, ok := strings.Cut(word, "/"); ok && (start == "" || start[0] == '$') { // as in "$(dirname "$0")/lib.sh"
		names = append(names, rest)
	}
	for _, dir := range s.dirs {
		for _, name := range names {
			s.addPath((&folder{dir: dir}).resolve(name), isShell)
		}
	}
}

// addPath adds a file, unless it is data. Of compiled programs it adds only the project's own, since others do not know its steps.
func (s *codeSearch) addPath(path string, isShell bool) {
	if s.seen[path] || len(s.code) >= maxCodeFiles {
		return
	}
	info, err := os.Stat(path) //nolint:gosec // G703: the operator's own file names it
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxProgramBytes {
		return
	}
	c := &code{name: path, text: readSmallFile(path)}
	relative, err := filepath.Rel(s.home, path)
	isOwn := err == nil && filepath.IsLocal(relative)
	if isOwn {
		c.name = relative
	}
	isExecutable := info.Mode()&0o111 != 0 || filepath.Ext(path) == ".exe"
	switch {
	case c.text == "" || strings.ContainsRune(c.text, 0):
		if !isOwn || !isExecutable || strings.HasPrefix(filepath.Base(path), "python") { // that of a virtual environment
			return
		}
		text, _ := os.ReadFile(path) //nolint:gosec // G304: the user's command names it
		c.text, c.compiled = string(text), bytes.ContainsRune(text, 0)
	case isShell, isShellFile(path, c.text):
		c.shell = shellscript.Analyze(c.text)
	case !strings.HasPrefix(c.text, "#!") && !codeSuffix.MatchString(path) && !isMakefile(path):
		return
	}
	s.seen[path] = true
	s.add(c)
	if isOwn {
		s.addDir(filepath.Dir(path))
	}
}

// ReaderOf returns the name of some code that reads a variable which the kind's command does not set, or "" if there is none.
func (k *Kind) ReaderOf(variable string) string { return k.template.readerOf(variable) }

// ReaderOf is [Kind.ReaderOf] for a step.
func (s *Step) ReaderOf(variable string) string { return s.template().readerOf(variable) }

func (t *template) readerOf(variable string) string {
	if t.isTaken(variable) {
		return ""
	}
	return t.readers().of(variable, false)
}
