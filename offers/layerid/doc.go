// Package layerid defines the task label with which the service scheduler selects a persistent writable layer.
package layerid
