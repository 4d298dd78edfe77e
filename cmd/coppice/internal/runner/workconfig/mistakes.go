package workconfig

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/shellscript"
	"github.com/coppicehq/coppice/internal/input"
)

// This file finds what is valid in a command, but probably not what its author meant.

var (
	bracedName = regexp.MustCompile(`([$%]?\{+) ?([\w.-]+) ?\}+`)
	dollarName = regexp.MustCompile(`\$\{?(\w+)`)
	// ownBraces matches the signs that a dependency's name in braces belongs to another language, as in jq '{total}'.
	ownBraces = regexp.MustCompile(`COPPICE_INPUTS_FILE|\b(jq|yq|g?awk|python[\d.]*|node|ruby|perl)\b`)

	// upperVariable leaves out the dollar signs within a word, as in a password or its hash.
	upperVariable = regexp.MustCompile(`(?:^|[^\w$\\.])\$\{?([A-Z][A-Z0-9_]{2,})(?:$|[^\w$])`)
	expandsItself = regexp.MustCompile(`(^|/)(jq|yq|[gm]?awk|sed|perl|ssh|su|make|parallel|watch|pwsh|powershell)$`)

	shellOperator  = regexp.MustCompile(`^(&&|\|\|?|>>?|<)$`)
	takesOperators = regexp.MustCompile(`(^|/)(tr|expr|test|\[|[ef]?grep|parallel|watch)$`)
)

// review looks for mistakes in the command of a step or a kind.
type review struct {
	*loader
	template *template
	owner    value // the step or kind
	after    []string
	hasRows  bool
	outside  map[string]*Step // for an inner step, the steps of the file
}

func (r review) check(values *commandValues) {
	sample := placeholder.Values{Params: r.sampleParams}
	if values.finalizer != nil {
		r.arguments(*values.finalizer, r.template.finalizer, sample)
	}
	if r.hasRows {
		sample.Row = placeholder.Row{}
	}
	if values.script != nil {
		r.scriptField(value{values.script.node, r.owner.path})
	} else if values.command != nil {
		r.arguments(value{values.command.node, r.owner.path}, r.template.args, sample)
	}
	for _, env := range present(values.defaultEnv, values.env) {
		_ = env.entries(func(name, entry value) error { // it has been read before
			r.config.noteSetting(name.node.Value, setting{r.positionOf(name), &entry.node.Value})
			r.filledText(entry, entry.node.Value, readLater.MatchString(name.node.Value) || hasSpace(entry.node.Value))
			if !readLater.MatchString(name.node.Value) {
				r.workersVariables(entry, entry.node.Value)
			}
			return nil
		})
	}
}

func hasSpace(text string) bool { return strings.ContainsAny(text, " \t\n") }

// filledText checks a value of "env" or "each", in which only the placeholders of params are replaced.
func (r review) filledText(v value, text string, mayBeCode bool) {
	r.resultsInBraces(v, text)
	r.variablesWithoutShell(v, text, !mayBeCode)
	for _, match := range bracedName.FindAllStringSubmatch(text, -1) {
		name := match[2]
		isMeant := r.isParam(name) && !strings.Contains(match[0], " ")
		if isMeant || match[1][0] != '{' || r.stepNamed(name) != "" {
			continue
		}
		if meant := resembling(name, r.paramNames()); meant != "" {
			r.config.warnf(r.positionOf(v), "%s is not a placeholder, so it stays text; did you mean {%s}?", match[0], meant)
		}
	}
}

func (r review) paramNames() (names []string) {
	for _, p := range r.params {
		names = append(names, p.Name)
	}
	return names
}

// resembling returns the name that a word may have been meant as, or "".
func resembling(word string, names []string) string {
	if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, word) }); i >= 0 {
		return names[i]
	}
	if len(word) <= 2 || word == strings.ToUpper(word) {
		return ""
	}
	return input.Nearest(word, names)
}

// oldShell is [program.OldShell], unless a test has named one.
func (r review) oldShell() string { return cmp.Or(r.assumedOldShell, program.OldShell()) }

