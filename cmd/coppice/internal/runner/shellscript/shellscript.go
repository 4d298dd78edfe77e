// Package shellscript finds the facts about a shell script on which the checks of a file rest. They never change how a script runs.
package shellscript

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Facts describes a script. Lines count from 1, and 0 means that there is no such line.
type Facts struct {
	Reads   []Read // of the variables that the script never sets
	Sources bool   // it runs other text in its own shell, which may set any variable
	// ComputesVariables is true if it sets variables whose names it computes, as "export $(cat .env)" does.
	ComputesVariables bool
	// Calls has the first two words of each command, without repeats. A word with quotes or expansions is empty.
	Calls [][]string
	// Printing has those whose output may become the script's, because no pipe, substitution or redirection to /dev/null takes it.
	Printing [][]string
	// ComputesCommand is true if the name of a command has quotes or expansions.
	ComputesCommand bool

	// SyntaxError says why the script cannot be parsed, at ErrorLine. It then has no other facts.
	SyntaxError string
	ErrorLine   int

	// UncheckedAnd is the first line such as "a && b" after which the script continues although a has failed.
	UncheckedAnd int
	// UncheckedNot is the first line such as "! grep ERROR log" whose status is ignored.
	UncheckedNot int
	// UncheckedWait is the first line with a "wait" for all background commands, which ignores their statuses.
	UncheckedWait int
	// NeedsNewBash is the first line whose failure "set -e" may miss in a bash before 4.4.
	NeedsNewBash int

	set       map[string]bool
	hasMaps   bool // so a subscript may be text, which the parser reads as arithmetic
	quoted    []syntax.Node
	functions []syntax.Node
	muted     []syntax.Node // whose output is taken
}

// Read is a use of a variable or an argument.
type Read struct {
	Name       string
	Word       string // Name with the text that follows it, as in "1_extract" or "list-shops"
	HasDefault bool   // as in ${name:-x}
	Line       int
}

var (
	leadingWord = regexp.MustCompile(`^[\w.-]+`)
	leadingName = regexp.MustCompile(`^[A-Za-z_]\w*`)
	declaresMap = regexp.MustCompile(`\b(declare|local|typeset)\s+-\w*A`)
	checksCodes = regexp.MustCompile(`\$\?|\bset\s+\+(\w*e|o\s+errexit)`)
	builtIn     = regexp.MustCompile(`^(HOSTNAME|SECONDS|RANDOM|E?UID|PPID|GROUPS|REPLY|LINES|COLUMNS|USER)$`)
	// question matches the commands whose failure is an answer and not an error, and those that act on such an answer.
	question = regexp.MustCompile(`^(\[|test|true|:|[efpz]?grep|rg|cmp|diff|command|which|type|hash|read|kill|break|continue|exit|return)$`)
)

// Analyze does not fail for a script that it cannot parse, since the shell has the last word on its syntax.
func Analyze(text string) *Facts {
	f := &Facts{set: map[string]bool{}, hasMaps: declaresMap.MatchString(text)}
	file, err := syntax.NewParser().Parse(strings.NewReader(text), "")
	if err != nil {
		if f.hasMaps || strings.Contains(err.Error(), "((") { // the parser may have expected arithmetic where bash accepts other text
			return f
		}
		invalid, _ := errors.AsType[syntax.ParseError](err)
		f.SyntaxError = cmp.Or(invalid.Text, err.Error())
		f.ErrorLine = int(invalid.Pos.Line())
		return f
	}
	syntax.Walk(file, func(node syntax.Node) bool {
		f.visit(node, text)
		return true
	})
	f.Reads = slices.DeleteFunc(f.Reads, func(r Read) bool { return f.set[r.Name] })
	slices.SortFunc(f.Calls, slices.Compare)
	f.Calls = slices.CompactFunc(f.Calls, slices.Equal)
	f.findMissedFailures(file.Stmts, true)
	if checksCodes.MatchString(text) {
		f.UncheckedAnd = 0
		f.UncheckedNot = 0
	}
	if checksCodes.MatchString(text) || strings.Contains(text, "$!") {
		f.UncheckedWait = 0
	}
	return f
}

// IsBuiltIn reports whether a variable whose name is also a common word is set by the shell or the login.
func IsBuiltIn(name string) bool { return builtIn.MatchString(name) }

// Sets reports whether the script gives a variable a value.
func (f *Facts) Sets(name string) bool { return f.set[name] }

