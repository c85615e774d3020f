// Package compose tests Compose projects, end to end.
package compose
