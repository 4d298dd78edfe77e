package cli

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/coppicehq/coppice/internal/shell"
	"github.com/coppicehq/coppice/tree"
)

// targetWords returns the flags of the command line that select the database and the schema, each after a space.
func (a *App) targetWords(g *globals) (words []string) {
	if g.databaseURL != "" {
		word, _ := a.databaseWord(a.databaseURL(g))
		words = append(words, " --database-url "+word)
	}
	if g.schema != "" {
		words = append(words, " --schema "+shell.Quote(g.schema))
	}
	return words
}

// suggestion matches a command in a message, up to a place where a flag may follow.
var suggestion = regexp.MustCompile("(^|[\\s\"`(])coppice (audit|doctor|(dlq bulk|dlq|job|migrate|queue|reaper|tree) [a-z]+)\\b( \\d+)?")

// retarget adds the database and schema of the command line to the commands that a message suggests. Without them, a
// pasted command would act on the same id in another database. A flag that the message has already is not repeated.
func (a *App) retarget(message string) string {
	flags := ""
	for _, word := range a.target {
		if !strings.Contains(message, word) {
			flags += word
		}
	}
	return suggestion.ReplaceAllStringFunc(message, func(command string) string { return command + flags })
}

// stepDoneCommand returns the command that marks a step as done. word is the step's name, quoted for the shell; it must
// not pass through retarget.
func (a *App) stepDoneCommand(id tree.ID, word string) string {
	return fmt.Sprintf("coppice dlq edit %d --step-done %s%s", id, word, strings.Join(a.target, ""))
}
