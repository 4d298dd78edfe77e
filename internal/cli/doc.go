// Package cli implements the coppice command. Each command is in a file that is named as it is typed: tree_show.go is
// "coppice tree show". The commands that trees and jobs share, such as cancel and hold, are in job_actions.go.
//
// A command parses its input with package input, calls the library, and prints the result: as text with package term,
// or with --json as a shape from package view. Logic that a program could use without a shell belongs in the library.
//
// # Adding a command
//
// workerList in worker.go is a short example.
//
//  1. Write a method of [App] that returns the *cobra.Command, and add it to its group, or to the root in root.go.
//     Give it a Short, a Long that opens with one sentence and fits one screen, an Example and Args.
//  2. Declare its flags with pflag; flags.go gives them their parsers. Add the common ones with addJSONFlag, or with
//     addChangeFlags if the command changes anything.
//  3. In RunE, reject invalid input with usage, then call App.open. Call App.confirm before a destructive change.
//  4. Define the JSON shape and its constructor in package view.
//  5. Write results to App.Out, and everything else to App.Err. Pass untrusted text through human.OneLine, and hints
//     that name a command through invocation.rewrite. Return errors, which exit.go prints and maps to exit codes.
//  6. Test it with newFixture, which runs commands in process, and regenerate docs/commands.md:
//     UPDATE_DOCS=1 go test ./internal/cli -run TestCommandReferenceIsCurrent
package cli
