package placeholder

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// This file finds the arguments that well-known programs run as code. It guards against mistakes, and cannot know every program.

// beforeCode matches the arguments that precede a script, with a NUL before and after each. The interpreter may follow a
// wrapper such as env, sudo or timeout.
//
//nolint:gochecknoglobals // never modified
var beforeCode = mustCompilePrefix(strings.NewReplacer(" ", `\x00`, "WORD", `[^\x00]*`, "NAME", `\x00([^\x00]*[/\\])?`, "EXE", `[\d.]*(\.exe)?`).
	Replace(`(NAME(a|ba|da|k|mk|z|c|tc|fi)?shEXE ` + shellOptions + `(-[a-zA-Z]*c[a-zA-Z]*|-[a-z]*c[a-z]*o WORD|--command) ` + shellOptions +
		`|NAME(python|pypy)EXE (-[WX] WORD |-WORD )*-[a-zA-Z]*c ` +
		`|NAME(perl|ruby|node|php|Rscript)EXE (-[eEI] WORD |-WORD )*(-\w*[eE]|--eval) |NAMEnodeEXE -p |NAMEphpEXE -r ` +
		`|NAME(su|runuser|flock) (WORD )*(-c|--command) |NAMEenv -S ` +
		`|NAME(?i:(cmd|powershell|pwsh)EXE (WORD )*[-/](c|k|command)) (WORD )*` +
		`|^NAMEsshEXE (-[a-zA-Z]*[BbcDEeFIiJLlmOoPpQRSWw] WORD |-[46AaCfGgKkMNnqsTtVvXxYy-]+ |-[Filop][^\x00]+ )*[^-\x00]WORD (WORD )*)`))

const shellOptions = `([-+][a-z]*[oO] WORD |[-+]WORD )*`

// place says how a program reads one of its arguments.
type place struct {
	isCode   bool     // it is a script that may have no placeholder at all
	language language // in any other script, each value is checked
}

func (p place) isScript() bool { return p.isCode || p.language != notScript }

// placesOf returns the place of each argument. The interpreter may follow a wrapper, such as timeout.
func placesOf(args []string) []place {
	places := make([]place, len(args))
	for i, isCode := range beforeCode.endsBefore(args) {
		places[i].isCode = isCode
	}
	if len(args) == 0 || hasWord("echo printf grep rg cp mv ls rsync git", programName(args[0])) { // these wrap nothing: "grep awk {}"
		return places
	}
	for at, arg := range args {
		if arg == "eval" && (at == 0 || !hasWord("deno yq", programName(args[at-1]))) {
			continue
		}
		if p := interpreterNamed(programName(arg)); p.language != notScript {
			p.markScripts(args[at+1:], places[at+1:])
		}
	}
	return places
}

// IsShell reports whether a program is a shell with the syntax of sh.
func IsShell(path string) bool { return hasWord("sh ash bash dash ksh mksh zsh", programName(path)) }

