package headline

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// fromTrace returns the exception and message of a Python, Node.js, Java or Go stack trace, followed by its root cause or the
// members of its group. It returns "" if the text has no trace.
func fromTrace(text string) string {
	if !strings.Contains(text, "\n") {
		return ""
	}
	lines := strings.Split(text, "\n")
	return oneLine(cmp.Or(fromPython(lines), fromGo(lines), fromFrames(lines)))
}

func withCauses(exception string, causes ...string) string {
	var others []string
	for _, c := range causes {
		if !strings.Contains(exception, c) && !slices.Contains(others, c) {
			others = append(others, c)
		}
	}
	if others == nil {
		return exception
	}
	return exception + " (caused by " + strings.Join(others, "; ") + ")"
}

var (
	groupMargin = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^ *\| ?`) })
	groupRule   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^ *(?:\+-)?\+-{8}`) })
	modulePath  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:(?:[a-z_]\w*|<locals>)\.)+([A-Z][\w$]*(?::|$))`) })
	className   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL_][\pL\w.$<>]*(?: \[\w+\])?(?::(?: |$)|$)`) })
)

func withoutModule(exception string) string { return modulePath().ReplaceAllString(exception, "$1") }

// fromPython reads the last traceback. An exception is the first line after its frames that is not indented.
func fromPython(lines []string) string {
	var chain, members []string
	var inFrames, inMessage, inGroup, chained bool
	for _, raw := range lines {
		margin := groupMargin().FindString(raw)
		line := raw[len(margin):]
		switch {
		case groupRule().MatchString(raw):
			inFrames, inMessage, inGroup = true, false, true
		case strings.HasPrefix(line, `  File "`):
			inFrames, inMessage, inGroup = true, false, inGroup && len(margin) > len("  | ")
		case strings.HasPrefix(line, "The above exception was"), strings.HasPrefix(line, "During handling of the above"):
			chained = true
		case line == "", strings.HasSuffix(line, "(most recent call last):"):
			inMessage = false
		case inMessage:
			chain[len(chain)-1] += " " + line
		case !inFrames || !className().MatchString(line):
		case inGroup:
			inFrames = false
			if margin != "" && !strings.Contains(line, " sub-exception") {
				members = append(members, withoutModule(line))
			}
		default:
			if !chained {
				chain = nil
			}
			chain, members = append(chain, withoutModule(line)), nil
			inFrames, inMessage, chained = false, true, false
		}
	}
	if chain == nil {
		return strings.Join(members, "; ")
	}
	last := chain[len(chain)-1]
	if members != nil {
		class, _, _ := strings.Cut(last, ":") // its message only counts the members
		return withCauses(class, members...)
	}
	return withCauses(last, chain[0])
}

var (
	goroutine = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^goroutine \d+ .*\]:$`) })
	goPanic   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:panic|fatal error): .*`) })
)

func fromGo(lines []string) string {
	before := lines[:max(slices.IndexFunc(lines, goroutine().MatchString), 0)]
	for _, line := range slices.Backward(before) {
		if found := goPanic().FindString(line); found != "" {
			found, _, _ = strings.Cut(found, " [recovered")
			return found
		}
	}
	return strings.Join(before, " ") // a recovered value, followed by debug.Stack
}

var (
	frame       = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s+at .*(?:\)|:\d+|\])(?: \{|,)?$`) })
	caret       = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*\^+$`) })
	javaThread  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^.*Exception in thread "[^"]*" `) })
	errorClass  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w.$]*(?:Error|Exception)\b`) })
	causedBy    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:Caused by|\s+\[?cause\]?): (.*[^ {])`) })
	nestedError = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^ {4}(\w*Error\b.*)`) })
)

// fromFrames reads a trace of Java or Node.js, in which the exception precedes its frames.
func fromFrames(lines []string) string {
	start := exceptionLine(lines)
	if start < 0 {
		return ""
	}
	exception := withoutModule(javaThread().ReplaceAllString(lines[start], ""))
	lines = lines[start+1:]
	if inner, ok := strings.CutSuffix(exception, "] {"); ok {
		exception = strings.TrimPrefix(inner, "[")
	} else {
		for _, line := range lines {
			if line == "" && strings.HasSuffix(exception, ":") {
				continue
			}
			if line == "" || frame().MatchString(line) || line == "Require stack:" || strings.HasPrefix(line, "(Use `node") {
				break
			}
			exception += " " + line
		}
	}
	var causes []string
	for _, line := range lines {
		if m := causedBy().FindStringSubmatch(line); m != nil {
			causes = []string{withoutModule(m[1])}
		} else if m := nestedError().FindStringSubmatch(line); m != nil {
			causes = append(causes, m[1])
		}
	}
	return withCauses(exception, causes...)
}

// exceptionLine returns the index of the line that names the exception, or -1. An uncaught one wins over any that were logged.
func exceptionLine(lines []string) int {
	crashed := slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "Node.js v") })
	for i, line := range slices.Backward(lines) {
		switch {
		case crashed && caret().MatchString(line): // it points into the source line
			return i + 1 + slices.IndexFunc(lines[i+1:], func(next string) bool { return next != "" })
		case strings.Contains(line, "Exception in thread") && javaThread().MatchString(line):
			return i
		}
	}
	start := -1
	for i := slices.IndexFunc(lines, frame().MatchString) - 1; i >= 0; i-- {
		switch {
		case lines[i] == "" && start >= 0 && (i == 0 || !strings.HasSuffix(lines[i-1], ":")):
			return start
		case errorClass().MatchString(lines[i]):
			return i
		case start < 0 && lines[i] != "" && lines[i] != "[...]":
			start = i
		}
	}
	return start
}
