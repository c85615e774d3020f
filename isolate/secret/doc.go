// Package secret resolves the secrets that tasks reference by name. Secrets that a task passes by value need no lookup.
package secret
