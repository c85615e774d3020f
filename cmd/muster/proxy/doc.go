// Package proxy implements `muster framework proxy`, which connects Mesos clients without TLS to a secured cluster.
// It lends the user's token to whatever connects, so it admits only that user's programs, and no browser.
package proxy