func (r review) scriptField(v value) {
	script := v.node.Value
	facts := r.shellCode(v)
	r.resultsInBraces(v, script)
	if program.IgnoresFirstLine(script) {
		r.config.warnf(r.positionIn(v, 1), `the #! line is ignored; set variables with "env", or run another program with "command"`)
	}
	if facts.UncheckedAnd > 0 {
		r.config.warnf(r.positionIn(v, facts.UncheckedAnd),
			`the script continues if the command before && fails; put the commands on separate lines, or use "if"`)
	}
	if facts.UncheckedNot > 0 {
		r.config.warnf(r.positionIn(v, facts.UncheckedNot), `a command after ! never stops the script; add "|| exit 1", or "|| true" if that is meant`)
	}
	if facts.UncheckedWait > 0 {
		r.config.warnf(r.positionIn(v, facts.UncheckedWait),
			`"wait" succeeds even if a background command has failed; wait for each process ID, or make the commands separate steps`)
	}
	if facts.NeedsNewBash > 0 && r.getenv != nil && r.oldShell() != "" {
		r.config.warnf(r.positionIn(v, facts.NeedsNewBash), "%s is old, and may continue after a failure in this line; "+
			"install bash 4.4 or newer (on macOS: brew install bash), which is then used", r.oldShell())
	}
	// Braces are no error, since they may belong to jq or find.
	const noPlaceholders = `a script has no placeholders, so %s stays text; for the value, write "$%s"`
	if r.hasRows && strings.Contains(script, "{}") && !usesArgument.MatchString(script) {
		r.config.warnf(r.positionOfText(v, "{}"), noPlaceholders, "{}", "1")
	}
	for _, p := range r.params {
		for _, text := range []string{"{" + p.Name + "}", "{{ " + p.Name + " }}", "{{ params." + p.Name + " }}"} {
			if strings.Contains(script, text) && !expands(script, p.Name) {
				r.config.warnf(r.positionOfText(v, text), noPlaceholders, text, p.Name)
			}
		}
	}
	for _, words := range facts.Calls {
		r.calledFile(v, words, facts)
	}
	for _, read := range facts.Reads {
		if read.Word == "1" && !read.HasDefault && !r.hasRows {
			r.config.warnf(r.positionIn(v, read.Line), `$1 is empty, because only a step with "each" has a row`)
		}
	}
}

func expands(script, name string) bool {
	return strings.Contains(script, "$"+name) || strings.Contains(script, "${"+name)
}

func (r review) positionOfText(v value, text string) position {
	before, _, _ := strings.Cut(v.node.Value, text)
	return r.positionIn(v, 1+strings.Count(before, "\n"))
}

func (r review) arguments(v value, args []string, sample placeholder.Values) {
	r.config.warnOfUndoubled(r.positionOf(v), sample, args)
	for _, i := range placeholder.ShellScripts(args) {
		r.shellCode(v.child(v.node.Content[i], ""))
	}
	line := strings.Join(args, " ")
	if sample.Row == nil { // with rows, a name that is not a column is refused
		r.resultsInBraces(v, line)
	}
	if strings.Contains(line, "$") && args[0] != "envsubst" && !placeholder.HasScript(args) {
		plain := withoutCode(args)
		for _, arg := range plain {
			r.variablesWithoutShell(v, arg, !r.mayBeQuery(arg, line))
		}
		r.variablesWithoutShell(v, line, false) // it repeats none of the mistakes
		r.workersVariables(v, strings.Join(plain, " "))
	}
	for i := 1; i < len(args)-1; i++ {
		isOperand := strings.HasPrefix(args[i-1], "-") && len(args[i]) == 1 // as in cut -d '|'
		if shellOperator.MatchString(args[i]) && !isOperand && !takesOperators.MatchString(args[0]) && !placeholder.HasScript(args) {
			r.config.warnf(r.positionOf(v), `no shell reads this, so %s and what follows are arguments of the program; use "script" instead`, args[i])
			break
		}
	}
	r.calledFile(v, args, &shellscript.Facts{})
}

// mayBeQuery reports whether an argument may have variables of its own, as in GraphQL or SQL, to which the command line passes a param.
func (r review) mayBeQuery(arg, line string) bool {
	isPassed := func(name string) bool { return strings.Count(line, "{"+name+"}") > strings.Count(line, "${"+name+"}") }
	return strings.ContainsAny(arg, " \n(") && slices.ContainsFunc(r.paramNames(), isPassed)
}

