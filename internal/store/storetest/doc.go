// Package storetest holds the fixtures that the tests of store and of the packages beside this one share.
package storetest
