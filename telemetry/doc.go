// Package telemetry measures the actual resource usage of containers. A Source reads the kernel's counters for each
// container. A Monitor keeps a short window of samples and derives usage rates from them. The package only measures: it
// makes no scheduling decisions and does not manage containers.
package telemetry
