// Package config defines a node's settings: their names, help texts and defaults. It validates them and converts them
// into the configurations of the node's components.
package config