// calledFile warns if words run a shell file that reads the result of a step, but does not get it.
func (r review) calledFile(v value, words []string, caller *shellscript.Facts) {
	afterShell := len(words) > 1 && placeholder.IsShell(words[0])
	name := words[0]
	if afterShell {
		name = words[1]
	}
	if caller.Sources || (!afterShell && !strings.Contains(name, "/")) {
		return
	}
	dir := r.dir
	if afterShell || r.template.script != "" {
		dir = r.resolve(r.template.dir)
	}
	path := (&folder{dir: dir}).resolve(name)
	if r.fileFacts[path] == nil {
		put(&r.fileFacts, path, shellscript.Analyze(readShellFile(path, afterShell)))
	}
	facts := r.fileFacts[path]
	for _, read := range facts.Reads {
		if facts.Sources || read.HasDefault || len(r.byVariable[read.Name]) == 0 || !isVariableName(read.Name) {
			continue
		}
		if !caller.Sets(read.Name) && !r.isSet(read.Name) {
			text := r.config.warnf(r.positionOf(v), "$%s is empty in %s; %s", read.Name, filepath.Base(path), r.howToRead(r.stepNamed(read.Name)))
			put(&r.config.unset, text, read.Name)
		}
	}
}

// variablesWithoutShell reports $NAME for a param or a dependency, in a text that no shell reads. isPlain: nor does another language.
func (r review) variablesWithoutShell(v value, text string, isPlain bool) {
	for _, match := range dollarName.FindAllStringSubmatch(text, -1) {
		if name := match[1]; r.isParam(name) {
			r.config.reportf(isPlain, r.positionOf(v), "no shell reads this, so $%s stays text; for the param, write {%[1]s}", name)
		} else if step := r.stepNamed(name); slices.Contains(r.after, step) && isVariableName(name) {
			r.config.reportf(isPlain, r.positionOf(v), "no shell reads this, so $%s stays text; %s", name, r.howToRead(step))
		}
	}
}

// readLater matches the variables whose values a shell or the linker expands when it uses them, such as GIT_SSH_COMMAND.
var readLater = regexp.MustCompile(`(COMMAND|CMD|EDITOR|PAGER|LDFLAGS|RUN_PATH)$|^PS\d$`)

// workersVariables warns of $TOKEN or ${DB_PASSWORD} in a text that no shell reads.
func (r review) workersVariables(v value, text string) {
	for _, match := range upperVariable.FindAllStringSubmatch(text, -1) {
		if name := match[1]; !r.isParam(name) && !slices.Contains(r.after, r.stepNamed(name)) { // those have a warning of their own
			r.config.advisef(r.positionOf(v), `no shell reads this, so $%s stays text; for the worker's value, write "$%[1]s" in a "script", `+
				`and list %[1]s in "secrets" if it is one`, name)
		}
	}
}

// withoutCode returns the arguments of a command, apart from those in which a dollar sign may belong to another language.
func withoutCode(args []string) (plain []string) {
	if slices.ContainsFunc(args, expandsItself.MatchString) {
		return nil
	}
	for i, arg := range args {
		if i == 0 || !slices.Contains([]string{"-c", "-e", "-r", "--eval", "--command"}, args[i-1]) {
			plain = append(plain, arg)
		}
	}
	return plain
}

// resultsInBraces warns of the name of a dependency that is written as a placeholder.
func (r review) resultsInBraces(v value, text string) {
	if len(r.after) == 0 || !strings.Contains(text, "{") {
		return
	}
	isCode := v.node.Kind == yaml.ScalarNode || placeholder.HasScript(r.template.args)
	if isCode && ownBraces.MatchString(text) {
		return
	}
	for _, match := range bracedName.FindAllStringSubmatch(text, -1) {
		step := r.stepNamed(match[2])
		isPlaceholder := match[1] == "{" || (match[1] == "{{" && len(r.params) == 0)
		if isPlaceholder && slices.Contains(r.after, step) && !r.isParam(match[2]) && !expands(text, resultVariable(step)) {
			r.config.warnf(r.positionOfText(v, match[0]), "a result is not a placeholder, so %s stays text; %s", match[0], r.howToRead(step))
		}
	}
}

