// Package cli is the root of the coppice command. Each family of commands has a package below it, such as jobcmd, and
// package app holds what they share. A file holds one command, as jobcmd/tree_show.go does, or several related ones, as
// servecmd/token.go does. Tests that run whole commands are in this package.
//
// A command parses its input with package input, calls the library, and prints the result: as text with package term,
// or with --json as a shape from package view. Logic that a program could use without a shell belongs in the library.
//
// # Adding a command
//
// workerList in queuecmd/worker.go is a short example.
//
//  1. Write a function that takes an [app.App] and returns the *cobra.Command. Add it to its parent, or in root.go.
//     Give it a Short, a Long that opens with one sentence and fits one screen, an Example and Args.
//  2. Declare its flags with pflag; app/flags.go gives them their parsers. Add the common ones with App.AddJSONFlag,
//     or with App.AddChangeFlags if the command changes anything. If it has more than eight flags, name the usual ones
//     with app.UsualFlags.
//  3. In RunE, reject invalid input with app.Usage, then call App.SessionOfAll; with nothing to reject, use App.WithAll.
//     Call App.Confirm before a destructive change.
//  4. Define the JSON shape and its constructor in package view.
//  5. Write results to App.Out, and everything else to App.Err. Pass untrusted text through human.OneLine, and hints
//     that name a command through App.Hint. Return errors, which app/exit.go prints and maps to exit codes.
//  6. Test it with newFixture, which runs commands in process, and regenerate docs/reference/commands.md:
//     make generate
package cli
