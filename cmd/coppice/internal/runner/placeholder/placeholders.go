// Package placeholder puts the params of a run and the values of a row into the arguments of a command. It refuses a value that
// would become code, an option or another path. docs/reference/pipeline-file.md has the rules.
package placeholder

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/human"
)

var (
	braces = regexp.MustCompile(`\{\{[^{}]*\}\}|\$?\{[^{}]*\}`)
	// placeholderName matches what is meant as a placeholder even if no column has that name. Other braces are text.
	placeholderName = regexp.MustCompile(`^(|\.|/|//|/\.|#|%|[\pL_][\pL\d_-]*)$`)
	wordSeparators  = regexp.MustCompile(`[\s\pZ_-]+`)
	wordCharacters  = regexp.MustCompile(`[\pL\pM\pN]+`)
	texCommand      = regexp.MustCompile(`\\[a-zA-Z]{2,}$`)
)

// Values are what placeholders stand for. Without params and without a row, all braces are text.
type Values struct {
	Params map[string]string
	Row    Row // nil: the command has no row, so {} is text, as in find -exec

	paramsOnly bool // a name that is not a param is text
}

// Row has the values of a row, by column.
type Row map[string]json.RawMessage

// Fill returns a command with its placeholders replaced. allowOptions lets a value begin an argument with a dash.
func (f Values) Fill(command []string, allowOptions bool) ([]string, error) {
	if f.Row == nil && len(f.Params) == 0 {
		return command, nil
	}
	places := placesOf(command)
	if err := f.checkPlaces(command, places); err != nil {
		return nil, err
	}
	args := make([]string, len(command))
	operands := false // the argument follows "--"
	for i, template := range command {
		f := f.forArgument(template, places[i])
		if err := f.checkArgument(template, places[i].language); err != nil {
			return nil, err
		}
		args[i] = f.replace(template, func(name string) string {
			value, _ := f.value(name) // it has been checked
			return value
		})
		switch {
		case !f.hasPlaceholder(template): // after a script, "--" is only its $0
			operands = template == "--" && (i == 0 || !places[i-1].isCode)
		case strings.ContainsRune(args[i], 0):
			return nil, errors.New("an argument cannot have a NUL character")
		case strings.HasPrefix(args[i], "-") && template[0] != '-' && !operands && !allowOptions:
			return nil, fmt.Errorf(`%q would be read as an option; write ./%s for a file, put "--" before it, `+
				"or allow it with --allow-options (in a file, allow_options: true)", clip.String(args[i], 100), template)
		}
	}
	return args, nil
}

// forArgument returns the values for an argument. In a command without a row, a script keeps its own braces, as in awk '{print}'.
func (f Values) forArgument(arg string, at place) Values {
	if f.Row == nil && (at.isScript() || strings.Contains(arg, "%{")) { // curl has %{http_code}
		f.paramsOnly = true
	}
	return f
}

// CheckParams refuses params that [Values.Fill] would refuse with any row.
func CheckParams(command []string, params map[string]string, allowOptions bool) error {
	_, err := Values{Params: params, paramsOnly: true}.Fill(command, allowOptions)
	return err
}

// FillText replaces the placeholders of params in a text that is not an argument. Other braces stay as they are.
func FillText(text string, params map[string]string) string {
	return Values{Params: params, paramsOnly: true}.replace(text, func(name string) string { return params[name] })
}

// FillPath replaces the placeholders of params in the name of a file.
func FillPath(path string, params map[string]string) (string, error) {
	args, err := Values{Params: params}.Fill([]string{"", path}, true)
	if err != nil {
		return "", err
	}
	return args[1], nil
}

// Names returns what stands in the braces of each placeholder of a text.
func (f Values) Names(text string) (names []string) {
	f.replace(text, func(name string) string { names = append(names, name); return "" })
	return names
}

