// Package executorstream implements the agent's side of the event stream that an executor subscribes to.
package executorstream