// shellCode checks a script, or an argument that a shell runs.
func (r review) shellCode(v value) *shellscript.Facts {
	facts, known := r.facts[v.node]
	if !known {
		facts = shellscript.Analyze(v.node.Value)
		put(&r.facts, v.node, facts)
		r.warnOfJoinedLines(v, facts)
		isScript := r.template.script == v.node.Value // an argument may have placeholders
		if facts.SyntaxError != "" && isScript && r.getenv != nil {
			r.config.advisef(r.positionIn(v, facts.ErrorLine), "the shell will probably refuse this script: %s", facts.SyntaxError)
		}
	}
	seen := map[string]bool{}
	for _, read := range facts.Reads {
		if seen[read.Word] || r.isSet(read.Name) {
			continue
		}
		seen[read.Word] = true
		problem, isCertain := r.whyEmpty(read, v.node.Value, facts.Sources || facts.ComputesVariables)
		switch at := r.positionIn(v, read.Line); {
		case isCertain:
			const wayOut = ` (if the worker has such a variable, list it in "pass_env")`
			r.config.addMistake(at, problem+wayOut, Mistake{key: read.Word, variable: read.Name})
		case problem != "":
			put(&r.config.unset, r.config.warnf(at, "%s", problem), read.Name)
		}
	}
	return facts
}

func (r review) isParam(name string) bool { return r.sampleParams[name] != "" }

// isSet reports whether the command gets a variable, as far as this process can tell.
func (r review) isSet(name string) bool {
	_, isInherited := os.LookupEnv(name)
	isResult := r.template.script != "" && isVariableName(name) && slices.Contains(r.after, r.stepNamed(name))
	return isInherited || isResult || r.template.isTaken(name)
}

// stepNamed returns the step that has a name or its variable, or "". It prefers a dependency.
func (r review) stepNamed(name string) (step string) {
	for _, step = range r.byVariable[resultVariable(name)] {
		if slices.Contains(r.after, step) {
			break
		}
	}
	return step
}

// whyEmpty describes an unset variable that resembles a step, a param or a row. Any other may come from the environment of a worker.
// So may one in capitals, and a script that sources a file may get any from there. Apart from those, the mistake is certain.
func (r review) whyEmpty(read shellscript.Read, script string, sources bool) (problem string, isCertain bool) {
	isUpper := read.Name == strings.ToUpper(read.Name) // as the variables of a worker usually are
	isCertain = !isUpper && !sources
	for word := read.Word; len(word) > len(read.Name); word = word[:max(0, strings.LastIndexAny(word, ".-"))] {
		if step := r.stepNamed(word); step != "" {
			return "the shell ends the name in $" + word + " after $" + read.Name + "; " + r.howToRead(step), isCertain && !read.HasDefault
		}
	}
	if read.HasDefault || !isVariableName(read.Name) {
		return "", false
	}
	empty := "$" + read.Name + " is empty; "
	if step := r.stepNamed(read.Name); step != "" {
		return empty + r.howToRead(step), isCertain
	}
	if sources || shellscript.IsBuiltIn(read.Name) {
		return "", false
	}
	names := r.paramNames()
	if r.template.script != "" {
		for _, step := range r.after {
			names = append(names, resultVariable(step))
		}
	}
	for _, name := range names {
		if rest, ok := strings.CutPrefix(read.Name, name+"_"); ok && !isUpper {
			return empty + "did you mean ${" + name + "}_" + rest + "?", isCertain
		}
	}
	if meant := resembling(read.Name, names); isVariableName(meant) && (!isUpper || !expands(script, meant)) {
		return empty + "did you mean $" + meant + "?", isCertain
	}
	if r.hasRows && script == r.template.script && !isUpper && !usesArgument.MatchString(script) {
		return empty + `a script gets its row as "$1", which is a JSON object if the row has several columns`, false
	}
	return "", false
}

// howToRead says how the command can get the result of a step.
func (r review) howToRead(step string) string {
	name := resultVariable(step)
	switch {
	case !strings.HasPrefix(r.owner.path, "steps."):
		return "only a step gets the results of other steps"
	case !slices.Contains(r.after, step) && r.outside[step] != nil:
		return notForInner(step)
	case !slices.Contains(r.after, step):
		return `for the result of ` + step + `, add that step to "after"`
	case !isVariableName(name):
		return "a variable cannot begin with a digit, so rename the step " + step + ", or read $COPPICE_INPUTS_FILE"
	}
	return `for the result of ` + step + `, write "$` + name + `" in a "script"`
}
