package workconfig

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/cmd/coppice/internal/external/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/external/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/external/shellscript"
	"github.com/coppicehq/coppice/internal/input"
)

// This file finds what is valid in a command, but probably not what its author meant.

var (
	bracedName = regexp.MustCompile(`([$%]?\{+) ?([\w.-]+) ?\}+`)
	dollarName = regexp.MustCompile(`\$\{?(\w+)`)
	// ownBraces matches the signs that a dependency's name in braces belongs to another language, as in jq '{total}'.
	ownBraces = regexp.MustCompile(`COPPICE_INPUTS_FILE|\b(jq|yq|g?awk|python[\d.]*|node|ruby|perl)\b`)
)

// review looks for mistakes in the command of a step or a kind.
type review struct {
	*loader
	template *template
	owner    value // the step or kind
	after    []string
	hasRows  bool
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
	} else {
		r.arguments(value{values.command.node, r.owner.path}, r.template.args, sample)
	}
	if values.env != nil {
		_ = values.env.entries(func(name, entry value) error { // it has been read before
			r.config.noteSetting(name.node.Value, setting{r.positionOf(name), &entry.node.Value})
			r.resultsInBraces(entry, entry.node.Value)
			r.variablesWithoutShell(entry, entry.node.Value)
			return nil
		})
	}
}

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
	if facts.NeedsNewBash > 0 && r.getenv != nil && program.OldShell() != "" {
		r.config.warnf(r.positionIn(v, facts.NeedsNewBash), "%s is old, and may continue after a failure in this line; "+
			"install bash 4.4 or newer (on macOS: brew install bash), which is then used", program.OldShell())
	}
	// Braces are no error, since they may belong to jq or find.
	const noPlaceholders = `a script has no placeholders, so {%s} stays text; for the value, write "$%s"`
	if r.hasRows && strings.Contains(script, "{}") && !usesArgument.MatchString(script) {
		r.config.warnf(r.positionOfText(v, "{}"), noPlaceholders, "", "1")
	}
	for _, p := range r.params {
		if strings.Contains(script, "{"+p.Name+"}") && !expands(script, p.Name) {
			r.config.warnf(r.positionOfText(v, "{"+p.Name+"}"), noPlaceholders, p.Name, p.Name)
		}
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
		r.variablesWithoutShell(v, line)
	}
}

// variablesWithoutShell warns of $NAME for a param or a dependency, in a text that no shell reads.
func (r review) variablesWithoutShell(v value, text string) {
	for _, match := range dollarName.FindAllStringSubmatch(text, -1) {
		if name := match[1]; r.isParam(name) {
			r.config.warnf(r.positionOf(v), "no shell reads this, so $%s stays text; for the param, write {%[1]s}", name)
		} else if step := r.stepNamed(name); slices.Contains(r.after, step) && isVariableName(name) {
			r.config.warnf(r.positionOf(v), "no shell reads this, so $%s stays text; %s", name, r.howToRead(step))
		}
	}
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
	}
	seen := map[string]bool{}
	for _, read := range facts.Reads {
		if seen[read.Word] || r.isSet(read.Name) {
			continue
		}
		seen[read.Word] = true
		if problem := r.whyEmpty(read, facts.Sources); problem != "" {
			put(&r.config.unset, r.config.warnf(r.positionIn(v, read.Line), "%s", problem), read.Name)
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

// whyEmpty describes an unset variable that resembles a step or a param. Any other may come from the environment of a worker.
func (r review) whyEmpty(read shellscript.Read, sources bool) string {
	for word := read.Word; len(word) > len(read.Name); word = word[:max(0, strings.LastIndexAny(word, ".-"))] {
		if step := r.stepNamed(word); step != "" {
			return "the shell ends the name in $" + word + " after $" + read.Name + "; " + r.howToRead(step)
		}
	}
	if read.HasDefault || !isVariableName(read.Name) {
		return ""
	}
	empty := "$" + read.Name + " is empty; "
	if step := r.stepNamed(read.Name); step != "" {
		return empty + r.howToRead(step)
	}
	if sources || read.Name == strings.ToUpper(read.Name) {
		return ""
	}
	var names []string
	for _, p := range r.params {
		names = append(names, p.Name)
	}
	if r.template.script != "" {
		for _, step := range r.after {
			names = append(names, resultVariable(step))
		}
	}
	for _, name := range names {
		if rest, ok := strings.CutPrefix(read.Name, name+"_"); ok {
			return empty + "did you mean ${" + name + "}_" + rest + "?"
		}
	}
	if meant := input.Nearest(read.Name, names); isVariableName(meant) && len(read.Name) > 2 {
		return empty + "did you mean $" + meant + "?"
	}
	return ""
}

// howToRead says how the command can get the result of a step.
func (r review) howToRead(step string) string {
	name := resultVariable(step)
	switch {
	case !strings.HasPrefix(r.owner.path, "steps."):
		return "only a step gets the results of other steps"
	case !slices.Contains(r.after, step):
		return `for the result of ` + step + `, add that step to "after"`
	case !isVariableName(name):
		return "a variable cannot begin with a digit, so rename the step " + step + ", or read $COPPICE_INPUTS_FILE"
	}
	return `for the result of ` + step + `, write "$` + name + `" in a "script"`
}
