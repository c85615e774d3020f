// Package ports finds the TCP ports that containers listen on, and the connections to them.
package ports