// Undoubled returns a text such as {{First Name}} that loses a pair of braces although it names no value, or "" if a command has none.
// It may belong to the template of another program.
func (f Values) Undoubled(args []string) string {
	if (f.Row == nil && len(f.Params) == 0) || !slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, "{{") }) {
		return ""
	}
	for i, at := range placesOf(args) {
		f := f.forArgument(args[i], at)
		for _, span := range braces.FindAllStringIndex(args[i], -1) {
			match := args[i][span[0]:span[1]]
			tripled := strings.HasSuffix(args[i][:span[0]], "{")
			if !tripled && !f.isPlaceholder(strings.Trim(match, "{}")) && f.replace(match, nil) != match {
				return match
			}
		}
	}
	return ""
}

// isPlaceholder reports whether a text in braces is meant as a placeholder, even if it has no value.
func (f Values) isPlaceholder(name string) bool {
	if _, isParam := f.Params[name]; isParam || f.Row[name] != nil {
		return true
	}
	return !f.paramsOnly && placeholderName.MatchString(name) && (f.Row != nil || strings.Trim(name, "./#%") != "")
}

// replace replaces the placeholders of an argument in one pass, so that braces in a value stay as they are.
func (f Values) replace(template string, value func(name string) string) string {
	return braces.ReplaceAllStringFunc(template, func(match string) string {
		name := strings.Trim(match, "{}")
		switch {
		case strings.HasPrefix(match, "{{") && name == strings.TrimSpace(name) && f.refuseMisspelled(name, false) != nil:
			return "{" + name + "}"
		case match[0] == '$', !f.isPlaceholder(name):
			return match
		case strings.HasPrefix(match, "{{"):
			return "{" + name + "}"
		}
		return value(name)
	})
}

func (f Values) hasPlaceholder(template string) bool { return len(f.Names(template)) > 0 }

func (f Values) value(name string) (string, error) {
	param, isParam := f.Params[name]
	switch raw, isColumn := f.Row[name]; {
	case isParam && isColumn && Text(raw) != param:
		return "", fmt.Errorf("{%s} is both a param and a column, with different values; rename one of them", name)
	case isParam:
		return param, nil
	case isColumn && name != "":
		return Text(raw), nil
	}
	columns := slices.Sorted(maps.Keys(f.Row))
	switch {
	case strings.Trim(name, "./") != "":
		return "", f.unknown(name)
	case len(columns) != 1:
		return "", fmt.Errorf("{%s} needs a row with one column; name one of %s", name, list(f.Row))
	}
	path := Text(f.Row[columns[0]])
	if path == "" { // its base and its directory would be "."
		return "", nil
	}
	if name == "//" {
		return filepath.Dir(path), nil
	}
	if strings.HasPrefix(name, "/") {
		path = filepath.Base(path)
	}
	if strings.HasSuffix(name, ".") && filepath.Ext(path) != filepath.Base(path) {
		path = strings.TrimSuffix(path, filepath.Ext(path))
	}
	return path, nil
}

