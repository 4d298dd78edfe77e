package placeholder

import (
	"regexp/syntax"
	"slices"
)

// prefixPattern is a regular expression that is tested after every argument of a command, in one pass. Package regexp would have to
// start over for each argument, which takes quadratic time.
type prefixPattern struct{ program *syntax.Prog }

// mustCompilePrefix compiles an expression whose only assertion is ^.
func mustCompilePrefix(expression string) prefixPattern {
	parsed, err := syntax.Parse(`(?s:.*)`+expression, syntax.Perl)
	if err != nil {
		panic(err)
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		panic(err)
	}
	return prefixPattern{program}
}

// endsBefore reports for each argument whether a match ends just before it. In the text, a NUL precedes every argument.
func (p prefixPattern) endsBefore(args []string) []bool {
	instructions := p.program.Inst
	var current, next []uint32
	position := 1
	reachedAt := make([]int, len(instructions))
	var reach func(uint32)
	reach = func(at uint32) {
		if reachedAt[at] == position {
			return
		}
		reachedAt[at] = position
		switch in := &instructions[at]; in.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			reach(in.Out)
			reach(in.Arg)
		case syntax.InstCapture, syntax.InstNop:
			reach(in.Out)
		case syntax.InstEmptyWidth:
			if position == 1 {
				reach(in.Out)
			}
		default:
			next = append(next, at)
		}
	}
	read := func(r rune) {
		position++
		current = append(current[:0], next...)
		next = next[:0]
		for _, at := range current {
			if instructions[at].MatchRune(r) {
				reach(instructions[at].Out)
			}
		}
	}
	reach(uint32(p.program.Start))
	ends := make([]bool, len(args))
	previous := ""
	for i, arg := range args {
		for _, r := range previous {
			read(r)
		}
		read(0)
		ends[i] = slices.ContainsFunc(next, func(at uint32) bool { return instructions[at].Op == syntax.InstMatch })
		previous = arg
	}
	return ends
}
