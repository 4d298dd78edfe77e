package program

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
)

// CheckBatchArguments refuses the values that Windows would run if a program is a batch file. It starts such a file through cmd.exe,
// for which no quoting is safe. written are the program's arguments before they got their values.
func CheckBatchArguments(p *Program, written []string) error {
	isBatch := func(path string) bool {
		extension := strings.ToLower(filepath.Ext(strings.TrimRight(path, ". "))) // Windows ignores both
		return extension == ".bat" || extension == ".cmd"
	}
	if len(written) == 0 || (!isBatch(p.Path) && !isBatch(written[0])) {
		return nil
	}
	special := "\"&|<>^\r\n"
	for _, mark := range []string{"%", "!"} { // a pair encloses the name of a variable
		if strings.Count(strings.Join(p.Args, " "), mark) > 1 {
			special += mark
		}
	}
	for i, template := range written {
		for _, c := range special {
			if strings.Count(p.Args[i], string(c)) > strings.Count(template, string(c)) {
				return fmt.Errorf("%q would run as code, because cmd.exe reads the arguments of the batch file %s; "+
					"pass the value on standard input, or use another kind of program", clip.String(p.Args[i], 100), written[0])
			}
		}
	}
	return nil
}
