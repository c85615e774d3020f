// Package volumes tests persistent volumes, moves, backups and CSI, end to end.
package volumes
