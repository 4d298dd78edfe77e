// Package tenants tests inserts into a cluster, from Go and from SQL.
package tenants
