// Package testcpu measures the CPU time of other processes, on Linux.
package testcpu
