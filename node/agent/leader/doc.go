// Package leader manages an agent's link to the current leader. It sends messages and resends them until they are
// acknowledged.
package leader
