// Package simulate implements the commands that need no cluster. They replay recordings of a leader, and simulate
// oversubscription on usage traces.
package simulate
