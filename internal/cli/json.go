package cli

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"
)

// jsonFlag gives a reading command its --json.
func jsonFlag(cmd *cobra.Command, on *bool) {
	cmd.Flags().BoolVar(on, "json", false, "print JSON")
}

// noteMore says on stderr that a list may go on, and which flag has the rest, beside JSON too: a list that was cut looks like all there is.
// Commands defer it, for it comes below the list.
func noteMore[R any](a *App, rows []R, limit int, flag func(last R) string) {
	if len(rows) == limit {
		fmt.Fprintln(a.Err, "there may be more rows; next page: "+flag(rows[limit-1]))
	}
}

// writeJSON writes v indented. Lists must not be nil: a program that reads them expects [] where there is nothing.
func (a *App) writeJSON(v any) error {
	e := json.NewEncoder(a.Out)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false) // args and errors are shown as they are
	return e.Encode(v)
}

// writeJSONLine writes v in one line, for answers that go on.
func (a *App) writeJSONLine(v any) error {
	e := json.NewEncoder(a.Out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
