// Package precheck finds the tasks that every agent would fail to start, so that the built-in schedulers can reject
// their definitions at submission. It calls the parsers that the agent uses at launch and does no I/O. Anything that
// depends on a node's settings or files, such as host paths, secrets and users, passes.
package precheck