// Text returns a JSON string without its quotes, null as nothing, and any other value as it is.
func Text(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// CheckPlaces refuses a placeholder whose value would be run. The row may be empty if its columns are not known yet.
func (f Values) CheckPlaces(args []string) error { return f.checkPlaces(args, placesOf(args)) }

func (f Values) checkPlaces(args []string, places []place) error {
	for i, arg := range args {
		switch {
		case !f.forArgument(arg, places[i]).hasPlaceholder(arg):
		case i == 0:
			return errors.New("the program's name cannot have a placeholder")
		case places[i].isCode && FillText(arg, f.Params) != arg:
			return fmt.Errorf(`a placeholder in the script %q would run its value as code; `+
				`each param is also an environment variable, so read that instead`, clip.String(arg, 100))
		case places[i].isCode:
			return fmt.Errorf(`a placeholder in the script %q would run its value as code; pass it as an argument, `+
				`as in sh -c 'gzip "$1"' sh {}; for the braces themselves, double them`, clip.String(arg, 100))
		}
	}
	return nil
}

// checkArgument refuses a value that would change what an argument means.
func (f Values) checkArgument(template string, script language) error {
	if !strings.Contains(template, "{") {
		return nil
	}
	reader := newScriptReader(script, template)
	for _, at := range braces.FindAllStringIndex(template, -1) {
		before, match, after := template[:at[0]], template[at[0]:at[1]], template[at[1]:]
		name := strings.Trim(match, "{}")
		if _, isParam := f.Params[strings.TrimSpace(name)]; isParam && strings.HasPrefix(match, "{{ ") { // as other tools write it
			return fmt.Errorf("%s is not a placeholder; did you mean {%s}?", match, strings.TrimSpace(name))
		}
		if match[0] == '$' || strings.HasPrefix(match, "{{") {
			continue
		}
		if !f.hasPlaceholder(match) {
			if err := f.refuseMisspelled(name, script != notScript || hasOwnBraces(before)); err != nil {
				return err
			}
			continue
		}
		switch value, err := f.value(name); {
		case err != nil:
			return err
		case !reader.isData(before, value, after):
			return fmt.Errorf("%q would run as code in the script %q; %s", clip.String(value, 100), clip.String(template, 100), script.remedy())
		case value == "" && script == notScript && isPathElement(before, after):
			remedy := "remove the row, or give it a value"
			if _, isParam := f.Params[name]; isParam {
				remedy = "give the param a value"
			}
			return fmt.Errorf("%s is empty, so %s would name another path; %s", match, clip.String(template, 100), remedy)
		}
	}
	return nil
}

// hasOwnBraces reports whether a brace after a text may be syntax, as within a GraphQL query or after a command of TeX.
func hasOwnBraces(before string) bool {
	return strings.Count(before, "{") > strings.Count(before, "}") && !strings.HasSuffix(before, `"`) || texCommand.MatchString(before)
}

// isPathElement reports whether what stands between two texts is a whole element of a path.
func isPathElement(before, after string) bool {
	begins := before == "" || os.IsPathSeparator(before[len(before)-1])
	if after == "" {
		return begins && before != ""
	}
	return os.IsPathSeparator(after[0]) && (begins || strings.HasSuffix(before, "="))
}

// refuseMisspelled refuses text in braces that was probably meant to name a column or a param. Scripts have braces of their own,
// such as { name } in jq.
func (f Values) refuseMisspelled(text string, inScript bool) error {
	padded := text != strings.TrimSpace(text)
	if f.paramsOnly || inScript && padded {
		return nil
	}
	fold := func(name string) string {
		return strings.ToLower(norm.NFC.String(wordSeparators.ReplaceAllString(name, "")))
	}
	punctuation := func(name string) string { return wordCharacters.ReplaceAllString(fold(name), "") }
	for param := range f.Params {
		if fold(param) == fold(text) {
			return fmt.Errorf("{%s} is not a param; did you mean {%s}?", text, param)
		}
	}
	var meant string
	var similar []string // in their form, such as several words
	for _, column := range slices.Sorted(maps.Keys(f.Row)) {
		if fold(column) == fold(text) {
			meant = column
		}
		if !placeholderName.MatchString(column) && punctuation(column) == punctuation(text) && strings.ContainsFunc(text, unicode.IsLetter) {
			similar = append(similar, column)
		}
	}
	switch meant = cmp.Or(meant, input.Nearest(text, similar)); {
	case meant != "":
		return fmt.Errorf("{%s} is not a column; did you mean {%s}?", text, meant)
	case !inScript && !padded && punctuation(text) == "" && (len(similar) > 0 || strings.IndexFunc(text, unicode.IsUpper) == 0):
		return f.unknown(text)
	}
	return nil
}

// unknown returns the error for a placeholder without a value.
func (f Values) unknown(name string) error {
	problem := "is not a column; the row has " + list(f.Row)
	if f.Row == nil {
		problem = "is not a param; the file has " + list(f.Params)
	} else if len(f.Params) > 0 {
		problem += ", and the params are " + list(f.Params)
	}
	return fmt.Errorf("{%s} %s; for the text itself, write {{%[1]s}}", name, problem)
}

// list returns the placeholders of columns or params, for an error.
func list[V any](values map[string]V) string {
	return human.OneLine("{"+strings.Join(slices.Sorted(maps.Keys(values)), "}, {")+"}", 300)
}
