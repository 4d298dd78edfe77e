package report

import (
	"fmt"
	"io"

	"github.com/coppicehq/coppice/bench/record"
)

// Text writes all tables for a terminal.
func Text(s *record.Results, out io.Writer) error {
	if s.Size == record.Costs {
		return costsText(s, out)
	}
	for _, section := range Sections(s) {
		for _, t := range section.Tables {
			if err := t.Text(out); err != nil {
				return err
			}
		}
	}
	for _, r := range s.Runs {
		if err := writeStatements(out, fmt.Sprintf("%s at %s in round %d", r.Peer, r.Case, r.Round), r); err != nil {
			return err
		}
	}
	for _, p := range s.Peers {
		if p.Missing != "" {
			if _, err := fmt.Fprintf(out, "missing: %s: %s\n", p.Name, brief(p.Missing)); err != nil {
				return err
			}
		}
	}
	return nil
}
