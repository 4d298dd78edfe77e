package pipelinefile

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/importer/tabular"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// Rows returns the rows of a step, which all fit its command. It needs the inputs only for rows that another step lists.
func (f *File) Rows(ctx context.Context, s *workconfig.Step, values workconfig.Values) (rows []tabular.Row, err error) {
	secrets := secret.From(ctx)
	if f.Local != nil {
		if rows, known := f.Local.Rows[s]; known { // they were read before the run knew the secrets of workers
			return rows, checkSecrets(rows, secrets)
		}
	}
	each, err := s.EachFor(values.Params)
	switch {
	case err != nil:
	case each.File != "":
		rows, err = f.ReadFile(ctx, each)
	case each.Step != "":
		rows = rowsOf(values.Inputs[each.Step])
	default:
		rows = rowsOf(encode(each.List))
	}
	if err != nil {
		return nil, secrets.MaskError(err)
	}
	if err := cmp.Or(checkRowCount(s, rows), checkSecrets(rows, secrets)); err != nil {
		return nil, err
	}
	for _, row := range rows {
		values.Row = row.Args
		for _, step := range s.RowSteps() {
			if _, err := step.Fill(values); err != nil {
				return nil, fmt.Errorf("line %d of the rows: %w", row.Line, err)
			}
		}
	}
	if s.HasOnce() {
		return rows, checkDistinct(rows)
	}
	return rows, nil
}

// checkDistinct refuses identical rows of a once-only step, of which only the first would run.
func checkDistinct(rows []tabular.Row) error {
	lines := make(map[string]int, len(rows))
	for _, row := range rows {
		hash := standing.ArgsOf(payload.Cipher{}, "", row.Args).Hash()
		if first, ok := lines[hash]; ok {
			return fmt.Errorf("lines %d and %d of the rows are identical, and a once-only step would run only one of them; "+
				"remove one, or add an ID that tells them apart", first, row.Line)
		}
		lines[hash] = row.Line
	}
	return nil
}

func checkSecrets(rows []tabular.Row, secrets *secret.Masker) error {
	for _, row := range rows {
		if err := secrets.Check(row.Args); err != nil {
			return fmt.Errorf("line %d of the rows: %w", row.Line, err)
		}
	}
	return nil
}

// rowsOf returns a row for each element of an array other than null, or for each line of a text.
func rowsOf(result json.RawMessage) (rows []tabular.Row) {
	var values []json.RawMessage
	if json.Unmarshal(result, &values) != nil {
		for line := range strings.Lines(placeholder.Text(result)) {
			if (strings.HasPrefix(line, `{"`) || strings.HasPrefix(line, `"`)) && json.Valid([]byte(line)) { // as if it were the only line
				values = append(values, encode(json.RawMessage(line)))
			} else if strings.TrimSpace(line) != "" {
				values = append(values, encode(strings.TrimRight(line, "\r\n")))
			}
		}
	}
	values = slices.DeleteFunc(values, func(value json.RawMessage) bool { return string(value) == "null" })
	for i, value := range values {
		if value[0] != '{' {
			value = encode(map[string]json.RawMessage{"line": value})
		}
		rows = append(rows, tabular.Row{Line: i + 1, Key: fmt.Sprint(i + 1), Args: value})
	}
	return rows
}

// RowsError is the error of a step's job that cannot read its rows, or whose command refuses one of them.
type RowsError struct{ error }

func (e *RowsError) Unwrap() error { return e.error }

// addRows fans out to the rows of a step.
func (f *File) addRows(ctx context.Context, parent *runner.Job, s *workconfig.Step, values workconfig.Values) error {
	rows, err := f.Rows(ctx, s, values)
	if err != nil {
		return &RowsError{confidential(parent, err)}
	}
	jobs := make([]*treedoc.Job, len(rows))
	for i, row := range rows {
		jobs[i] = &treedoc.Job{Kind: s.Kind.Name, Key: &row.Key, Args: row.Args, Once: s.Job.Once}
		if s.Steps != nil {
			f.addInnerSteps(jobs[i], s, parent)
		}
	}
	if s.Steps != nil && f.Local != nil && f.Local.Reuse != nil {
		if err := RetryInOutage(ctx, func() error { return f.Local.Reuse(ctx, s, jobs) }); err != nil {
			return err
		}
	}
	children := make([]*tree.Node, len(jobs))
	for i, job := range jobs {
		if children[i], err = job.Node(); err != nil {
			return confidential(parent, err)
		}
	}
	return engine.FanOut(children...)
}
