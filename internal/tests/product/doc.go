// Package product tests Coppice's features together, through public interfaces only.
//
// Each seed makes one scenario: it selects some features, inserts random trees that use them, and applies random actions
// of workers and operators. Every start of a handler is compared with what the scenario has done so far. At the end, each
// live job must have a true explanation, and must end once an operator has removed what it waits for.
//
// A scenario does one thing at a time, so its seed reproduces it. Go handlers run in the test kit, which also skips time.
// Attempts overlap, with each other and with the operator, because the remote worker keeps its claims between actions.
// Races between transactions are left to the tests of the protocols and to package chaos.
//
// To add a feature, add an exported method to the type features, in any file. It returns the feature's job options,
// actions and checks.
package product