// IsQuoted reports whether the byte at an offset is within quotes.
func (f *Facts) IsQuoted(offset int) bool { return within(f.quoted, uint(offset)) }

func within(nodes []syntax.Node, offset uint) bool {
	return slices.ContainsFunc(nodes, func(n syntax.Node) bool { return n.Pos().Offset() <= offset && offset < n.End().Offset() })
}

func lineOf(node syntax.Node) int { return int(node.Pos().Line()) }

func (f *Facts) visit(node syntax.Node, text string) {
	switch n := node.(type) {
	case *syntax.SglQuoted, *syntax.DblQuoted:
		f.quoted = append(f.quoted, n)
	case *syntax.FuncDecl:
		f.functions = append(f.functions, n)
	case *syntax.ParamExp:
		f.expansion(n, text)
	case *syntax.CallExpr:
		f.call(n)
	case *syntax.BinaryCmd:
		if n.Op == syntax.Pipe || n.Op == syntax.PipeAll {
			f.muted = append(f.muted, n.X)
		}
	case *syntax.Stmt:
		if slices.ContainsFunc(n.Redirs, discardsOutput) {
			f.muted = append(f.muted, n)
		}
	case *syntax.WordIter:
		f.set[n.Name.Value] = true
	case *syntax.Assign:
		if n.Name != nil {
			f.set[n.Name.Value] = true
		} else if n.Value != nil && n.Value.Lit() == "" {
			f.ComputesVariables = true
		}
	case *syntax.ArithmExp:
		f.arithmetic(n.X, false)
	case *syntax.ArithmCmd:
		f.arithmetic(n.X, false)
	case *syntax.ParenArithm:
		f.arithmetic(n.X, false)
	case *syntax.UnaryArithm:
		f.arithmetic(n.X, n.Op == syntax.Inc || n.Op == syntax.Dec)
	case *syntax.BinaryArithm:
		compares := slices.Contains([]syntax.BinAritOperator{syntax.Eql, syntax.Neq, syntax.Leq, syntax.Geq}, n.Op)
		f.arithmetic(n.X, !compares && strings.HasSuffix(n.Op.String(), "="))
		f.arithmetic(n.Y, false)
	case *syntax.CmdSubst:
		f.muted = append(f.muted, n)
		if len(n.Stmts) > 1 || (len(n.Stmts) == 1 && f.isCompound(n.Stmts[0])) {
			f.NeedsNewBash = cmp.Or(f.NeedsNewBash, lineOf(n))
		}
	}
}

func discardsOutput(r *syntax.Redirect) bool {
	isOutput := r.Op == syntax.RdrAll || (r.Op == syntax.RdrOut && (r.N == nil || r.N.Value == "1"))
	return isOutput && r.Word.Lit() == "/dev/null"
}

// isCompound reports whether a statement may run several commands in turn.
func (f *Facts) isCompound(s *syntax.Stmt) bool {
	switch c := s.Cmd.(type) {
	case nil, *syntax.BinaryCmd:
		return false
	case *syntax.CallExpr:
		return slices.ContainsFunc(f.functions, func(n syntax.Node) bool { return n.(*syntax.FuncDecl).Name.Value == nameOf(c) })
	}
	return true
}

func (f *Facts) expansion(p *syntax.ParamExp, text string) {
	if p.Param == nil {
		return
	}
	offset := min(p.Param.Pos().Offset(), uint(len(text)))
	r := Read{Name: p.Param.Value, Word: leadingWord.FindString(text[offset:]), Line: lineOf(p)}
	if p.Exp != nil {
		r.HasDefault = strings.ContainsAny(p.Exp.Op.String(), "-+?")
		if strings.HasSuffix(p.Exp.Op.String(), "=") {
			f.set[r.Name] = true
		}
	}
	ofFunction := r.Word == r.Name && !leadingName.MatchString(r.Name) && within(f.functions, offset)
	if r.Word != "" && !ofFunction {
		f.Reads = append(f.Reads, r)
	}
}

// arithmetic records an operand, which can name a variable without a dollar sign.
func (f *Facts) arithmetic(operand syntax.ArithmExpr, isAssigned bool) {
	word, ok := operand.(*syntax.Word)
	switch {
	case !ok || !leadingName.MatchString(word.Lit()):
	case isAssigned:
		f.set[word.Lit()] = true
	case !f.hasMaps:
		f.Reads = append(f.Reads, Read{Name: word.Lit(), Word: word.Lit(), Line: lineOf(word)})
	}
}

