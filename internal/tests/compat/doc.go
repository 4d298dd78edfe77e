// Package compat tests the two promises that a release makes. Its subpackage upgrade tests that stored data opens in every later release.
package compat
