// Package enqueue inserts jobs, trees and the children of running or open jobs.
package enqueue
