// Package logsource decides which tasks have the logs of a service or job for a period. The CLI and the web UI request
// that list from any node, and then read the output from the tasks' own nodes. It also defines the requests for access
// logs, which the ingress nodes have.
package logsource
