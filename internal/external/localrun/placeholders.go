package localrun

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/external/workconfig"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

var (
	braces = regexp.MustCompile(`\{\{[^{}]*\}\}|\$?\{[^{}]*\}`)
	// placeholderName matches what is meant as a placeholder even if no column has that name. Other braces are text.
	placeholderName = regexp.MustCompile(`^(|\.|/|//|/\.|#|%|[\pL_][\pL\d_-]*)$`)
)

// fields are the values of a row, by column.
type fields map[string]json.RawMessage

// Fill returns the command of a step for one row.
func Fill(s *workconfig.Step, row json.RawMessage) ([]string, error) {
	var f fields
	if err := json.Unmarshal(row, &f); err != nil {
		return nil, err
	}
	if err := checkPlaces(s.Args, f); err != nil {
		return nil, err
	}
	args := make([]string, len(s.Args))
	operands := false // the argument follows "--"
	for i, template := range s.Args {
		var failure error
		args[i] = f.replace(template, func(name string) string {
			value, err := f.value(name)
			failure = cmp.Or(failure, err)
			return value
		})
		switch {
		case failure != nil:
			return nil, failure
		case !f.hasPlaceholder(template): // after a script, "--" is only its $0
			operands = template == "--" && !isCode(s.Args, i-1)
		case strings.ContainsRune(args[i], 0):
			return nil, errors.New("an argument cannot have a NUL character")
		case strings.HasPrefix(args[i], "-") && template[0] != '-' && !operands && !s.AllowOptions:
			return nil, fmt.Errorf(`%q would be read as an option; write ./%s for a file, put "--" before it, `+
				"or allow it with --allow-options (in a file, allow_options: true)", tree.Clip(args[i], 100), template)
		}
	}
	return args, nil
}

// replace replaces the placeholders of an argument in one pass, so that braces in a value stay as they are.
func (f fields) replace(template string, value func(name string) string) string {
	return braces.ReplaceAllStringFunc(template, func(match string) string {
		name := strings.Trim(match, "{}")
		switch {
		case match[0] == '$', f[name] == nil && !placeholderName.MatchString(name):
			return match
		case strings.HasPrefix(match, "{{"):
			return "{" + name + "}"
		}
		return value(name)
	})
}

func (f fields) hasPlaceholder(template string) (found bool) {
	f.replace(template, func(string) string { found = true; return "" })
	return found
}

func (f fields) value(name string) (string, error) {
	if raw, ok := f[name]; ok && name != "" {
		return Text(raw), nil
	}
	columns := slices.Sorted(maps.Keys(f))
	known := human.OneLine("{"+strings.Join(columns, "}, {")+"}", 300)
	switch {
	case strings.Trim(name, "./") != "":
		return "", fmt.Errorf("{%s} is not a column; the row has %s; for the text itself, write {{%[1]s}}", name, known)
	case len(columns) != 1:
		return "", fmt.Errorf("{%s} needs a row with one column; name one of %s", name, known)
	}
	path := Text(f[columns[0]])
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

// checkPlaces refuses a placeholder whose value would be run. f is nil if the columns are not known yet.
func checkPlaces(args []string, f fields) error {
	for i, arg := range args {
		switch {
		case !f.hasPlaceholder(arg):
		case i == 0:
			return errors.New("the program's name cannot have a placeholder")
		case isCode(args, i):
			return fmt.Errorf(`a placeholder in the script %q would run its value as code; pass it as an argument, `+
				`as in sh -c 'gzip "$1"' sh {}; for the braces themselves, double them`, tree.Clip(arg, 100))
		}
	}
	return nil
}

// beforeCode matches the arguments that precede a script, with a NUL before and after each. The interpreter may follow a
// wrapper such as env, sudo or timeout.
var beforeCode = regexp.MustCompile(strings.NewReplacer(" ", `\x00`, "WORD", `[^\x00]*`, "NAME", `\x00([^\x00]*[/\\])?`, "EXE", `[\d.]*(\.exe)?`).
	Replace(`(NAME(a|ba|da|k|mk|z|c|tc|fi)?shEXE ` + shellOptions + `(-[a-zA-Z]*c[a-zA-Z]*|-[a-z]*c[a-z]*o WORD|--command) ` + shellOptions +
		`|NAME(python|pypy)EXE (-[WX] WORD |-WORD )*-[a-zA-Z]*c ` +
		`|NAME(perl|ruby|node|php|Rscript)EXE (-[eEI] WORD |-WORD )*(-\w*[eE]|--eval) |NAMEnodeEXE -p |NAMEphpEXE -r ` +
		`|NAME(su|runuser|flock) (WORD )*(-c|--command) |NAMEenv -S ` +
		`|NAME(?i:(cmd|powershell|pwsh)EXE (WORD )*[-/](c|k|command)) (WORD )*` +
		`|^NAMEsshEXE (-[a-zA-Z]*[BbcDEeFIiJLlmOoPpQRSWw] WORD |-[46AaCfGgKkMNnqsTtVvXxYy-]+ |-[Filop][^\x00]+ )*[^-\x00]WORD (WORD )*)$`))

const shellOptions = `([-+][a-z]*[oO] WORD |[-+]WORD )*`

// isCode reports whether a well-known shell or interpreter would run an argument.
func isCode(args []string, i int) bool {
	return i > 0 && beforeCode.MatchString("\x00"+strings.Join(args[:i], "\x00")+"\x00")
}
