// Package blob stores the files that images consist of, such as compressed layers, by digest. A download resumes where
// an earlier one stopped, and can be read while it is in progress. The package does no network I/O.
package blob
