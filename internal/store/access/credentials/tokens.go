// Package credentials stores the HTTP API's tokens, browser sessions and nonces. It handles only hashes and ciphertext:
// package api creates and checks the secrets. No transaction here locks a job.
package credentials

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// ErrNoToken is wrapped by the error for a token that does not exist.
var ErrNoToken = errors.New("no such token")

// Token describes a bearer token, without its secret.
type Token struct {
	ID        int64
	Name      string
	Role      string
	Queues    []string // nil: all
	CreatedAt time.Time
	CreatedBy string
	ExpiresAt *time.Time // nil: never
	RevokedAt *time.Time // nil: not revoked
	Active    bool       // neither expired nor revoked when it was read
}

const (
	activeSQL    = `(revoked_at IS NULL AND (expires_at IS NULL OR expires_at > now()))`
	tokenColumns = `id, name, role, queues, created_at, created_by, expires_at, revoked_at, ` + activeSQL
)

func (t *Token) targets() []any {
	return []any{&t.ID, &t.Name, &t.Role, &t.Queues, &t.CreatedAt, &t.CreatedBy, &t.ExpiresAt, &t.RevokedAt, &t.Active}
}

func scanToken(row pgx.CollectableRow) (t Token, err error) {
	err = row.Scan(t.targets()...)
	return t, err
}

// createTokenSQL inserts a token and its audit row. It waits for no lock.
const createTokenSQL = `WITH token AS (
		INSERT INTO {s}.api_tokens (name, role, queues, expires_at, hash, created_by)
		VALUES ($1::text, $2::text, $3::text[], now() + $4::bigint * interval '1 microsecond', $5::bytea, $6::text) RETURNING *
	), audited AS (
		INSERT INTO {s}.audit (action, actor, reason, detail) SELECT 'token_create', $6::text, $7::text,
			json_build_object('token', id, 'name', name, 'role', role, 'queues', queues, 'expires_at', expires_at) FROM token
	) SELECT ` + tokenColumns + ` FROM token`

// CreateToken stores a token with the name, role and queues of t. A lifetime of zero means that it never expires.
func CreateToken(ctx context.Context, db *pgdb.DB, t Token, lifetime time.Duration, hash []byte, by storetype.By) (Token, error) {
	t, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{Commit: pgdb.DurableCommit}, scanToken, createTokenSQL,
		t.Name, t.Role, t.Queues, pgdb.OrNull(pgdb.MicrosUp(lifetime)), hash, by.Actor, pgdb.OrNull(by.Reason))
	if err != nil {
		return Token{}, fmt.Errorf("create a token: %w", err)
	}
	return t, nil
}

// GetToken returns a token and the hash of its secret, by api_tokens_pkey. It takes no locks. Errors: [ErrNoToken].
func GetToken(ctx context.Context, db *pgdb.DB, id int64) (t Token, hash []byte, err error) {
	err = db.Lookup(ctx, 0, pgdb.Step{
		SQL:  db.SQL(`SELECT ` + tokenColumns + `, hash FROM {s}.api_tokens WHERE id = $1::bigint`),
		Args: []any{id}, Rows: pgdb.ScanRow(append(t.targets(), &hash)...),
	})
	if err == nil && hash == nil {
		err = ErrNoToken
	}
	if err != nil {
		return Token{}, nil, fmt.Errorf("token %d: %w", id, err)
	}
	return t, hash, nil
}

// Tokens lists the active tokens, or all, oldest first. It reads the whole table and takes no locks.
func Tokens(ctx context.Context, db *pgdb.DB, all bool) ([]Token, error) {
	tokens, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), scanToken,
		`SELECT `+tokenColumns+` FROM {s}.api_tokens WHERE $1::boolean OR `+activeSQL+` ORDER BY id`, all)
	if err != nil {
		return nil, fmt.Errorf("list tokens: %w", err)
	}
	return tokens, nil
}

// revokeTokenSQL locks the token's row, by api_tokens_pkey, and returns its id unless it was revoked already.
const revokeTokenSQL = `WITH token AS (
		UPDATE {s}.api_tokens SET revoked_at = now() WHERE id = $1::bigint AND revoked_at IS NULL RETURNING id, name
	), audited AS (
		INSERT INTO {s}.audit (action, actor, reason, detail) SELECT 'token_revoke', $2::text, $3::text,
			json_build_object('token', id, 'name', name) FROM token
	) SELECT id FROM token`

// RevokeToken revokes a token. It returns false if it was revoked already. Errors: [ErrNoToken].
func RevokeToken(ctx context.Context, db *pgdb.DB, id int64, by storetype.By) (bool, error) {
	ids, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Commit: pgdb.DurableCommit}, pgx.RowTo[int64], revokeTokenSQL,
		id, by.Actor, pgdb.OrNull(by.Reason))
	if err != nil {
		return false, fmt.Errorf("revoke token %d: %w", id, err)
	}
	if len(ids) == 0 {
		_, _, err = GetToken(ctx, db, id)
	}
	return len(ids) > 0, err
}
