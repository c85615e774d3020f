// Package metricsapi implements Kubernetes's resource metrics API, which kubectl top and the HorizontalPodAutoscaler
// read, from muster's measurements of tasks.
//
//	kube-apiserver (authorizes) → Frontend, in the same container → extenderlink → Backend, on the leader → agents
//
// The Frontend serves discovery itself, because Kubernetes cannot delete a namespace while an aggregated API is
// unavailable. An outage of the leader therefore affects only the measurements.
package metricsapi
