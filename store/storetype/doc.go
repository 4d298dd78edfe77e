// Package storetype declares the types that packages store, engine, dlq and reaper share, and the rows that they read from the
// database. It runs no queries. Those packages have aliases for the types that programs name most, such as store.By.
package storetype
