// Package diagnosis lets admins examine a node remotely: its checks, its daemon's log, its system and a shell.
//
// The routes are part of the agent API, which every member serves even if it runs no tasks. The node itself
// therefore authorizes each request, needs no leader to do so, and never receives credentials if it is confined.
package diagnosis
