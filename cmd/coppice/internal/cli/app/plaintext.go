package app

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/tree"
)

// AddPlaintextFlag adds --allow to a command that stores payloads, and has no other use for that flag.
func (a *App) AddPlaintextFlag(cmd *cobra.Command) {
	AddAllowFlag(cmd.Flags(), &a.Flags.Allow, "with the `code` plaintext, store payloads without keys")
}

// PlaintextGuard returns the checks that a command makes before it stores a payload.
func (a *App) PlaintextGuard() *ops.PlaintextGuard {
	return &ops.PlaintextGuard{Allow: a.Flags.Allow.Has(tree.FindingPlaintext)}
}
