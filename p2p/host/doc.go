// Package host connects a node with others, and lets members alone open and serve streams. On each new
// connection both sides introduce themselves and prove that they are members of one cluster; each
// stream begins with a verdict on who opens it. Strangers may ask to join, and nothing else; what they
// can take up is bounded. Members may have a side connection too, for small messages that must not wait.
//
// It tells the directory who is connected, and its user what happens (Event). It does not choose whom
// to connect with.
package host
