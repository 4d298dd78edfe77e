package workconfig

import (
	"path/filepath"
	"regexp"
	"slices"
)

// A step that prints an array for each row works until the day on which it finds one row. Its output is then a single JSON array, and
// "each" takes the columns for the rows. Only the run can tell that of most programs, but a filter of jq shows it in the file.

// arrayPerItem is a filter that walks through a list, and ends by making an array of each item, as ".shops[] | [.region, .id]" does.
const arrayPerItem = `\s*\.[\w.]*\[\]\??\s*\|(?:[^']*\|)?\s*\[[^|']*\]\s*`

var (
	arrayFilter = regexp.MustCompile(`^` + arrayPerItem + `$`)
	// endsWithArrayFilter matches a script whose last command is jq with such a filter, and whose output goes nowhere else.
	endsWithArrayFilter = regexp.MustCompile(`\bjq [^'|\n]*'` + arrayPerItem + `'[^|>;&)\n]*\s*$`)
)

// findArrayRows reports the steps that certainly print an array for each of another step's rows.
func (l *pipelineLoader) findArrayRows() {
	for _, s := range l.Steps {
		if s.ListsRows && s.Each == nil && s.Kind.template.printsArrays() {
			l.mistakef(s.at, `this prints an array for each row, and if there is only one, "each" takes its elements for the rows; `+
				`print an object for each row, as in jq -c '.[] | {region, id}'`)
		}
	}
}

func (t *template) printsArrays() bool {
	if len(t.args) > 0 && filepath.Base(t.args[0]) == "jq" {
		return slices.ContainsFunc(t.args[1:], arrayFilter.MatchString)
	}
	return t.script != "" && endsWithArrayFilter.MatchString(t.script)
}
