// Package backoff computes jittered exponential delays between retries. The jitter keeps nodes that failed at the same
// moment from retrying at the same moment.
package backoff
