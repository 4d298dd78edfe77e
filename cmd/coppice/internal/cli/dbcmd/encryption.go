package dbcmd

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/rekey"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func requireKeys(a *app.App, cmd *cobra.Command) error {
	if strings.TrimSpace(a.Env(app.KeysEnv)) == "" {
		return app.Usage(cmd, "%s is not set", app.KeysEnv)
	}
	return nil
}

// EncryptionCommand returns "coppice encryption".
func EncryptionCommand(a *app.App) *cobra.Command {
	return app.Group("encryption",
		"Manage encrypted payloads and their keys",
		`Manage encrypted payloads: the args, results, checkpoints and effect results of jobs.

`+app.KeysEnv+` lists keys as ID:SECRET, separated by commas. The first encrypts, and all
decrypt. If it is set, commands encrypt what they store; otherwise they store plaintext,
but not in a queue whose recent jobs are encrypted, unless you pass --allow plaintext.
Only commands that decrypt, export, show logs or wait for a result print plaintext.`,
		`  coppice encryption keygen 2026-01
  coppice encryption status
  coppice encryption reencrypt`,
		encryptionKeygen(a),
		encryptionStatus(a),
		encryptionReencrypt(a),
		encryptionDecrypt(a),
		encryptionDecryptExport(a),
	)
}

func encryptionKeygen(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "keygen NAME",
		Short: "Generate an encryption key",
		Long: `Print a new random key in the form of ` + app.KeysEnv + `.

NAME is the key's ID, which is stored with every payload that it encrypts. Never reuse one. The
command does not save the key anywhere.`,
		Example: "  coppice encryption keygen 2026-01\n  coppice encryption keygen 2026-01 > key.txt",
		Args:    app.Operands("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := payload.CheckKeyID(args[0]); err != nil {
				return app.Usage(cmd, "%v", err)
			}
			secret := make([]byte, encryption.KeySize)
			rand.Read(secret)
			_, err := fmt.Fprintf(a.Out, "%s:%s\n", args[0], base64.StdEncoding.EncodeToString(secret))
			return err
		},
	}
}

func encryptionStatus(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Count payloads by encryption key",
		Long: `Count the stored payloads by key and table.

A key that is not listed can be dropped, once no program encrypts with it. The command needs no
keys. It reads every job, including the history.`,
		Example: "  coppice encryption status\n  coppice encryption status --json",
		Args:    app.Operands(),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, _ []string) error {
			uses, err := s.KeysInUse(cmd.Context())
			if err != nil {
				return err
			}
			return app.WriteList(a, uses, "payloads", view.NewKeyUse, func(a *app.App, uses []rekey.KeyUse) error {
				t := term.NewTable("key~", "table", "payloads>")
				for _, u := range uses {
					t.AddRow(cmp.Or(human.OneLine(u.KeyID, payload.MaxKeyIDBytes), "(plaintext)"), u.Table, human.Count(u.Payloads))
				}
				return a.WriteTable(t)
			})
		}),
	}
	a.AddJSONFlag(cmd)
	return cmd
}

func encryptionReencrypt(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reencrypt",
		Short: "Encrypt all payloads with the current key",
		Long: `Encrypt all payloads with the current key, if they are plaintext or have another key.

The current key is the first in ` + app.KeysEnv + `. Every worker must already have it.

Workers can keep running, and the command can be interrupted. The exit code is 1 if some payloads
remain, because their key is missing or their jobs were busy: run it again.`,
		Example: "  coppice encryption reencrypt\n  coppice encryption reencrypt --yes --why \"yearly rotation\"",
		Args:    app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := requireKeys(a, cmd); err != nil {
				return err
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			return reencrypt(a, cmd, s)
		},
	}
	a.AddChangeFlags(cmd)
	return cmd
}

func reencrypt(a *app.App, cmd *cobra.Command, s *ops.Session) error {
	key, err := pgdb.Of(s.Store).Cipher().WriteKey()
	if err != nil {
		return err
	}
	uses, err := s.KeysInUse(cmd.Context())
	if err != nil {
		return err
	}
	got := rekey.Result{KeyID: key}
	if n := rekey.Outdated(uses, key); n > 0 {
		change := fmt.Sprintf("This encrypts %s with key %s. Workers without that key cannot run their jobs.", human.Plural(n, "payload"), key)
		if err := a.Confirm(cmd, change); err != nil {
			return err
		}
		if got, err = s.Reencrypt(cmd.Context()); err != nil {
			return fmt.Errorf("after %s: %w", human.Plural(got.Rewritten, "payload"), err)
		}
	}
	err = a.WriteResult(view.NewReencrypted(got), "encrypted %s with key %s", human.Plural(got.Rewritten, "payload"), key)
	if err != nil || got.Remaining == 0 {
		return err
	}
	return fmt.Errorf(`%s not under key %s, of which %s could not be decrypted; see "coppice encryption status"`,
		human.Plural(got.Remaining, "payload"), key, human.Count(got.Undecryptable))
}

func encryptionDecrypt(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "decrypt ID",
		Short:   "Show the plaintext of a job's payloads",
		Long:    `Decrypt the args, result, checkpoint and effect results of a job with ` + app.KeysEnv + `.`,
		Example: "  coppice encryption decrypt 4711\n  coppice encryption decrypt 4711 --json",
		Args:    app.Operands("ID"),
		RunE: a.WithID(func(cmd *cobra.Command, st *store.Store, id tree.ID) error {
			job, err := st.Job(cmd.Context(), id)
			if err != nil {
				return app.NotFound(err, "job", id)
			}
			if err := encryption.DecryptJob(st, job); err != nil {
				return fmt.Errorf("%w; check %s", err, app.KeysEnv)
			}
			return a.WriteResultFields(view.Payloads{ID: id, Args: job.Args, Result: job.Result, Checkpoint: job.Checkpoint, Steps: job.Steps},
				term.Field{"args", app.FormatJSON(job.Args)},
				term.Field{"result", app.FormatJSON(job.Result)},
				term.Field{"checkpoint", app.FormatJSON(job.Checkpoint)},
				term.Field{"steps done", app.FormatJSON(job.Steps)},
			)
		}),
	}
	a.AddJSONFlag(cmd)
	return cmd
}