// ShellScripts returns the indexes of the arguments that a shell runs, as in sh -c SCRIPT.
func ShellScripts(args []string) (indexes []int) {
	shell := slices.IndexFunc(args, func(arg string) bool { return IsShell(arg) || hasWord("su runuser flock", programName(arg)) })
	if shell < 0 {
		return nil
	}
	for i, at := range placesOf(args) {
		if i > shell && at.isCode && (at.language == shellScript || at.language == notScript) && !strings.HasPrefix(args[i], "-") {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// HasScript reports whether a command passes code to a well-known program, which may give dollar signs a meaning.
func HasScript(args []string) bool { return slices.ContainsFunc(placesOf(args), place.isScript) }

// language is the syntax of a script, as far as it decides which values are data.
type language int

const (
	notScript language = iota
	shellScript
	programScript // awk, JavaScript and the like
	sedScript
	jqScript
	sqlScript
	mysqlScript // SQL in which a backslash is an escape
)

// interpreter says where a program takes its script. Options are separated by spaces.
type interpreter struct {
	language language
	script   string // the options whose value is a script
	file     string // the options whose value is the script's file
	value    string // other options that take a value
	pair     string // the options that take two
	operand  int    // which operand is the script if no option gives one, from 1; 0: none
	rest     bool   // so are all arguments after that operand
	runsFile bool   // the first operand is a script's file, and later options belong to that script
}

// interpreterNamed returns the zero value for an unknown program.
func interpreterNamed(name string) interpreter {
	switch name {
	case "awk", "gawk", "mawk", "nawk":
		return interpreter{
			language: programScript, script: "-e --source", file: "-f --file -E", operand: 1,
			value: "-F -v -i -l -W --assign --field-separator --include",
		}
	case "sed", "gsed":
		return interpreter{language: sedScript, script: "-e --expression", file: "-f --file", value: "-l", operand: 1}
	case "jq", "gojq", "yq":
		return interpreter{language: jqScript, file: "-f --from-file", value: "-L --indent", pair: "--arg --argjson --slurpfile --rawfile", operand: 1}
	case "node", "nodejs", "bun", "tsx", "ts-node":
		return interpreter{language: programScript, script: "-e -p --eval --print", value: "-r --require --import --input-type", runsFile: true}
	case "perl", "ruby", "lua", "luajit", "julia", "R", "Rscript", "osascript", "groovy", "elixir", "octave":
		return interpreter{language: programScript, script: "-e -E --eval", value: "-I -r -M", runsFile: true}
	case "python", "pypy", "py":
		return interpreter{language: programScript, script: "-c", value: "-W -X", runsFile: true}
	case "php":
		return interpreter{language: programScript, script: "-r -B -R -E", value: "-d -c", runsFile: true}
	case "mongo", "mongosh", "gnuplot":
		return interpreter{language: programScript, script: "-e --eval"}
	case "eval": // as in deno eval
		return interpreter{language: programScript, operand: 1}
	case "sh", "bash", "dash", "ksh", "zsh", "fish":
		return interpreter{language: shellScript, script: "-c --command", value: "-o -O --rcfile --init-file", runsFile: true}
	case "su", "runuser", "sg":
		return interpreter{language: shellScript, script: "-c --command"}
	case "ssh", "autossh":
		return interpreter{language: shellScript, value: "-B -b -c -D -E -e -F -I -i -J -L -l -m -O -o -P -p -Q -R -S -W -w", operand: 2, rest: true}
	case "psql":
		return interpreter{language: sqlScript, script: "-c --command", value: "-d -h -U -v -f -o"}
	case "mysql", "mariadb":
		return interpreter{language: mysqlScript, script: "-e --execute", value: "-D -h -u"}
	case "sqlite", "duckdb":
		return interpreter{language: sqlScript, script: "-c", value: "-cmd -init -separator -nullvalue", operand: 2, rest: true}
	}
	return interpreter{}
}

// programName returns "python" for /usr/bin/python3.12.
func programName(path string) string {
	return strings.TrimRight(strings.TrimSuffix(path[strings.LastIndexAny(path, `/\`)+1:], ".exe"), "0123456789.")
}

func hasWord(words, word string) bool {
	for known := range strings.FieldsSeq(words) {
		if known == word {
			return true
		}
	}
	return false
}

// markScripts sets the language of those of a program's arguments that are a script, or an option with a script attached.
func (p interpreter) markScripts(args []string, places []place) {
	mark := func(i int) { places[i].language = cmp.Or(places[i].language, p.language) }
	operands := 0
	for i := 0; i < len(args); i++ {
		switch {
		case args[i] == "": // as in sed -i ''
		case args[i][0] == '-':
			option, values := p.option(args[i])
			i += values
			if hasWord(p.script, option) && i < len(args) {
				mark(i)
			}
			if hasWord(p.script+" "+p.file, option) {
				p.operand = 0
			}
		case p.runsFile:
			return
		case operands+1 == p.operand:
			mark(i)
			for ; p.rest && i < len(args); i++ {
				mark(i)
			}
			return
		default:
			operands++
		}
	}
}

// option returns the option with a value that an argument has, if any, and how many of the next arguments belong to it.
func (p interpreter) option(arg string) (name string, values int) {
	known := p.script + " " + p.file + " " + p.value
	switch {
	case hasWord(p.pair, arg):
		return arg, 2
	case hasWord(known, arg):
		return arg, 1
	case strings.HasPrefix(arg, "--"):
		name, _, _ = strings.Cut(arg, "=")
		return name, 0
	case arg == "-pe" && hasWord(p.script, "-p"): // node reads it as one option
		return "-e", 1
	case arg == "-csv": // sqlite3's long options have one dash
		return "", 0
	}
	for i := 1; i < len(arg) && unicode.IsLetter(rune(arg[i])); i++ { // such as -ne or -F,
		if name = "-" + arg[i:i+1]; hasWord(known, name) && i == len(arg)-1 {
			return name, 1
		} else if hasWord(known, name) {
			return name, 0
		}
	}
	return "", 0
}

var (
	plainWord     = regexp.MustCompile(`^([\pL\pM\pN_]+|-?\d+(\.\d+)?)$`)
	shellWord     = regexp.MustCompile(`^[\pL\pM\pN_.,:/@%+=-]+$`)
	patternText   = regexp.MustCompile(`^[\pL\pM\pN_ .,:@%=-]*$`)
	qualifiedName = regexp.MustCompile(`^[\pL\pN_.]+$`)
	stringLiteral = regexp.MustCompile(`"(\\.|[^"\\])*"|'(\\.|[^'\\])*'`)
	// programRunsText and shellRunsText match code that may run its own strings.
	programRunsText = regexp.MustCompile(`(^|[^\w-])(system|exec\w*|eval|popen|spawn\w*)\b|[^|]\|&?\s*("|getline)`)
	shellRunsText   = regexp.MustCompile(`(^|[^\w.-])(eval|(ba|s)?sh)(\s|$)`)
	// clientCommand matches the start of a command that an SQL client runs itself, such as .import, outside any query in parentheses.
	clientCommand = regexp.MustCompile(`(^|\n)\s*([.\\]\w+|source) ([^(\n]|\([^)]*\))*$`)
	// sedText matches the start of a command that takes the rest of its line as text, or as the name of a file.
	sedText = regexp.MustCompile(`(^|[;\n])\s*(\d+|\$|/[^/]*/)?\s*[aicrw](\\\n)?[^\n]*$`)
	// sedDelimiter finds the character that ends the parts of a substitution.
	sedDelimiter = regexp.MustCompile(`(?:^|[^\pL])[sy]([[:punct:]])`)
)

// scriptReader follows an argument from one placeholder to the next, so that a long script is not analyzed again for each.
type scriptReader struct {
	language language
	runsText func() bool // see [language.runsText]
	sedRead  int         // how many bytes of a sed script have been read
	sedRest  string      // what follows the last complete substitution in them
}

func newScriptReader(l language, script string) *scriptReader {
	return &scriptReader{language: l, runsText: sync.OnceValue(func() bool { return l.runsText(script) })}
}

// isData reports whether a value stays one word, number or piece of a string between two parts of the script. Calls go from left to right.
func (r *scriptReader) isData(before, value, after string) bool {
	l := r.language
	if l == notScript || plainWord.MatchString(value) {
		return true
	}
	quote := openQuote(before)
	switch {
	case before+after == "" && l != shellScript && l != programScript: // the rows are meant as queries or edits
		return true
	case l == sedScript:
		return !strings.ContainsAny(value, r.sedSyntax(before)+"\\\n")
	case quote != 0 && l == sqlScript:
		return !strings.ContainsRune(value, rune(quote))
	case quote != 0 && (l == mysqlScript || l == jqScript):
		return !strings.ContainsAny(value, string(quote)+`\`)
	case quote == '`', quote != 0 && r.runsText(), quote == 0 && l == shellScript,
		(l == sqlScript || l == mysqlScript) && clientCommand.MatchString(before):
		return shellWord.MatchString(value)
	case quote == '"' && l == shellScript:
		return !strings.ContainsAny(value, "\"\\$`")
	case quote != 0:
		return !strings.ContainsAny(value, string(quote)+"\\{\r\n") // several languages run ${...} or #{...} in a string
	case l == programScript && strings.Count(before, "/")%2 == 1 && strings.Contains(after, "/"):
		return patternText.MatchString(value)
	}
	return l != programScript && qualifiedName.MatchString(value)
}

// runsText reports whether a script may run its own strings.
func (l language) runsText(script string) bool {
	code := stringLiteral.ReplaceAllString(script, `""`)
	if l == shellScript {
		return shellRunsText.MatchString(code)
	}
	return programRunsText.MatchString(code)
}

// sedSyntax returns the characters that have a meaning after the start of a sed script, besides the backslash and the line break.
func (r *scriptReader) sedSyntax(before string) string {
	const inPattern = "*[^$"
	r.sedRest += before[r.sedRead:]
	r.sedRead = len(before)
	for {
		rest := r.sedRest
		at := sedDelimiter.FindStringSubmatchIndex(rest)
		if at == nil && sedText.MatchString(rest) {
			return ""
		} else if at == nil {
			return inPattern + "/;"
		}
		delimiter := rest[at[2]:at[3]]
		parts := strings.SplitN(strings.NewReplacer(`\\`, "", `\`+delimiter, "").Replace(rest[at[1]:]), delimiter, 3)
		switch len(parts) {
		case 1:
			return delimiter + inPattern
		case 2: // the replacement
			return delimiter + "&"
		}
		r.sedRest = delimiter + parts[2] // the delimiter keeps a flag from looking like a command
	}
}

// openQuote returns the quote that is open at the end of a text, or 0.
func openQuote(text string) (quote byte) {
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\'' || c == '`'):
			quote = c
		}
	}
	return quote
}

// remedy says how a script gets any value as data.
func (l language) remedy() string {
	switch l {
	case shellScript:
		return "put the placeholder in quotes within the script, or read the row from standard input"
	case jqScript:
		return "pass it as a variable, as in jq --arg name {} '.[$name]'"
	case programScript:
		return "pass it as an argument, as in awk -v name={} or node -p 'process.argv[1]' {}"
	}
	return "pass it as an argument to a script that escapes it"
}
