package testdb

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// NewEncoded is New for a database with the given encoding, such as LATIN1. It is slower, because the database cannot be
// cloned from the template.
func NewEncoded(t testing.TB, encoding string) *DB {
	t.Helper()
	if encoding == "UTF8" {
		return New(t)
	}
	base := NewWith(t, Empty{})
	name := base.Name + "_e"
	db := &DB{
		Name: name, Schema: Schema, log: base.log,
		URL: strings.Replace(base.URL, base.Name, name, 1), Admin: strings.Replace(base.Admin, base.Name, name, 1),
	}
	owner := pgx.Identifier{base.Pool.Config().ConnConfig.User}.Sanitize()
	base.asAdmin(t, `CREATE DATABASE `+name+` OWNER `+owner+` TEMPLATE template0 LOCALE 'C' ENCODING '`+encoding+`'`)
	t.Cleanup(func() { base.asAdmin(t, `DROP DATABASE `+name+` WITH (FORCE)`) })
	if err := (tables{}).Migrate(t.Context(), db.URL); err != nil {
		t.Fatalf("migrate the %s database: %v", encoding, err)
	}
	db.Pool = db.NewPool(t, "")
	return db
}

// Set changes the database's defaults, each given as "name = value", and reconnects db.Pool.
func (db *DB) Set(t testing.TB, settings ...string) {
	t.Helper()
	var sql string
	for _, setting := range settings {
		sql += `ALTER DATABASE ` + pgx.Identifier{db.Name}.Sanitize() + ` SET ` + setting + `;`
	}
	db.asAdmin(t, sql)
	db.Pool.Reset()
}

// NewPool opens another pool, which is closed when the test ends. params is appended to the URL, as in
// "&client_encoding=UTF8".
func (db *DB) NewPool(t testing.TB, params string) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(db.URL + params)
	if err != nil {
		t.Fatalf("parse the URL of the test's database: %v", err)
	}
	config.MaxConns = poolSize
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		t.Fatalf("open a pool on the test's database: %v", err)
	}
	t.Cleanup(func() { closePool(t, pool) })
	return pool
}

func (db *DB) asAdmin(t testing.TB, sql string) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // cleanups call this too
	conn, err := pgx.Connect(ctx, db.Admin)
	if err != nil {
		t.Fatalf("connect as a superuser: %v", err)
	}
	defer func() { _ = conn.Close(ctx) }()
	if _, err := conn.Exec(ctx, sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}
