// Package recent provides a set and a map that hold only the most recently added keys, which limits their memory use.
package recent
