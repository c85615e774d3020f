// Package migrate converts the data of every earlier release to today's shape. No other code knows the older shapes.
//
// Dir converts a node's data directory before its daemon reads it. State converts the replicated state before a new
// leader uses it. Each consists of steps that recognize an old shape instead of trusting a version number, so they can
// be repeated after a crash or a rollback. The previous release must be able to use whatever they write.
package migrate
