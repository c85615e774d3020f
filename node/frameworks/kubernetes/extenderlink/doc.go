// Package extenderlink carries the extender requests of kube-scheduler to muster's leader.
//
// A task cannot connect to a daemon, but a daemon can connect to a task. The leader therefore dials a Proxy next to each
// kube-scheduler, and then acts as the HTTP/2 server of that connection. Both sides authenticate with certificates of
// the Kubernetes cluster's CA. The API server's requests for metrics take such a link too.
package extenderlink
