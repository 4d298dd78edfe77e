// Package pglocal runs a private PostgreSQL server, so that neither a first try of Coppice nor its tests need a server
// set up beforehand.
//
// [Start] finds or downloads the server's binaries, creates a cluster in the user's cache folder, starts it and returns
// its connection URL. The server listens on a unix socket that only its owner can reach or, where that is not possible,
// on the loopback address with a password. It never runs as root.
//
// Binaries are downloaded from Maven Central, or from the mirror that [MirrorEnv] names,
// and verified against the SHA-256 checksum published beside them.
//
// Programs that start the same cluster share one server. Each holds a file lock while it uses the server, and the last
// to close it stops it. The kernel releases the lock of a killed program, so no manual cleanup is needed: the next
// program adopts the server or restarts it. A server started by [StartDetached] stays up until [Stop].
//
// A cluster folder, pg15 or pg15-unsafe in the base folder, holds
//
//	data/            the PostgreSQL data folder, owned by the account the server runs as
//	run/             the unix socket
//	users/           one locked file for each program that uses the server
//	lock             locked while a program starts or stops the server
//	keep             exists if the server should outlive its users
//	password         of the superuser, for connections over TCP
//	postgresql.conf  written at every start; change settings with ALTER SYSTEM
//	pg_hba.conf      written at every start
//	server.log       the server's log, and server.log.1 the one before
//
// Schemas, migrations, connection pools, backups and externally managed servers are out of scope.
package pglocal
