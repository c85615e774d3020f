// Package servicemetrics collects the request counts of the ingress nodes on the leader. It passes them to the service
// scheduler, keeps the last hour in memory, and serves each user the metrics and the Prometheus targets of the services
// that the user may see. It writes nothing to the replicated state.
package servicemetrics
