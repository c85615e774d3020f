// Package far measures the CLI and the web UI at a round trip of 50 ms from a secured cluster. It has the far/ rows of
// the benchmarks, and a survey of every command and page that reads or transfers. It drives only documented commands
// and routes, so it can measure an earlier release too.
package far
