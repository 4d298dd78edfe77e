package cli

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/store/payload"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/rekey"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// keysEnv has the encryption keys. They have no flag, since other users can see a command's arguments.
const keysEnv = "COPPICE_ENCRYPTION_KEYS"

// codec returns the keyring of the environment, or nil if there is none.
func (a *App) codec() (store.Codec, error) {
	text := strings.TrimSpace(a.Env(keysEnv))
	if text == "" {
		return nil, nil
	}
	keyring, err := encryption.ParseKeyring(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", keysEnv, strings.TrimPrefix(err.Error(), "coppice: "))
	}
	return keyring, nil
}

func (a *App) requireKeys(cmd *cobra.Command) error {
	if strings.TrimSpace(a.Env(keysEnv)) == "" {
		return usage(cmd, "%s is not set", keysEnv)
	}
	return nil
}

func (a *App) encryptionCommand() *cobra.Command {
	return group("encryption",
		"Manage encrypted payloads and their keys",
		`Manage encrypted payloads: the args, results, checkpoints and step results of jobs.

`+keysEnv+` lists keys as ID:SECRET, separated by commas. The first encrypts, and all
decrypt. If it is set, commands encrypt what they store; otherwise they store plaintext.
Only "coppice encryption decrypt" and commands that wait for a result print plaintext.`,
		`  coppice encryption keygen 2026-01
  coppice encryption status
  coppice encryption reencrypt`,
		a.encryptionKeygen(),
		a.encryptionStatus(),
		a.encryptionReencrypt(),
		a.encryptionDecrypt(),
	)
}

func (a *App) encryptionKeygen() *cobra.Command {
	return &cobra.Command{
		Use:   "keygen NAME",
		Short: "Generate an encryption key",
		Long: `Print a new random key in the form of ` + keysEnv + `.

NAME is the key's ID, which is stored with every payload that it encrypts. Never reuse one. The
command does not save the key anywhere.`,
		Example: "  coppice encryption keygen 2026-01\n  coppice encryption keygen 2026-01 > key.txt",
		Args:    operands("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := payload.CheckKeyID(args[0]); err != nil {
				return usage(cmd, "%v", err)
			}
			secret := make([]byte, encryption.KeySize)
			rand.Read(secret)
			_, err := fmt.Fprintf(a.Out, "%s:%s\n", args[0], base64.StdEncoding.EncodeToString(secret))
			return err
		},
	}
}

func (a *App) encryptionStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Count payloads by encryption key",
		Long: `Count the stored payloads by key and table.

A key that is not listed can be dropped, once no program encrypts with it. The command needs no
keys. It reads every job, including the history.`,
		Example: "  coppice encryption status\n  coppice encryption status --json",
		Args:    operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			st, err := a.open(cmd.Context())
			if err != nil {
				return err
			}
			uses, err := encryption.KeysInUse(cmd.Context(), st)
			if err != nil {
				return err
			}
			return writeList(a, uses, "payloads", view.NewKeyUse, func(uses []encryption.KeyUse) error {
				t := term.NewTable("key~", "table", "payloads>")
				for _, u := range uses {
					t.AddRow(cmp.Or(human.OneLine(u.KeyID, payload.MaxKeyIDBytes), "(plaintext)"), u.Table, human.Count(u.Payloads))
				}
				return a.WriteTable(t)
			})
		},
	}
	a.addJSONFlag(cmd)
	return cmd
}

func (a *App) encryptionReencrypt() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reencrypt",
		Short: "Encrypt all payloads with the current key",
		Long: `Encrypt every payload that is plaintext or has another key with the current key.

That is the first key in ` + keysEnv + `. Every worker must already have it.

Workers can keep running, and the command can be interrupted. The exit code is 1 if some payloads
remain, because their key is missing or their jobs were busy: run it again.`,
		Example: "  coppice encryption reencrypt\n  coppice encryption reencrypt --yes --why \"yearly rotation\"",
		Args:    operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.requireKeys(cmd); err != nil {
				return err
			}
			st, err := a.open(cmd.Context())
			if err != nil {
				return err
			}
			return a.reencrypt(cmd, st)
		},
	}
	a.addChangeFlags(cmd)
	return cmd
}

func (a *App) reencrypt(cmd *cobra.Command, st *store.Store) error {
	key, err := pgdb.Of(st).Cipher().WriteKey()
	if err != nil {
		return err
	}
	uses, err := encryption.KeysInUse(cmd.Context(), st)
	if err != nil {
		return err
	}
	got := encryption.Reencrypted{KeyID: key}
	if n := rekey.Outdated(uses, key); n > 0 {
		change := fmt.Sprintf("This encrypts %s with key %s. Workers without that key cannot run their jobs.", human.Plural(n, "payload"), key)
		if err := a.confirm(cmd, change); err != nil {
			return err
		}
		if got, err = encryption.Reencrypt(cmd.Context(), st, a.flags.by); err != nil {
			return fmt.Errorf("after %s: %w", human.Plural(got.Rewritten, "payload"), err)
		}
	}
	err = a.writeResult(view.NewReencrypted(got), "encrypted %s with key %s", human.Plural(got.Rewritten, "payload"), key)
	if err != nil || got.Remaining == 0 {
		return err
	}
	return fmt.Errorf(`%s not under key %s, of which %s could not be decrypted; see "coppice encryption status"`,
		human.Plural(got.Remaining, "payload"), key, human.Count(got.Undecryptable))
}

func (a *App) encryptionDecrypt() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "decrypt ID",
		Short:   "Show the plaintext of a job's payloads",
		Long:    `Show the args, result, checkpoint and step results of a job, decrypted with ` + keysEnv + `.`,
		Example: "  coppice encryption decrypt 4711\n  coppice encryption decrypt 4711 --json",
		Args:    operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			st, id, err := a.openWithID(cmd, args[0])
			if err != nil {
				return err
			}
			job, err := st.Job(cmd.Context(), id)
			if err != nil {
				return notFound(err, "job", id)
			}
			if err := encryption.DecryptJob(st, job); err != nil {
				return fmt.Errorf("%w; check %s", err, keysEnv)
			}
			if a.flags.json {
				return a.WriteJSON(view.Payloads{ID: id, Args: job.Args, Result: job.Result, Checkpoint: job.Checkpoint, Steps: job.Steps})
			}
			return a.WriteFields(
				term.Field{"args", formatJSON(job.Args)},
				term.Field{"result", formatJSON(job.Result)},
				term.Field{"checkpoint", formatJSON(job.Checkpoint)},
				term.Field{"steps done", formatJSON(job.Steps)},
			)
		},
	}
	a.addJSONFlag(cmd)
	return cmd
}
