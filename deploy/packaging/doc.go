// Package packaging holds the template of a node's configuration file, and tests how the installers treat that file.
package packaging
