// Package conformance runs the same scenarios through every way to insert a job and every way to run one, with the
// coppice command and workers as real processes. It has only tests, which README.md describes.
package conformance
