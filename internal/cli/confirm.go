package cli

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// maxAnswerBytes is how much of an answer is read.
const maxAnswerBytes = 4 << 10

// yesFlag gives a command that asks its --yes.
func yesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "do not ask for confirmation")
}

// confirm says what is about to be changed and returns nil if that is wanted: by --yes, or by an
// answer on a terminal. Nobody to ask is a wrong command line, not consent.
func (a *App) confirm(cmd *cobra.Command, yes bool, what string) error {
	fmt.Fprintln(a.Err, what)
	if yes {
		return nil
	}
	if !a.InTerminal {
		return usage(cmd, "stdin is not a terminal; pass --yes to confirm")
	}
	fmt.Fprint(a.Err, "Continue? [y/N] ")
	answers := make(chan string, 1)
	go func() { // which stays behind after Ctrl-C: nothing ends the reading of a terminal
		answer, _ := bufio.NewReader(io.LimitReader(a.In, maxAnswerBytes)).ReadString('\n')
		answers <- answer
	}()
	select {
	case <-cmd.Context().Done():
		fmt.Fprintln(a.Err, "\ninterrupted: no changes made")
		return cmd.Context().Err()
	case answer := <-answers:
		if !strings.HasSuffix(answer, "\n") {
			fmt.Fprintln(a.Err)
		}
		switch strings.ToLower(strings.TrimSpace(answer)) {
		case "y", "yes":
			return nil
		}
		return fmt.Errorf("aborted: no changes made")
	}
}
