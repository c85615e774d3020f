// Package reachapi defines the routes that preview a change. Package nodesettings serves them.
package reachapi
