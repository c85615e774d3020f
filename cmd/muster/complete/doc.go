// Package complete provides shell completion for nodes, tasks, jobs, frameworks and roles.
package complete
