// Package citus has the one name that the migrations and the store must agree on in a cluster.
package citus

// Catalog returns the name of the schema that describes the cluster whose nodes have Coppice's tables in schema.
func Catalog(schema string) string { return schema + "_cluster" }
