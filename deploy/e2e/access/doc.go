// Package access tests users, groups, secrets and the limits of workers, end to end.
package access