func nameOf(c *syntax.CallExpr) string {
	if len(c.Args) == 0 {
		return ""
	}
	return c.Args[0].Lit()
}

func (f *Facts) call(c *syntax.CallExpr) {
	words := []string{nameOf(c)}
	if len(c.Args) > 1 {
		words = append(words, c.Args[1].Lit())
	}
	f.Calls = append(f.Calls, words)
	if len(c.Args) > 0 && !within(f.muted, c.Pos().Offset()) {
		f.Printing = append(f.Printing, words)
	}
	f.ComputesCommand = f.ComputesCommand || (len(c.Args) > 0 && words[0] == "")
	switch nameOf(c) {
	case ".", "source", "eval":
		f.Sources = true
	case "read", "mapfile", "readarray", "getopts":
		for _, arg := range c.Args[1:] {
			f.set[arg.Lit()] = true
		}
	case "printf":
		if len(c.Args) > 2 && c.Args[1].Lit() == "-v" {
			f.set[c.Args[2].Lit()] = true
		}
	case "set":
		if slices.ContainsFunc(c.Args, func(arg *syntax.Word) bool { return arg.Lit() == "--" || arg.Lit() == "" }) {
			f.set["1"] = true
		}
	}
}

// findMissedFailures visits statements that are not conditions. lastCounts says that the status of the last one is checked anyway,
// as that of a script or function.
func (f *Facts) findMissedFailures(statements []*syntax.Stmt, lastCounts bool) {
	for i, s := range statements {
		counts := lastCounts && i == len(statements)-1
		if s.Negated && !counts {
			f.UncheckedNot = cmp.Or(f.UncheckedNot, lineOf(s))
		}
		if s.Negated || s.Background {
			continue
		}
		mayBeMissed := false
		switch s.Cmd.(type) {
		case *syntax.TestClause, *syntax.ArithmCmd, *syntax.Subshell:
			mayBeMissed = true
		case *syntax.WhileClause, *syntax.ForClause, *syntax.Block, *syntax.IfClause:
			mayBeMissed = slices.ContainsFunc(s.Redirs, opensFile) // as in "done < missing"
		}
		if mayBeMissed && !counts {
			f.NeedsNewBash = cmp.Or(f.NeedsNewBash, lineOf(s))
		}
		switch c := s.Cmd.(type) {
		case *syntax.CallExpr:
			if len(c.Args) == 1 && nameOf(c) == "wait" {
				f.UncheckedWait = cmp.Or(f.UncheckedWait, lineOf(s))
			}
		case *syntax.BinaryCmd:
			if c.Op == syntax.AndStmt && !counts && !isCondition(c.X) && !isCondition(c.Y) {
				f.UncheckedAnd = cmp.Or(f.UncheckedAnd, lineOf(s))
			}
			f.findMissedFailures([]*syntax.Stmt{c.Y}, counts)
		case *syntax.Subshell:
			f.findMissedFailures(c.Stmts, true)
		case *syntax.FuncDecl:
			f.findMissedFailures([]*syntax.Stmt{c.Body}, true)
		case *syntax.Block:
			f.findMissedFailures(c.Stmts, counts)
		case *syntax.ForClause:
			f.findMissedFailures(c.Do, false)
		case *syntax.WhileClause:
			f.findMissedFailures(c.Do, false)
		case *syntax.IfClause:
			for ; c != nil; c = c.Else {
				f.findMissedFailures(c.Then, counts)
			}
		case *syntax.CaseClause:
			for _, item := range c.Items {
				f.findMissedFailures(item.Stmts, counts)
			}
		}
	}
}

func opensFile(r *syntax.Redirect) bool {
	return r.Op == syntax.RdrIn || r.Op == syntax.RdrOut || r.Op == syntax.AppOut
}

// isCondition reports whether one side of && shows that the list is meant as an "if".
func isCondition(s *syntax.Stmt) bool {
	if s.Negated {
		return true
	}
	switch c := s.Cmd.(type) {
	case *syntax.CallExpr:
		return nameOf(c) == "" || question.MatchString(nameOf(c))
	case *syntax.BinaryCmd:
		return isCondition(c.Y) || (c.Op == syntax.AndStmt && isCondition(c.X))
	}
	return true
}
