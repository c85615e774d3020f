// Package logapi serves the stream of task output. The node that receives a request opens one stream to each agent, and
// merges them. Each agent authorizes the caller itself. The package stores nothing: clients hold the positions.
package logapi
